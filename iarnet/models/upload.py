"""Uploads: source code that a client sends to the node, in place of a Git repository (decision 0280)."""

from typing import Annotated, Literal

from pydantic import Field, StringConstraints

from iarnet.models.base import Value
from iarnet.models.resources import GIB, MIB

MAX_UPLOAD_FILES = 50_000

ObjectId = Annotated[str, StringConstraints(pattern=r"^[0-9a-f]{40}$"), Field(examples=["5f1e" * 10])]
UploadPath = Annotated[str, StringConstraints(min_length=1, max_length=1024), Field(examples=["web/index.html"])]
UploadMessage = Annotated[str, StringConstraints(pattern=r"^[^\x00-\x1f]+$", max_length=600)]


class UploadedFile(Value):
    """A file of an upload. `blob` is the ID that `git hash-object` gives its content, or the target of a link."""

    path: UploadPath
    mode: Literal["100644", "100755", "120000"] = Field(
        default="100644", description="As in Git: a file, an executable file or a symbolic link."
    )
    blob: ObjectId
    size_bytes: int = Field(ge=0, le=1 << 40)


class Upload(Value):
    """All that determines the commit of an upload."""

    files: tuple[UploadedFile, ...]
    message: str

    @property
    def blob_sizes(self) -> dict[str, int]:
        """The size in bytes of each distinct content."""
        return {each.blob: each.size_bytes for each in self.files}


class UploadLimits(Value):
    """The most that one upload may hold, and the storage for all uploads of a project."""

    max_bytes: int = Field(default=100 * MIB, examples=[100 * MIB])
    max_files: int = MAX_UPLOAD_FILES
    max_project_bytes: int = 2 * GIB
