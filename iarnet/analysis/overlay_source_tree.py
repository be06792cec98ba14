"""A source tree with files that are not committed yet."""

from collections.abc import Callable, Mapping, Sequence
from typing import TypeVar

from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.sources.base import SourceTree

_Result = TypeVar("_Result")


class OverlaySourceTree:
    """The tree `base`, with `files` added to or replaced in its root directory."""

    def __init__(self, base: SourceTree, files: Mapping[str, str]) -> None:
        self._base, self._overlay, self._names = base, InMemorySourceTree(files), frozenset(files)
        self.hash = f"{base.hash}+{self._overlay.hash}"

    def paths(self) -> list[str]:
        """Return all file paths, sorted."""
        return sorted(self._names.union(self._base.paths()))

    def sizes(self, paths: Sequence[str]) -> list[int]:
        """Return the size in bytes of each file."""
        return self._collect(paths, lambda tree, selected: tree.sizes(selected))

    def read(self, path: str, limit: int = 1_000_000) -> bytes | None:
        """Return up to `limit` bytes of a file, or None if it does not exist."""
        return (self._overlay if path in self._names else self._base).read(path, limit)

    def read_all(self, paths: Sequence[str]) -> list[bytes]:
        """Return the full contents of each file."""
        return self._collect(paths, lambda tree, selected: tree.read_all(selected))

    def subtree(self, path: str) -> SourceTree:
        """Return the tree rooted at the directory `path`. Raises `NotFound`."""
        return self if path in ("", ".") else self._base.subtree(path)

    def _collect(self, paths: Sequence[str], read: Callable[[SourceTree, list[str]], list[_Result]]) -> list[_Result]:
        """Read from each tree in one batch, and return the results in the order of `paths`."""
        added = iter(read(self._overlay, [path for path in paths if path in self._names]))
        others = iter(read(self._base, [path for path in paths if path not in self._names]))
        return [next(added if path in self._names else others) for path in paths]
