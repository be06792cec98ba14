"""The named volumes and host directories that tasks and claims mount (decision 0315)."""

from collections.abc import Iterable, Sequence
from itertools import combinations
from pathlib import PurePosixPath
from typing import Annotated, Self

from pydantic import AfterValidator, Field, StringConstraints, model_validator

from iarnet.errors import Conflict
from iarnet.models.base import AppName, StrictBoolean, Timestamp, Value

COPY_COMPONENT = "volume-copy"
"""The component in the key of a cached copy. The ID of a task has no hyphen, so it never matches."""
MAX_TASK_VOLUMES = 16
MAX_HOST_DIRECTORIES = 16

_LISTED_USERS = 5
_RESERVED_PATHS = ("/iarnet", "/.iarnet", "/proc", "/sys", "/dev")


def _normalize_directory(path: str) -> str:
    parts = [part for part in path.split("/") if part not in ("", ".")]
    if not path.startswith("/") or not parts or ".." in parts:
        raise ValueError("must be an absolute path other than /, without '..'")
    return "/" + "/".join(parts)


DirectoryPath = Annotated[
    str, StringConstraints(pattern=r"^[^\x00-\x1f\x7f:]*$", max_length=1024), AfterValidator(_normalize_directory)
]
"""An absolute path, which is normalized."""


class TaskVolume(Value):
    """A mount of a task or a claim.

    Attributes:
        name: A named volume of the same project. Exactly one of `name` and `host_path` is set.
        host_path: A directory that a machine's owner offers, or one below it. It requires `read_only`.
        path: Where the container sees it.
        read_only: Without it, the work runs only on the volume's provider.
    """

    name: AppName | None = Field(default=None, examples=["corpus"])
    host_path: DirectoryPath | None = None
    path: DirectoryPath = Field(examples=["/data"])
    read_only: StrictBoolean = False

    def describe(self) -> str:
        """Return it as `SOURCE:PATH[:ro]`."""
        return f"{self.name or self.host_path}:{self.path}{':ro' * self.read_only}"

    @model_validator(mode="after")
    def _require_one_source(self) -> Self:
        if (self.name is None) == (self.host_path is None):
            raise ValueError("set either name or host_path")
        if self.host_path and not self.read_only:
            raise ValueError("a host directory can only be mounted with read_only")
        if reserved := next((each for each in _RESERVED_PATHS if is_within(self.path, each)), None):
            raise ValueError(f"nothing can be mounted at or below {reserved}")
        return self


class HostDirectory(Value):
    """A directory that a machine's owner offers to tasks and claims. With `peers`, also to those of other members."""

    path: DirectoryPath = Field(max_length=255, examples=["/srv/datasets"])
    peers: bool = False


class HostMount(Value):
    """The directory `source` of a provider's machine, which is mounted read-only at `path`."""

    source: DirectoryPath
    path: DirectoryPath


class VolumeCopy(Value):
    """A cached copy of a named volume on another provider. It is recorded before it is created.

    Attributes:
        key: Its key among the volumes of the tasks' application.
        volume_created_at: Tells the volume from a later one of the same name.
        completed_at: When it was last filled and verified. Null while it may be incomplete.
        versions: The `VolumeScan.versions` of the source, if any later write changes them. Otherwise empty.
        sha256: The checksum of the source.
        is_current: The source is not known to have changed. Only placement relies on it.
    """

    key: str
    volume: AppName
    volume_created_at: Timestamp
    provider_id: str
    completed_at: Timestamp | None = None
    versions: str = ""
    sha256: str = ""
    is_current: bool = False
    used_at: Timestamp


class VolumeStatus(Value):
    """Where the data of a named volume is.

    Attributes:
        provider_id: The provider that has the volume; empty if it has not been created yet.
        obstacle: Why nothing may mount it now, as a predicate such as "is being moved".
        is_reachable: Whether its provider responds.
        copies: The providers that have a complete copy, and whether that is current.
    """

    provider_id: str = ""
    obstacle: str = ""
    is_reachable: bool = True
    copies: dict[str, bool] = {}


def require_separate_paths(volumes: Sequence[TaskVolume]) -> None:
    """Raise `ValueError` if a mount is at or below another, or a volume is mounted twice."""
    for first, second in combinations(volumes, 2):
        if is_within(first.path, second.path) or is_within(second.path, first.path):
            raise ValueError(f"the mounts at {first.path} and {second.path} overlap")
        if first.name and first.name == second.name:
            raise ValueError(f"the volume {first.name} is mounted twice")


def build_mounted_error(name: str, task_ids: Sequence[str]) -> Conflict:
    """Return the error for an operation that needs a volume which tasks or claims mount."""
    others = len(task_ids) - _LISTED_USERS
    users = ", ".join(task_ids[:_LISTED_USERS]) + (f" and {others} more" if others > 0 else "")
    hint = f"Wait for those tasks or claims to end, or stop them: `iarnet tasks stop {task_ids[0]}`."
    return Conflict(f"Volume {name} is mounted by {users}.", where=name, hint=hint)


def find_host_directory(offered: Iterable[HostDirectory], path: str) -> HostDirectory | None:
    """Return the innermost offered directory that is or contains a normalized path, or None."""
    return max((each for each in offered if is_within(path, each.path)), key=lambda x: len(x.path), default=None)


def is_within(path: str, directory: str) -> bool:
    """Return whether a normalized path is a directory or lies below it."""
    return PurePosixPath(path).is_relative_to(directory)


def is_copy_key(key: str) -> bool:
    """Return whether a volume of the tasks' application is a cached copy."""
    return key.startswith(f"{COPY_COMPONENT}/")
