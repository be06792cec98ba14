"""Ranking of the files that may start a project, shared by the detectors. Content decides; names break ties."""

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import IntEnum
from posixpath import basename, dirname

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.directory_roles import has_manifest, is_auxiliary_dir
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import list_parents, strip_root_prefix
from iarnet.analysis.ecosystems.scan_results import SourceScanResult
from iarnet.analysis.ecosystems.shell_script import START_SCRIPTS

PROGRAM_NAMES = ("main", "index", "server", "app", "application", "bot", "worker")
"""File names, without the suffix, that mark a program even if its content does not."""
ENTRY_NAMES = (*PROGRAM_NAMES[:5], "run", "wsgi", "asgi", "api", "web", "www", "manage", "__main__", "bot", "worker",
               "start", "streamlit_app", "Home")  # fmt: skip
"""Conventional names of entry files, in order of preference."""
ALTERNATIVE_FIELD = "alternative_command"
"""The evidence field for the start command of a candidate that only its name or depth ranked lower."""
MAX_LISTED_CANDIDATES = 8
_TOOL_NAME = re.compile(
    r"(?i)(?:^|[-_.])(?:tests?|mocks?|examples?|bench(?:mark)?|seed(?:s|er)?|migrat(?:e|ions?)|setup|build)(?:[-_.]|$)"
)


class Signal(IntEnum):
    """The kind of program that a file contains, in order of preference."""

    SERVER = 0
    PROGRAM = 1
    NONE = 2


@dataclass(frozen=True)
class EntryPoint:
    """A file that may start a project.

    Attributes:
        command: The command that runs it in the generated image.
        imports: The paths of the project's files that it imports directly.
        passive: It only defines things for other files to use, as a module with an application factory does.
    """

    path: str
    command: str
    signal: Signal = Signal.NONE
    imports: frozenset[str] = frozenset()
    passive: bool = False


def select_entry_point(candidates: Sequence[EntryPoint], evidence: EvidenceCollector) -> EntryPoint | None:
    """Return the best candidate, or None if none shows that it can run. Equally good ones are recorded as evidence.

    A server ranks above another program, and a file that imports a server counts as one. A candidate that another
    one imports ranks below its importer. `rank_entry_path` breaks ties.
    """
    graph = {each.path: each.imports for each in candidates}
    live = [each for each in candidates if each.signal < Signal.NONE or not each.passive or has_entry_name(each.path)]
    reachable = {each.path: find_reachable_files(graph, each.path) for each in live}
    started = {
        importer.path: [
            each
            for each in live
            if each.path in reachable[importer.path]
            and importer.path not in reachable[each.path]
            and (each.passive or has_entry_name(importer.path) or not has_entry_name(each.path))
        ]
        for importer in live
    }
    signals = {each.path: each.signal for each in live}
    for each in live:
        if (has_entry_name(each.path) or not each.passive) and any(
            o.signal is Signal.SERVER for o in started[each.path]
        ):
            signals[each.path] = Signal.SERVER
    strongest = min(signals.values(), default=Signal.NONE)
    best = [each for each in live if signals[each.path] == strongest != Signal.NONE]
    imported = {other.path for each in best for other in started[each.path]}
    ranked = sorted((each for each in best if each.path not in imported), key=lambda each: rank_entry_path(each.path))
    for each in ranked[1 : MAX_LISTED_CANDIDATES + 1]:
        evidence.add(ALTERNATIVE_FIELD, each.command, each.path, confidence=0.5)
    return next(iter(ranked), None)


def rank_entry_path(path: str) -> tuple[int, int, str, tuple[int, ...]]:
    """Return a sort key that prefers shallow files. A conventional name outweighs one directory level.

    `part2/app.py` comes before `part1/app.py`, because the later parts of a course build on the earlier ones.
    """
    order = ENTRY_NAMES.index(_get_stem(path)) if has_entry_name(path) else len(ENTRY_NAMES)
    numbers = tuple(-int(number) for number in re.findall(r"\d{1,9}", dirname(path)))
    return 2 * path.count("/") + (0 if has_entry_name(path) else 3), order, re.sub(r"\d{1,9}", "0", path), numbers


def has_entry_name(path: str, names: Collection[str] = ENTRY_NAMES) -> bool:
    """Return whether the file's name without its suffix is one of `names`."""
    return _get_stem(path) in names


def is_auxiliary_file(root: str, path: str) -> bool:
    """Return whether a file of the project in `root` is a test, an example or a tool.

    The directories below `src/main` do not count, because they are JVM package names such as `com/example`.
    """
    directory = dirname(strip_root_prefix(root, path).partition("src/main/")[0])
    return is_auxiliary_dir(directory) or _TOOL_NAME.search(_get_stem(path)) is not None


def find_reachable_files(graph: Mapping[str, frozenset[str]], path: str) -> set[str]:
    """Return `path` and the files that it imports transitively. `graph` holds the direct imports by path."""
    found, pending = {path}, [path]
    while pending:
        fresh = graph.get(pending.pop(), frozenset()) - found
        found |= fresh
        pending += fresh
    return found


def restrict_listeners(facts: SourceScanResult, candidates: Iterable[EntryPoint], path: str) -> None:
    """Keep only the listeners that the entry file `path` reaches, if any. The rest belong to other programs."""
    reachable = find_reachable_files({each.path: each.imports for each in candidates}, path)
    facts.listeners = [each for each in facts.listeners if each.file in reachable] or facts.listeners


def find_loose_server(files: RepoFiles, root: str, suffixes: tuple[str, ...], pattern: re.Pattern[str]) -> str | None:
    """Return a file directly in `root` that matches `pattern`, unless a manifest or start script covers it."""
    paths = [path for path in files.find_by_suffix(suffixes, root, 1)[:50] if not is_auxiliary_file(root, path)]
    if not paths or find_project_root(files, root) or files.find_by_name(START_SCRIPTS, root, 1):
        return None
    return next((path for path in paths if pattern.search((files.text(path) or "")[:200_000])), None)


def find_project_root(files: RepoFiles, directory: str) -> str | None:
    """Return the nearest directory with a manifest, starting at `directory` and going up, or None."""
    return next((each for each in (directory, *list_parents(directory)) if has_manifest(files, each)), None)


def _get_stem(path: str) -> str:
    return basename(path).rsplit(".", 1)[0]
