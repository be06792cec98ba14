"""Interfaces for fetching repositories and reading their file trees."""

import re
from collections.abc import AsyncIterable, AsyncIterator, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import IO, NamedTuple, Protocol

from iarnet.models.code import CommitDiff, EditCommit, FileContent, FileListing
from iarnet.models.source import GitSource, RemoteRefs, SourceSnapshot
from iarnet.models.upload import Upload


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

    async def list_refs(self, git: GitSource) -> RemoteRefs:
        """List the repository's branches and tags. Raises the same errors as `resolve`."""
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


@dataclass(frozen=True)
class CredentialLimit:
    """The other repositories for which a fetch may use its credential: `urls`, and those that `trusted` uses."""

    urls: tuple[str, ...] = ()
    trusted: SourceSnapshot | None = None


class CommitPruning(Protocol):
    """A source store that can drop commits. They are fetched again when they are next read."""

    async def prune_commits(self, app: str, keep: Collection[str], *, dry_run: bool) -> int:
        """Remove all fetched commits except `keep`, their submodules and saved edits, and return their number."""
        ...


class CommitArchiving(SourceStore, Protocol):
    """A source store whose commits can be carried to another node without their Git server."""

    async def export_commit(self, source: SourceSnapshot, target: IO[bytes]) -> None:
        """Write a commit, or the base of an edit, with its submodules and LFS content. Raises as `fetch`."""
        ...

    async def import_commit(self, source: SourceSnapshot, archive: AsyncIterable[bytes]) -> None:
        """Store the untrusted output of `export_commit` as if it had been fetched. Raises `SourceError`."""
        ...


class BlobChunk(NamedTuple):
    """A part of the content of an uploaded file. An empty file has one empty chunk."""

    blob: str
    position: int
    is_last: bool
    data: bytes


class UploadRepository(Protocol):
    """Storage of uploads by their commits. A project stores each content once, and shares none with another."""

    async def get_project(self, app: str) -> str:
        """Return the project whose uploads an application may use. Raises `NotFound`."""
        ...

    async def put(self, project: str, commit: str, upload: Upload, max_project_bytes: int) -> None:
        """Store a list of files, which keeps their blobs. Idempotent. Raises `InsufficientCapacity`."""
        ...

    async def find(self, project: str, commit: str) -> Upload | None:
        """Return a list of files, whose content may still be missing."""
        ...

    async def list_missing(self, project: str, upload: Upload) -> list[str]:
        """Return the blobs of an upload that are not completely stored."""
        ...

    async def put_chunks(self, project: str, chunks: Iterator[BlobChunk], max_project_bytes: int) -> None:
        """Store verified chunks, in order. The iterator may block. Idempotent. Raises `InsufficientCapacity`."""
        ...

    def read_chunks(self, project: str, blobs: Collection[str]) -> AsyncIterator[BlobChunk]:
        """Yield the chunks of one blob after another."""
        ...

    async def delete_unused(self, *, dry_run: bool = False) -> int:
        """Delete and count the uploads that are an hour old and that no application, import or task needs."""
        ...


@dataclass(frozen=True)
class CommitRequest:
    """The content of a new commit. `files` maps each path to its new text, or to None to delete the file."""

    files: Mapping[str, str | None]
    message: str
    author: str
    email: str
    time: datetime


class CodeRepository(Protocol):
    """Reads and extends an application's commits. Paths are relative to the application's directory.

    Every method raises the errors of `SourceStore.fetch` if it has to fetch a commit again.
    """

    async def list_files(self, source: SourceSnapshot, *, query: str, limit: int) -> FileListing:
        """List up to `limit` files whose paths contain `query`, ignoring case."""
        ...

    async def read_file(self, source: SourceSnapshot, path: str) -> FileContent:
        """Read the beginning of a file. Raises `InvalidInput` or `NotFound`."""
        ...

    async def compare(self, old: SourceSnapshot, new: SourceSnapshot, *, unified: bool) -> CommitDiff:
        """List the files that differ and, with `unified`, return their diff as text."""
        ...

    async def create_commit(self, parent: SourceSnapshot, request: CommitRequest) -> SourceSnapshot:
        """Return the snapshot of a new commit, which exists only once the caller stores it.

        Raises `InvalidInput`, `NotFound` or `SourceTooLarge`.
        """
        ...

    async def list_edits(self, head: SourceSnapshot) -> list[EditCommit]:
        """Return the commits between the upstream commit and `head`, newest first."""
        ...

    async def format_patch(self, head: SourceSnapshot) -> bytes:
        """Return the commits between the upstream commit and `head` as a mailbox for `git am`."""
        ...


@dataclass(frozen=True)
class RemoteSource:
    """A file or Git repository that a Dockerfile adds by URL.

    A repository's URL may end with `#ref` or `#ref:directory`. `checksum` is empty, `algorithm:hex` for a file, or
    the beginning of a repository's commit.
    """

    url: str
    checksum: str = ""

    @property
    def is_git(self) -> bool:
        """Whether the URL names a Git repository."""
        return self.url.partition("#")[0].endswith(".git")

    @property
    def label(self) -> str:
        """The URL without the parts that may hold a credential."""
        return re.sub(r"(?<=//)[^/]*@", "", self.url.partition("?")[0])[:200]


class Downloader(Protocol):
    """Downloads remote sources on the node, under its rules for hosts, sizes and time."""

    async def download(self, sources: Sequence[RemoteSource], target: IO[bytes], *, mtime: float) -> None:
        """Write a tar archive with source number N in directory `N`: a single file, or a repository's tree.

        `mtime` is the modification time, in Unix seconds, of files that have none of their own.

        Raises:
            InvalidUrl: A URL or a redirect is not allowed.
            InvalidInput: A checksum doesn't match.
            SourceError: A download failed or exceeds a limit.
        """
        ...

    async def download_file(self, url: str, target: IO[bytes]) -> None:
        """Write one file, whose checksum the caller must verify. Raises as `download`."""
