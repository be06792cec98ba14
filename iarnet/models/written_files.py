"""Files that an instance has written outside its volumes, and the copies that outlive it (decision 0263)."""

import hashlib
import posixpath
import re
from collections.abc import Collection
from typing import Annotated, Literal

from pydantic import AfterValidator, Field

from iarnet.models.base import AppName, ComponentName, Timestamp, Value

MAX_DIRECTORIES = 20
MAX_DIRECTORY_LENGTH = 255
AUTO_VOLUMES_FIELD = "auto_volumes"
"""The override that, if `false`, keeps a component's data from being moved into volumes (decision 0293)."""
SHARED_DIRECTORIES = ("/etc", "/opt", "/usr", "/usr/local", "/usr/share", "/var", "/var/lib")
CONFIRMATION_FIELD = "keep_containers"
"""The location of the `ConfirmationRequired` error about files that are too large to save."""

# The name of an application's instance ends with its revision and replica, so it never matches.
_KEPT_NAME = re.compile(r"iarnet-kept-[0-9a-f]{16}")


def validate_directory(path: str) -> str:
    """Return a printable, absolute path without redundant parts. Raises `ValueError`."""
    if not (path.startswith("/") and path.isprintable()):
        raise ValueError("must be an absolute path, such as /app/uploads")
    return posixpath.normpath(f"/{path.lstrip('/')}")


Directory = Annotated[
    str, Field(max_length=MAX_DIRECTORY_LENGTH, examples=["/app/uploads"]), AfterValidator(validate_directory)
]
Directories = Annotated[tuple[Directory, ...], Field(max_length=MAX_DIRECTORIES)]
SavedFilesId = Annotated[str, Field(pattern=r"^[0-9a-f]{16}$", examples=["3f9c2a71d04be856"])]


class FileQuery(Value):
    """Options of a scan.

    Attributes:
        include: Directories in which no file is ignored.
        above_bytes: Report nothing unless the instance has written more than this in all, which is quick to tell.
        stop_epoch: Stop the instance first, unless the provider has seen a newer epoch.
    """

    include: Directories = ()
    above_bytes: int = Field(default=0, ge=0)
    stop_epoch: int | None = Field(default=None, ge=0)


class WrittenData(Value):
    """The written files that are evidently data: embedded `databases`, and `directories` such as `uploads`."""

    databases: Directories = ()
    directories: Directories = ()

    @property
    def locations(self) -> dict[str, str]:
        """The directory that a volume must hold, by the path to copy. No volume can replace one of the system."""
        files = (each for each in self.databases if not any(is_within(each, other) for other in self.directories))
        found = {each: posixpath.dirname(each) for each in files} | {each: each for each in self.directories}
        return {path: found[path] for path in sorted(found) if found[path] not in ("/", *SHARED_DIRECTORIES)}


class FileScan(Value):
    """The result of a scan. `size_bytes` is an upper bound, and `problem` says why the files are unknown.

    `directories` hold all the files, and `other_directories` those that are not in the locations of `data`.
    """

    directories: Directories = ()
    data: WrittenData = WrittenData()
    other_directories: Directories = ()
    size_bytes: int = Field(default=0, ge=0)
    was_killed: bool = False
    problem: str = Field(default="", max_length=500)

    def select_data(self, directories: Collection[str]) -> dict[str, str]:
        """Return the locations of the data within `directories`."""
        return {path: d for path, d in self.data.locations.items() if any(is_within(d, each) for each in directories)}

    def list_remaining(self, directories: Collection[str]) -> tuple[str, ...]:
        """Return the directories that have files other than the data within `directories`."""
        if not (selected := self.select_data(directories)):
            return self.directories
        others = (directory for path, directory in self.data.locations.items() if path not in selected)
        return tuple(sorted({*self.other_directories, *others}))[:MAX_DIRECTORIES]


class FileHandling(Value):
    """The handling of written files by an operation that does not simply save them.

    Attributes:
        discard: The application is deleted with its data.
        is_final: No component remains to which a user could add a volume.
        may_recreate: A stopped instance is adopted, and the provider replaces it if it cannot start.
        restore: The directories whose files this change copies into volumes.
        carry: The directories whose data, and no other file, goes into the volumes of the component's next instance.
    """

    discard: bool = False
    is_final: bool = False
    may_recreate: bool = False
    restore: Directories = ()
    carry: Annotated[tuple[Directory, ...], Field(exclude_if=lambda directories: not directories)] = ()


class SavedFiles(Value):
    """The files that a removed instance had written outside its volumes.

    They are in an `archive` in the store, or still in the stopped `container`. An archive is `incomplete` while it is
    written. `directories` is empty if they are unknown, and `restored` lists those that were copied into a volume.
    `carried` maps the paths that the component's next instance gets without a request to the directory that needs a
    volume, and `pending` lists those that are not copied yet.
    """

    id: SavedFilesId
    app: AppName
    component: ComponentName
    instance: str = Field(examples=["iarnet-shop-web-r1-0"])
    provider_id: str = Field(examples=["local-docker"])
    deployment_id: str = Field(default="", examples=["shop.2"])
    storage: Literal["archive", "container", "incomplete"]
    directories: Directories
    restored: Directories = ()
    carried: dict[str, str] = {}
    pending: tuple[str, ...] = ()
    size_bytes: int
    saved_at: Timestamp
    expires_at: Timestamp

    @property
    def is_available(self) -> bool:
        """Whether the files are complete and not deleted. A deleted container has no lifetime until it is pruned."""
        return self.storage != "incomplete" and self.expires_at > self.saved_at


def derive_saved_files_id(app: str, provider_id: str, container_id: str) -> str:
    """Return the ID of a container's saved files. A peer cannot choose that of another application or provider."""
    return hashlib.sha256(f"{app}\n{provider_id}\n{container_id}".encode()).hexdigest()[:16]


def build_kept_name(id: str) -> str:
    """Return the instance name of the container that is kept for the saved files with this ID."""
    return f"iarnet-kept-{id}"


def is_kept_name(name: str) -> bool:
    """Return whether an instance name is that of a kept container."""
    return _KEPT_NAME.fullmatch(name) is not None


def is_within(path: str, directory: str) -> bool:
    """Return whether an absolute path is `directory` or below it."""
    return f"{path}/".startswith(f"{directory.rstrip('/')}/")
