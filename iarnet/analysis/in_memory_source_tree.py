"""An in-memory source tree, for analyzing a directory outside Git, a request body or test data."""

import hashlib
from collections.abc import Mapping, Sequence

from iarnet.errors import NotFound


class InMemorySourceTree:
    """A source tree backed by a mapping of paths to contents. `hash` covers both."""

    def __init__(self, files: Mapping[str, bytes | str]) -> None:
        self._files = {
            path: content.encode() if isinstance(content, str) else content for path, content in files.items()
        }
        self.hash = _hash(self._files)

    def paths(self) -> list[str]:
        """Return all file paths, sorted."""
        return sorted(self._files)

    def sizes(self, paths: Sequence[str]) -> list[int]:
        """Return the size in bytes of each file."""
        return [len(self._files[path]) for path in paths]

    def read(self, path: str, limit: int = 1_000_000) -> bytes | None:
        """Return up to `limit` bytes of a file, or None if it does not exist."""
        content = self._files.get(path)
        return None if content is None else content[:limit]

    def read_all(self, paths: Sequence[str]) -> list[bytes]:
        """Return the full contents of each file."""
        return [self._files[path] for path in paths]

    def subtree(self, path: str) -> "InMemorySourceTree":
        """Return the tree rooted at the directory `path`.

        Raises:
            NotFound: The directory does not exist.
        """
        prefix = "" if path in ("", ".") else path.rstrip("/") + "/"
        inside = {name[len(prefix) :]: content for name, content in self._files.items() if name.startswith(prefix)}
        if not inside:
            raise NotFound(f"Directory {path!r} does not exist in the source tree.", where=path)
        return InMemorySourceTree(inside)


def _hash(files: Mapping[str, bytes]) -> str:
    digest = hashlib.sha1(usedforsecurity=False)
    for path in sorted(files):
        digest.update(b"%d %s\0%d " % (len(path.encode()), path.encode(), len(files[path])))
        digest.update(files[path])
    return digest.hexdigest()
