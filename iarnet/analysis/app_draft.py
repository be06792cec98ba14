"""Mutable drafts of the application and its components. The first source to supply a fact takes precedence."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from posixpath import basename, relpath
from typing import Any

from iarnet.analysis.base import FieldEvidence, ProjectProfile
from iarnet.analysis.component_names import make_unique_name, to_component_name
from iarnet.analysis.dockerfiles.instructions import insert_before_user_instruction, runtime_uid
from iarnet.analysis.dockerfiles.patches import patch_source_file
from iarnet.analysis.service_catalog import BackingService
from iarnet.models.analysis import AnalysisWarning, ComposeVariables, Evidence
from iarnet.models.component import BuildSpec, Component, EnvVar, Volume
from iarnet.models.container import ContainerFile
from iarnet.models.edge import Edge
from iarnet.models.resources import Resources
from iarnet.models.source_rewrite import SourceRewrite

_CONFLICT_CHECKED_FACTS = ("ports", "working_dir")
_MIN_CONFLICT_CONFIDENCE = 0.7
"""Facts with a lower confidence, such as a framework's default port, never cause a conflict warning."""


@dataclass
class ComponentDraft:
    """A component whose facts are still being collected.

    Attributes:
        root: Source directory, or None for a component that only runs an image.
        facts: Values keyed by field name of `Component`, plus scratch keys that passes share.
        env: Environment variables that are declared or that analysis has set.
        env_reads: Environment variables that the code reads.
        image_env: Environment variables that the repository's Dockerfile sets.
        service: The backing service that this component is, if any.
        inferred: True for a backing service that analysis added because the code needs it.
        data_dirs: The volume paths that a step of the build already creates.
    """

    name: str
    root: str | None = None
    facts: dict[str, Any] = field(default_factory=dict)
    env: dict[str, EnvVar] = field(default_factory=dict)
    env_reads: dict[str, EnvVar] = field(default_factory=dict)
    image_env: dict[str, str] = field(default_factory=dict)
    profile: ProjectProfile | None = None
    service: BackingService | None = None
    inferred: bool = False
    data_dirs: set[str] = field(default_factory=set)
    evidence: list[Evidence] = field(default_factory=list)
    warnings: list[AnalysisWarning] = field(default_factory=list)
    rewrites: list[SourceRewrite] = field(default_factory=list)

    def merge_fact(self, name: str, value: Any, source: FieldEvidence | None = None, detector: str = "") -> None:
        """Set a fact unless a higher-priority source already has. A conflict becomes a warning."""
        if value is None or value == ():
            return
        if name in self.facts:
            self._resolve_conflict(name, value, source, detector)
            return
        self.facts[name] = value
        if source:
            self.add_evidence(source, detector)

    def add_evidence(self, source: FieldEvidence, detector: str) -> None:
        """Record the source of a fact and the detector that found it."""
        fact = self.name if source.field == "component" else f"{self.name}.{source.field}"
        self.evidence.append(
            Evidence(
                fact=fact,
                value=source.value[:500],
                file=source.file,
                line=source.line,
                confidence=source.confidence,
                detector=detector,
            )
        )

    def rename(self, name: str) -> None:
        """Rename the component and update its evidence."""
        facts = (name + evidence.fact.removeprefix(self.name) for evidence in self.evidence)
        self.evidence = [e.model_copy(update={"fact": fact}) for e, fact in zip(self.evidence, facts, strict=True)]
        self.name = name

    def warn(self, code: str, message: str, file: str | None = None, line: int | None = None) -> None:
        """Add a warning about this component."""
        self.warnings.append(AnalysisWarning(code=code, message=message, file=file, line=line))

    def note(self, code: str, message: str, file: str | None = None, line: int | None = None) -> None:
        """Add a warning of severity `info`, which needs no action."""
        self.warnings.append(AnalysisWarning(code=code, message=message, file=file, line=line, severity="info"))

    def set_default_env(self, name: str, value: str | None, secret: str | None = None) -> None:
        """Set an environment variable unless it already has a value or a secret."""
        known = self.env.get(name)
        if known and (known.value is not None or known.secret):
            return
        required = known.required if known else False
        self.env[name] = EnvVar(name=name, value=value, secret=secret, required=required and value is None)

    def set_fallback_env(self, name: str, value: str) -> None:
        """Set a conventional default, unless the Dockerfile has a value that is not limited to localhost."""
        if "localhost" in (self.image_env.get(name) or "localhost"):
            self.set_default_env(name, value)

    def add_volume(self, path: str, name: str = "") -> bool:
        """Add a volume at `path` unless an existing volume covers it, and return whether one was added.

        The volume is named `name`, or after the directory.
        """
        if any(f"{path}/".startswith(f"{volume.path.rstrip('/')}/") for volume in self.volumes):
            return False
        name = make_unique_name(to_component_name(name or basename(path)), [volume.name for volume in self.volumes])
        self.facts["volumes"] = (*self.volumes, Volume(name=name, path=path))
        return True

    def add_file(self, *files: ContainerFile) -> None:
        """Add files to be written into the container before it starts."""
        self.facts["files"] = (*self.facts.get("files", ()), *files)

    def set_dockerfile(self, text: str) -> None:
        """Build the image from this Dockerfile text instead of the current Dockerfile."""
        if self.build:
            is_custom = self.build.is_custom or self.build.dockerfile is not None
            changed = {"dockerfile": None, "dockerfile_inline": text, "is_custom": is_custom}
            self.facts["build"] = self.build.model_copy(update=changed)

    def add_build_step(self, step: str) -> None:
        """Add an instruction to the generated Dockerfile at a point where it still runs as root."""
        self.set_dockerfile(insert_before_user_instruction(self.generated_dockerfile, step))

    def rewrite_lines(self, rewrites: Sequence[SourceRewrite]) -> bool:
        """Make the generated image replace text in lines of source files, and return whether it does."""
        before = self.generated_dockerfile
        for file in dict.fromkeys(each.file for each in rewrites):
            edits = dict.fromkeys(each for each in rewrites if each.file == file)
            path = relpath(file, self.build.context) if self.build else file
            patched, step = patch_source_file(self.generated_dockerfile, path, edits)
            if patched != self.generated_dockerfile:
                self.set_dockerfile(patched)
                self.rewrites += [each.model_copy(update={"step": step}) for each in edits]
        return self.generated_dockerfile != before

    @property
    def build(self) -> BuildSpec | None:
        """The build configuration, or None if the component runs a prebuilt image."""
        return self.facts.get("build")

    @property
    def generated_dockerfile(self) -> str:
        """The text of the generated Dockerfile, or `""` if there is none."""
        return (self.build and self.build.dockerfile_inline) or ""

    @property
    def user(self) -> str:
        """The user ID that the generated image runs as, or `""` if the image is not generated."""
        return runtime_uid(self.generated_dockerfile)

    @property
    def dependencies(self) -> frozenset[str]:
        """The project's package names; empty if no project was detected."""
        return self.profile.dependencies if self.profile else frozenset()

    @property
    def volumes(self) -> tuple[Volume, ...]:
        """The volumes collected so far."""
        return tuple(self.facts.get("volumes", ()))

    def env_value(self, name: str) -> str | None:
        """Return the literal value of an environment variable, or None if it is unset or uses a secret."""
        known = self.env.get(name)
        return known.value if known and not known.secret else None

    def declared_value(self, name: str) -> str:
        """Return the literal value of a variable in the component or else in its Dockerfile, or `""`."""
        return self.env_value(name) or self.image_env.get(name, "")

    def evidence_of(self, name: str) -> Evidence | None:
        """Return the first evidence for a fact, or None."""
        return next((evidence for evidence in self.evidence if evidence.fact == f"{self.name}.{name}"), None)

    def has_env(self, name: str) -> bool:
        """Return whether an environment variable has a value or a secret."""
        known = self.env.get(name)
        return known is not None and (known.value is not None or known.secret is not None)

    def has_env_or_default(self, name: str) -> bool:
        """Return whether an environment variable is set, or has a literal default in the code."""
        return self.has_env(name) or any(e.value for e in self.evidence if e.fact == f"{self.name}.env.{name}")

    @property
    def has_procfile_command(self) -> bool:
        """Whether the start command comes from a Procfile."""
        return any(e.fact.endswith(".start_command") and e.detector == "procfile" for e in self.evidence)

    @property
    def kind(self) -> str:
        """The component kind; `worker` until one is known."""
        return str(self.facts.get("kind", "worker"))

    @property
    def port(self) -> int | None:
        """The first container port, if any."""
        ports = self.facts.get("ports", ())
        return ports[0].port if ports else None

    def to_component(self) -> Component:
        """Validate the collected facts and return the final component."""
        facts = {name: value for name, value in self.facts.items() if name in Component.model_fields}
        env = dict(
            sorted(({name: v for name, v in self.env_reads.items() if name not in self.env} | self.env).items())
        )
        facts["volumes"] = self._merge_seeded_volumes()
        facts["rewrites"] = tuple(dict.fromkeys((*(self.profile.rewrites if self.profile else ()), *self.rewrites)))
        return Component(**facts | {"name": self.name, "root": self.root or ".", "env": tuple(env.values())})

    def _merge_seeded_volumes(self) -> tuple[Volume, ...]:
        """Add the volumes of writable bind mounts, which passes must not mistake for the component's data directory.

        One that replaces a detected volume holds data, so it is not used concurrently.
        """
        volumes = {volume.path: volume for volume in self.volumes}
        for seeded in self.facts.get("seeded_volumes", ()):
            volumes[seeded.path] = (
                seeded.model_copy(update={"concurrent": False}) if seeded.path in volumes else seeded
            )
        return tuple(volumes.values())

    def _resolve_conflict(self, name: str, value: Any, source: FieldEvidence | None, detector: str) -> None:
        known = self.facts[name]
        if name == "resources":
            self.facts[name] = _merge_resources(known, value)
        if name == "volumes":
            self.facts["has_other_volumes"] = True
        if name == "container":
            self.facts[name] = value.model_copy(update={key: getattr(known, key) for key in known.model_fields_set})
        if (
            name not in _CONFLICT_CHECKED_FACTS
            or known == value
            or (source and source.confidence < _MIN_CONFLICT_CONFIDENCE)
        ):
            return
        if name == "ports" and ({p.port for p in known} & {p.port for p in value} or "PORT" in self.env_reads):
            return
        formatted = (_format_fact(known), _format_fact(value))
        location = source or FieldEvidence(name, "", "")
        self.note(  # The declaration applies. If the process opens another port, its first start shows that.
            "contradiction",
            f"{self.name}: {name} is declared as {formatted[0]}, but {detector or 'the code'} indicates "
            f"{formatted[1]}.",
            location.file or None,
            location.line,
        )


@dataclass
class AppDraft:
    """An application whose components and edges are still being collected.

    Attributes:
        declared_by: Name of the declaration reader whose file lists every component, or `""` if there is none.
        declared_dir: The directory that a partial declaration fully describes, or `""`.
        skip_reasons: Why declared components were dropped, by name.
    """

    drafts: list[ComponentDraft] = field(default_factory=list)
    edges: list[Edge] = field(default_factory=list)
    evidence: list[Evidence] = field(default_factory=list)
    warnings: list[AnalysisWarning] = field(default_factory=list)
    declared_by: str = ""
    declared_dir: str = ""
    skip_reasons: dict[str, str] = field(default_factory=dict)
    compose_variables: ComposeVariables = field(default_factory=ComposeVariables)

    def names(self) -> list[str]:
        """Return the names of all components."""
        return [draft.name for draft in self.drafts]

    def get(self, name: str) -> ComponentDraft | None:
        """Return the component with this name, or None."""
        return next((draft for draft in self.drafts if draft.name == name), None)


def _merge_resources(known: Resources, fallback: Resources) -> Resources:
    """Fill the unset (zero) resource amounts of `known` from `fallback`."""
    return Resources(**{k: getattr(known, k) or getattr(fallback, k) for k in Resources.model_fields})


def _format_fact(value: Any) -> str:
    return "/".join(str(port.port) for port in value) if isinstance(value, tuple) else str(value)
