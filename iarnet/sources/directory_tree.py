"""A local directory as a source tree, for analyzing code that is not in Git."""

import hashlib
import os
import stat
from collections.abc import Iterator, Sequence
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

from iarnet.errors import NotFound, SourceTooLarge
from iarnet.sources.base import SourceTree

MAX_FILES = 200_000
_CHUNK_BYTES = 1 << 20
_OPEN_FLAGS = sum(getattr(os, name, 0) for name in ("O_NOFOLLOW", "O_NONBLOCK", "O_BINARY"))


class _Entry(NamedTuple):
    size: int
    executable: bool


class DirectoryTree:
    """A `SourceTree` over the regular files of a directory, excluding symlinks and `.git`.

    `hash` covers the paths, contents and modes of the files. `only` limits the tree to these paths.

    Raises:
        NotFound: The directory does not exist.
        SourceTooLarge: The directory exceeds `max_files` or `max_bytes`.
    """

    def __init__(
        self,
        root: Path,
        *,
        max_files: int = MAX_FILES,
        max_bytes: int | None = None,
        only: Sequence[str] | None = None,
    ) -> None:
        if not root.is_dir():
            raise NotFound(f"Directory {root} not found.", where=str(root), hint="Specify an existing directory.")
        self._root = root.resolve()
        self._only = only
        self._max_files = max_files
        self._max_bytes = max_bytes
        self.hash = self._hash()

    def paths(self) -> list[str]:
        """Return the sorted paths of all readable files."""
        return list(self._entries)

    def sizes(self, paths: Sequence[str]) -> list[int]:
        """Return the file sizes in bytes, as recorded when the directory was listed."""
        return [self._entries[path].size for path in paths]

    def read(self, path: str, limit: int = 1_000_000) -> bytes | None:
        """Return the first `limit` bytes of a file, or None if it was not listed."""
        if path not in self._entries:
            return None
        return b"".join(self._chunks(path, limit))

    def read_all(self, paths: Sequence[str]) -> list[bytes]:
        """Return the full contents of the given files."""
        return [b"".join(self._chunks(path)) for path in paths]

    def subtree(self, path: str) -> SourceTree:
        """Return a subdirectory as a tree with the same limits. Raises `NotFound` if it has no files."""
        parts = [part for part in path.split("/") if part not in ("", ".")]
        prefix = "/".join(parts) + "/"
        if parts and not any(name.startswith(prefix) for name in self._entries):
            raise NotFound(f"Directory {path!r} not found in the source tree.", where=path)
        only = [name.removeprefix(prefix) for name in self._entries if name.startswith(prefix) or not parts]
        return DirectoryTree(self._root.joinpath(*parts), max_files=self._max_files, only=only)

    def _hash(self) -> str:
        digest = hashlib.sha256()
        for path, entry in self._entries.items():
            digest.update(f"{path}\0{entry.executable:d}\0{entry.size}\0".encode("utf-8", "surrogateescape"))
            for chunk in self._chunks(path):
                digest.update(chunk)
        return digest.hexdigest()

    @cached_property
    def _entries(self) -> dict[str, _Entry]:
        found: dict[str, _Entry] = {}
        size = 0
        for path, entry in _walk(self._root, "") if self._only is None else _describe(self._root, self._only):
            found[path] = entry
            size += entry.size
            if len(found) > self._max_files:
                raise self._too_large(f"{self._max_files} files")
            if self._max_bytes is not None and size > self._max_bytes:
                raise self._too_large(f"{self._max_bytes:,} bytes")
        return dict(sorted(found.items()))

    def _too_large(self, limit: str) -> SourceTooLarge:
        return SourceTooLarge(
            f"The directory contains more than {limit}.", where=str(self._root), hint="Specify a smaller directory."
        )

    def _chunks(self, path: str, limit: int | None = None) -> Iterator[bytes]:
        # O_NOFOLLOW: a file that was replaced by a symlink after the listing must not escape the tree.
        descriptor = os.open(self._root / path, os.O_RDONLY | _OPEN_FLAGS)
        with os.fdopen(descriptor, "rb") as file:
            remaining = self._entries[path].size if limit is None else min(limit, self._entries[path].size)
            while remaining and (chunk := file.read(min(remaining, _CHUNK_BYTES))):
                remaining -= len(chunk)
                yield chunk


def _describe(root: Path, paths: Sequence[str]) -> Iterator[tuple[str, _Entry]]:
    for path in paths:
        if stat.S_ISREG((status := (root / path).lstat()).st_mode) and os.access(root / path, os.R_OK):
            yield path, _Entry(status.st_size, bool(status.st_mode & stat.S_IXUSR))


def _walk(directory: Path, prefix: str) -> Iterator[tuple[str, _Entry]]:
    with os.scandir(directory) as items:
        found = sorted(items, key=lambda item: item.name)
    for item in found:
        path = prefix + item.name
        if item.is_dir(follow_symlinks=False):
            if item.name != ".git":
                yield from _walk(directory / item.name, f"{path}/")
        elif item.is_file(follow_symlinks=False) and os.access(item.path, os.R_OK):
            status = item.stat(follow_symlinks=False)
            yield path, _Entry(status.st_size, bool(status.st_mode & stat.S_IXUSR))
