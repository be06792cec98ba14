"""The input and output files of tasks (decision 0319)."""

import hashlib
import re
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Annotated, Literal, NamedTuple, Self

from pydantic import AfterValidator, Field, StringConstraints, model_validator

from iarnet.models.base import ComponentName, StrictBoolean, Timestamp, Value
from iarnet.models.project import DEFAULT_PROJECT

INPUT_DIR_VARIABLE = "IARNET_INPUT_DIR"
OUTPUT_DIR_VARIABLE = "IARNET_OUTPUT_DIR"
MAX_PATH_BYTES = 1024
DEFAULT_MAX_FILES = 10_000

_MAX_NAME_BYTES = 255
# Control characters, the separator of Windows, and the surrogates that stand for bytes that are not UTF-8.
_UNSAFE_CHARACTER = re.compile(r"[\x00-\x1f\x7f-\x9f\\\ud800-\udfff]")

UploadId = Annotated[str, StringConstraints(pattern=r"^[0-9a-f]{64}$")]
FileType = Literal["file", "directory"]


def is_safe_path(path: str) -> bool:
    """Return whether a path is relative, normalized, printable and short enough for any file system."""
    if _UNSAFE_CHARACTER.search(path) or len(path.encode()) > MAX_PATH_BYTES:
        return False
    return all(name not in ("", ".", "..") and len(name.encode()) <= _MAX_NAME_BYTES for name in path.split("/"))


def _require_safe_path(path: str) -> str:
    if path and not is_safe_path(path):
        raise ValueError("must be a relative path such as data/input.csv, without '..' or control characters")
    return path


class FileStorage(NamedTuple):
    """Where a node keeps the files of tasks, and how many.

    Attributes:
        reserve_bytes: The space that they leave free on the disk of `directory`.
        max_files: The limit on the files and directories among a task's inputs, and likewise among its outputs.
    """

    directory: Path = Path("task-files")
    reserve_bytes: int = 0
    max_files: int = DEFAULT_MAX_FILES


class TaskInput(Value):
    """A file or directory in a task's input directory.

    Attributes:
        name: Its path there. If it is empty, the content of a directory goes into the input directory itself.
        upload: The ID of an upload.
        task: A task whose outputs are the input: a name in the same submission, or an ID. It becomes a dependency.
            Each element of an array gets a subdirectory that is named after its index.
    """

    name: Annotated[str, AfterValidator(_require_safe_path)] = Field(default="", examples=["data.csv"])
    upload: UploadId | None = None
    task: ComponentName | None = None

    @model_validator(mode="after")
    def _require_one_source(self) -> Self:
        if (self.upload is None) == (self.task is None):
            raise ValueError("an input needs either upload or task")
        return self


class ResolvedInput(Value):
    """The file set that is staged at the path `name`."""

    name: str = ""
    file_set: str


class TaskFile(Value):
    """A file or directory. `path` is relative, and empty only for the upload of a single file.

    A file has the hexadecimal `sha256` of its content, which begins `offset` bytes into the archive.
    """

    path: str = Field(examples=["results/summary.csv"])
    type: FileType = "file"
    size_bytes: int = 0
    is_executable: StrictBoolean = False
    sha256: str = ""
    offset: int = 0


class FileSet(Value):
    """The index of an upload, an attempt's outputs or a saved volume. `archive` names its file in `FileStorage`.

    `bases` are the IDs of the sets of earlier attempts, oldest first. Their files count unless they are replaced.
    """

    id: str
    archive: str
    project: str = DEFAULT_PROJECT
    files: tuple[TaskFile, ...]
    bases: tuple[str, ...] = ()

    @property
    def size_bytes(self) -> int:
        """The size of its content."""
        return sum(file.size_bytes for file in self.files)

    @property
    def file_count(self) -> int:
        """The number of its files, without directories."""
        return sum(file.type == "file" for file in self.files)


class TaskUpload(Value):
    """An uploaded file or directory. It is kept until `expires_at`, and for as long as a task refers to it."""

    id: UploadId
    type: FileType
    size_bytes: int = Field(examples=[2048])
    file_count: int
    expires_at: Timestamp


def build_upload_id(project: str, files: Iterable[TaskFile]) -> str:
    """Return the ID of an upload. Each project has its own copy, so an upload tells nothing about another's files."""
    listing = "".join(f"{file.type} {file.sha256} {file.is_executable:d} {file.path}\n" for file in files)
    return hashlib.sha256(f"{project}\n{listing}".encode()).hexdigest()


def build_outputs_id(task_id: str, attempt: int | None = None) -> str:
    """Return the ID of the file set that holds a task's outputs, or those of one attempt."""
    return f"outputs.{task_id}" + (f".{attempt}" if attempt else "")


def build_saved_volume_id(key: str) -> str:
    """Return the ID of the file set that holds the archive of a task's own volume."""
    return f"volume.{key}"


def merge_file_sets(sets: Sequence[FileSet]) -> list[tuple[TaskFile, str]]:
    """Return the files of all sets, sorted by path, each with its archive. For equal paths, the last set wins."""
    found: dict[str, tuple[TaskFile, str]] = {}
    for file_set in reversed(sets):
        for file in file_set.files:
            # A parent precedes its files, and is missing or a file if a later file has replaced it.
            parent = file.path.rpartition("/")[0]
            if not parent or (parent in found and found[parent][0].type == "directory"):
                found.setdefault(file.path, (file, file_set.archive))
    return [found[path] for path in sorted(found)]
