"""Interfaces for fetching repositories and reading their file trees."""

from collections.abc import AsyncIterator, Sequence
from typing import Protocol

from iarnet.models.source import GitSource, SourceSnapshot


class SourceTree(Protocol):
    """A read-only snapshot of the regular files in a repository or directory.

    Paths are relative to the root and use `/`. Symbolic links and unfetched submodules are excluded, so a read never
    leaves the tree.
    """

    hash: str

    def paths(self) -> list[str]:
        """Return the sorted paths of all files."""
        ...

    def sizes(self, paths: Sequence[str]) -> list[int]:
        """Return the sizes in bytes of the given files, which must exist."""
        ...

    def read(self, path: str, limit: int = 1_000_000) -> bytes | None:
        """Return the first `limit` bytes of a file, or None if it does not exist."""
        ...

    def read_all(self, paths: Sequence[str]) -> list[bytes]:
        """Read many small files in one batch. All of them must exist."""
        ...

    def subtree(self, path: str) -> "SourceTree":
        """Return the directory at `path` as a tree. Raises `NotFound`."""
        ...


class SourceStore(Protocol):
    """The node's store of fetched application source code."""

    async def resolve(self, git: GitSource) -> str:
        """Resolve the source's ref to the commit that it currently points to.

        Raises `InvalidUrl`, `RepositoryNotFound`, `RefNotFound`, `AccessDenied` or `SourceError`.
        """
        ...

    async def fetch(self, app: str, git: GitSource, commit: str) -> SourceSnapshot:
        """Fetch a commit into the store. Raises the same errors as `resolve`, and `SourceTooLarge`."""
        ...

    async def tree(self, app: str, tree: str) -> SourceTree:
        """Open a tree by its hash. Raises `NotFound` if it has not been fetched."""
        ...

    def archive(self, app: str, tree: str, path: str = ".") -> AsyncIterator[bytes]:
        """Stream the directory at `path` as a tar archive. The same tree always yields the same bytes."""
        ...

    async def delete_app_sources(self, app: str) -> None:
        """Delete everything that was fetched for an application."""
        ...
