"""Files, diffs and edits of an application's source code. Paths are relative to the application's directory."""

from typing import Annotated, Literal

from pydantic import Field

from iarnet.models.base import Timestamp, Value

MAX_TEXT_BYTES = 512 * 1024
"""The most that is returned of one file, and the size of the largest file that can be edited."""

CommitId = Annotated[str, Field(pattern=r"^[0-9a-f]{40}$", examples=["3f786850e387550fdab836ed7e6dc881de23001b"])]
FileKind = Literal["file", "executable", "symlink", "submodule"]
ReadOnlyReason = Literal["binary", "not-utf-8", "too-large", "symlink", "submodule", "protected"]


class FileEntry(Value):
    """A file in a commit. Directories are implied by the paths."""

    path: str = Field(examples=["web/index.html"])
    kind: FileKind


class FileListing(Value):
    """The first files of a commit that match a filter, sorted by path.

    `total` counts all matches. `unlisted` counts the files that are left out because their names are not UTF-8.
    """

    commit: CommitId
    files: tuple[FileEntry, ...]
    total: int
    unlisted: int


class FileContent(Value):
    """A file at a commit.

    `text` has the file's own line endings. It is the target of a symlink, the commit of a submodule, and None for a
    binary file. `read_only` says why the file can't be edited. With `not-utf-8`, invalid bytes are shown as U+FFFD.
    `truncated` means that `text` is only the beginning.
    """

    commit: CommitId
    path: str = Field(examples=["web/index.html"])
    kind: FileKind
    size_bytes: int
    text: str | None
    truncated: bool
    read_only: ReadOnlyReason | None


class FileDifference(Value):
    """A file that differs between two commits. The numbers of lines are None for a binary or very large file."""

    path: str = Field(examples=["web/index.html"])
    status: Literal["added", "deleted", "modified"]
    old_kind: FileKind | None
    new_kind: FileKind | None
    additions: int | None
    deletions: int | None


class CommitDiff(Value):
    """The first files that differ between two commits. `total` counts all of them.

    `unified` is the diff as text, if it was requested. `unified_truncated` means that it is only the beginning.
    """

    from_commit: CommitId
    to_commit: CommitId
    files: tuple[FileDifference, ...]
    total: int
    unified: str | None
    unified_truncated: bool


class EditCommit(Value):
    """A commit that was saved on the node."""

    commit: CommitId
    message: str
    author: str
    time: Timestamp
