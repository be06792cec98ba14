"""Interfaces and result types of the two kinds of detector.

A *declaration reader* parses a file that declares components (`iarnet.yaml`, a Compose file, a Procfile). An
*ecosystem* inspects one directory and identifies the project in it. The engine combines the two: declared facts take
precedence, an ecosystem fills in the gaps, and a conflict becomes a warning.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol, TypeVar

from iarnet.analysis.dockerfiles.compile_stages import CompileStages
from iarnet.models.analysis import AnalysisWarning, ComposeVariables
from iarnet.models.component import ComponentKind, EnvVar, HealthCheck, Port
from iarnet.models.edge import Edge
from iarnet.models.resources import Resources
from iarnet.models.source_rewrite import SourceRewrite

CachedT = TypeVar("CachedT")


class RepoFiles(Protocol):
    """A cached, read-only view of a source tree with a limit on the bytes read.

    Paths are relative, use `/` as the separator and have no leading `./`. `variables` are the application variables,
    which stand for the `.env` file that is kept out of the repository.
    """

    variables: Mapping[str, str]

    @property
    def base(self) -> str:
        """The directory that stands for the top of the repository. Without a `root`, a `depth` counts from it."""
        ...

    def strip_base(self, path: str) -> str:
        """Return a path relative to `base`, whose own name says nothing about the role of its contents."""
        ...

    def paths(self, root: str | None = None, depth: int | None = None) -> list[str]:
        """Return the sorted full paths of the files under `root`, excluding vendored and generated directories.

        Args:
            root: Directory to list.
            depth: 1 for files directly in `root`, 2 to include its subdirectories, None for no limit.
        """
        ...

    def find_by_name(self, names: Iterable[str], root: str | None = None, depth: int | None = None) -> list[str]:
        """Return the subset of `paths` whose base name is one of `names`."""
        ...

    def find_by_suffix(
        self, suffixes: tuple[str, ...], root: str | None = None, depth: int | None = None
    ) -> list[str]:
        """Return the subset of `paths` that end with one of `suffixes`. A suffix must not be empty."""
        ...

    def directories(self, depth: int) -> list[str]:
        """Return the directories that directly contain files, including `.`, down to `depth` levels below it."""
        ...

    def exists(self, path: str) -> bool:
        """Return whether the file exists, even in a directory that `paths` excludes."""
        ...

    def has_prefix(self, prefix: str) -> bool:
        """Return whether any file path starts with `prefix`, even in a directory that `paths` excludes."""
        ...

    def text(self, path: str) -> str | None:
        """Return up to 1 MB of a file as text, or None if it is missing or binary. Invalid UTF-8 is replaced."""
        ...

    def prefetch(self, paths: list[str]) -> None:
        """Load files into the cache in one batch, which is faster than one by one. Large files are skipped."""
        ...

    def memoize(self, name: str, compute: Callable[[], CachedT]) -> CachedT:
        """Return the value cached under `name`, computing it on the first call."""
        ...

    def grep(
        self, pattern: str, root: str = ".", suffixes: tuple[str, ...] = (), *, literals: tuple[str, ...] = ()
    ) -> Iterable["GrepMatch"]:
        """Return every match of a regular expression, line by line, within a limit on the bytes read.

        Lines longer than 2,000 characters are skipped.

        Args:
            pattern: Regular expression, applied to each line separately.
            root: Directory to search.
            suffixes: Search only files that end with one of these; all files if empty.
            literals: Search only lines that contain one of these. A substring test is much faster than a regular
                expression, so pass this when searching all source code. Every match must contain one of them.
        """
        ...


@dataclass(frozen=True)
class GrepMatch:
    """One match of a search in the repository. `line` is 1-based and `text` is the whole line.

    `local_path` is relative to the searched directory. Use it to recognize tests and examples, so that the name
    of the project's own directory does not count.
    """

    path: str
    line: int
    text: str
    groups: tuple[str, ...] = ()
    local_path: str = ""


@dataclass(frozen=True)
class FieldEvidence:
    """The file and line that a fact was derived from. `field` is a field of `Component` or of the profile."""

    field: str
    value: str
    file: str
    line: int | None = None
    confidence: float = 1.0


@dataclass(frozen=True)
class ProjectProfile:
    """The result of an ecosystem's inspection of the project in the directory `root`.

    Attributes:
        env: Environment variables that the code reads.
        dependencies: Normalized package names, used to detect database and message broker drivers.
        generated_dockerfile: Complete text of the generated Dockerfile.
        context: Build context of the generated Dockerfile.
        runnable: False for a project with nothing to start, such as a library.
    """

    root: str
    language: str
    framework: str | None = None
    kind: ComponentKind = "web"
    start_command: str | None = None
    ports: tuple[Port, ...] = ()
    env: tuple[EnvVar, ...] = ()
    health: HealthCheck | None = None
    resources: Resources | None = None
    dependencies: frozenset[str] = frozenset()
    generated_dockerfile: str | None = None
    context: str = "."
    optional_env: frozenset[str] = frozenset()
    """Environment variables whose presence the code checks, so the services they point to are optional."""
    port_env: str | None = None
    """The environment variable that sets the listening port."""
    migration_command: str = ""
    """The command that runs database migrations, for an image that contains the project and its tools."""
    evidence: tuple[FieldEvidence, ...] = ()
    warnings: tuple[AnalysisWarning, ...] = ()
    rewrites: tuple[SourceRewrite, ...] = ()
    """The changes that `generated_dockerfile` makes to the source."""
    runnable: bool = True
    workers: tuple["ProjectProfile", ...] = ()
    """Additional processes in the same directory, such as a Celery worker next to a web server."""
    compile_step: CompileStages | None = None
    """How to compile the project when its Dockerfile only copies a prebuilt artifact."""
    frontend_dirs: frozenset[str] = frozenset()
    """Directories of front ends that this project serves. They are not separate components."""
    ecosystem: str = ""
    """Name of the ecosystem that produced this profile. Set by the engine."""


class EcosystemDetector(Protocol):
    """A detector for the projects of one language or toolchain."""

    name: str

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile of the project in `root`, or None if it belongs to another ecosystem.

        `start` is a declared start command, which takes precedence over the detected one.
        """
        ...


@dataclass
class DeclaredComponent:
    """A component as a file declares it.

    Attributes:
        facts: The declared values, keyed by field name of `Component`.
        hint: If true, this is not a component itself; its facts apply to whichever component runs in `root`.
        skip_reason: Why the reader lists it among the skipped components.
    """

    name: str
    root: str | None = None
    facts: dict[str, Any] = field(default_factory=dict)
    evidence: list[FieldEvidence] = field(default_factory=list)
    hint: bool = False
    skip_reason: str = ""


@dataclass
class DeclarationResult:
    """The components, edges and warnings that one declaration reader found.

    If `scope_dir` is set, the declaration fully describes that directory and nothing else in the repository.
    `skipped` holds the components that run only on request, and `paths` the files of a Compose project.
    """

    components: list[DeclaredComponent] = field(default_factory=list)
    edges: list[Edge] = field(default_factory=list)
    edge_evidence: list[FieldEvidence] = field(default_factory=list)
    warnings: list[AnalysisWarning] = field(default_factory=list)
    scope_dir: str = ""
    skipped: list[DeclaredComponent] = field(default_factory=list)
    paths: set[str] = field(default_factory=set)
    compose_variables: ComposeVariables = field(default_factory=ComposeVariables)


class DeclarationReader(Protocol):
    """A parser for one file format that declares components.

    `describes_whole_app` is true if the format describes an entire application (Compose), and false if it only
    describes how one directory runs (Procfile).
    """

    name: str
    describes_whole_app: bool

    def read(self, files: RepoFiles) -> DeclarationResult | None:
        """Parse the declaration, or return None if the repository has no file of this format.

        Raises:
            InvalidComponent: The file is invalid. The error includes the file and line.
        """
        ...
