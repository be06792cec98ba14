"""Holdout test: how many of an app's components and edges are still inferred when its Compose file is hidden.

A built service is identified by its build context directory, an image by its kind of service (any PostgreSQL matches,
whatever its name), and a proxy with a mounted configuration by that configuration's directory. Other images, such as
admin UIs and dashboards, can't be inferred; they and their edges count as neither found nor missed. The same applies
to a database that no service in the repository connects to.
"""

import posixpath
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from iarnet.analysis import backing_services
from iarnet.analysis.declarations.compose.project_loader import COMPOSE_FILE_NAMES
from iarnet.analysis.engine import analyze
from iarnet.errors import NothingToRun
from iarnet.models.analysis import Analysis
from iarnet.models.component import Component
from iarnet.sources.base import SourceTree

_DIRECTORY_KEY_PREFIX = "in "
_UNSUPPORTED_CODES = ("not-supported", "skipped")


@dataclass(frozen=True)
class MatchCounts:
    """True positives, false negatives and false positives from comparing two sets."""

    correct: int = 0
    missing: int = 0
    spurious: int = 0

    def __add__(self, other: "MatchCounts") -> "MatchCounts":
        return MatchCounts(self.correct + other.correct, self.missing + other.missing, self.spurious + other.spurious)

    @property
    def f1(self) -> float:
        total = 2 * self.correct + self.missing + self.spurious
        return 2 * self.correct / total if total else 1.0


class TreeWithoutCompose:
    """A source tree with its Compose files hidden."""

    def __init__(self, tree: SourceTree) -> None:
        self._tree = tree
        self.hash = tree.hash

    def paths(self) -> list[str]:
        return [path for path in self._tree.paths() if not _is_compose(path)]

    def sizes(self, paths: Sequence[str]) -> list[int]:
        return self._tree.sizes(paths)

    def read(self, path: str, limit: int = 1_000_000) -> bytes | None:
        return None if _is_compose(path) else self._tree.read(path, limit)

    def read_all(self, paths: Sequence[str]) -> list[bytes]:
        return self._tree.read_all(paths)

    def subtree(self, path: str) -> "TreeWithoutCompose":
        return TreeWithoutCompose(self._tree.subtree(path))


def unsupported_features(declared: Analysis) -> list[str]:
    """Return the warnings about Compose features that are unsupported or skipped."""
    return [warning.message for warning in declared.warnings if warning.code in _UNSUPPORTED_CODES]


def blocked_privileges(declared: Analysis) -> list[str]:
    """Return the warnings about host privileges that the Compose file requests and that only a user can grant."""
    return [warning.message for warning in declared.warnings if "blocked" in warning.code]


def compare_with_holdout(declared: Analysis, tree: SourceTree) -> tuple[MatchCounts, MatchCounts]:
    """Compare inferred with declared components and edges. Analysis errors propagate, except `NothingToRun`."""
    try:
        inferred = analyze(TreeWithoutCompose(tree))
    except NothingToRun:
        inferred = Analysis(tree=tree.hash)
    got = _keys(inferred)
    expected = _inferable(declared, _keys(declared), set(got.values()))
    edges = _edges(declared, expected), _edges(inferred, got)
    return _count(set(expected.values()), set(got.values())), _count(*edges)


def _is_compose(path: str) -> bool:
    name = path.rpartition("/")[2]
    return name in COMPOSE_FILE_NAMES or (
        name.startswith(("docker-compose.", "compose.")) and name.endswith((".yml", ".yaml"))
    )


def _keys(analysis: Analysis) -> dict[str, str]:
    keys = {component.name: _key(component) for component in analysis.components}
    return {name: key for name, key in keys.items() if key}


def _inferable(declared: Analysis, keys: dict[str, str], inferred: set[str]) -> dict[str, str]:
    """Keep the built services, the services that they connect to, and anything that was inferred anyway."""
    built = {name for name, key in keys.items() if key.startswith(_DIRECTORY_KEY_PREFIX)}
    used = {edge.to for edge in declared.edges if edge.from_ in built}
    return {name: key for name, key in keys.items() if name in built | used or key in inferred}


def _key(component: Component) -> str | None:
    if component.image:
        service = backing_services.find_service_by_image(component.image)
        return service.key if service else None
    base_image = re.match(r"FROM (\S+)\n", (component.build and component.build.dockerfile_inline) or "")
    service = backing_services.find_service_by_image(base_image[1]) if base_image else None
    copied_from = _copied_directory(component)
    if service or (copied_from and base_image and "nginx" not in base_image[1]):
        return service.key if service else None
    return f"{_DIRECTORY_KEY_PREFIX}{copied_from or component.root}"


def _copied_directory(component: Component) -> str | None:
    """Return the directory of the files copied into an image, where such a service would be detected."""
    match = re.match(r'FROM \S+\nCOPY \["([^"]+)"', (component.build and component.build.dockerfile_inline) or "")
    return posixpath.dirname(match[1]) or "." if match else None


def _edges(analysis: Analysis, keys: dict[str, str]) -> set[tuple[str, str]]:
    return {(keys[e.from_], keys[e.to]) for e in analysis.edges if e.from_ in keys and e.to in keys}


def _count(expected: set[Any], got: set[Any]) -> MatchCounts:
    return MatchCounts(len(expected & got), len(expected - got), len(got - expected))
