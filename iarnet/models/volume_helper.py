"""Volume helpers: short-lived instances that mount an application's volumes, so that the node can reach the data."""

import hashlib
import re
from typing import Annotated

from pydantic import Field

from iarnet.models.base import AppName, Value

HELPER_COMPONENT = "iarnet-helper"
HELPER_IMAGE = "python:3.13-slim"

# The name of an application's instance ends with its revision and replica, so it never matches.
_HELPER_NAME = re.compile(r"iarnet-helper-[0-9a-f]{24}")
_MOUNT_PREFIX = re.compile(r"/volumes/\d+")
_Findings = Annotated[tuple[Annotated[str, Field(max_length=400)], ...], Field(max_length=10)]


class HelperVolume(Value):
    """A volume by its key (`{component}/{volume}`).

    `path` is where the component mounts it. A cluster notes that on a claim that the helper creates, in order to
    recognize an image volume later. It may be empty for a declared volume, and for one that exists.

    With `is_scratch`, the volume is always writable, and is created and deleted with the helper.
    """

    key: str
    path: str = ""
    is_scratch: bool = Field(default=False, exclude_if=lambda is_scratch: not is_scratch)


class VolumeHelper(Value):
    """A helper, which is recorded before it starts.

    Attributes:
        workflow_id: With `run_id`, the run that uses it. The helper is removed at the latest when that run has ended.
        purpose: Distinguishes the helpers of one run on one provider.
        writable: Mount the volumes writable, and create the missing ones. Otherwise they must exist.
        storage_bytes: The size of each claim that it creates in a cluster, or 0 for the provider's default.
    """

    app: AppName
    provider_id: str
    volumes: tuple[HelperVolume, ...] = Field(min_length=1)
    workflow_id: str
    run_id: str
    purpose: str = ""
    writable: bool = False
    storage_bytes: int = 0

    @property
    def name(self) -> str:
        """The instance name. A retried activity gets the same one."""
        identity = "\n".join((self.app, self.provider_id, self.run_id, self.purpose))
        return f"iarnet-helper-{hashlib.sha256(identity.encode()).hexdigest()[:24]}"

    @property
    def mount_paths(self) -> dict[str, str]:
        """The path of each volume in the helper, by key."""
        return {each.key: f"/volumes/{n}{each.path.rstrip('/')}" for n, each in enumerate(self.volumes)}


class VolumeChecksum(Value):
    """The checksum of volumes, with the number and the total length of their regular files."""

    sha256: str = Field(pattern=r"^[0-9a-f]{64}$")
    files: int = Field(ge=0)
    size_bytes: int = Field(ge=0)


class VolumeSpace(Value):
    """The bytes that volumes occupy, and the least that is free on the file system of any of them."""

    used_bytes: int = Field(ge=0)
    free_bytes: int = Field(ge=0)


class CopyResult(Value):
    """One pass of a copy. `checksum` covers what was read; with `is_stable`, the source did not change meanwhile."""

    checksum: VolumeChecksum
    sent_bytes: int = Field(ge=0)
    is_stable: bool


class MirrorResult(Value):
    """One pass of a copy within a helper.

    Attributes:
        is_stable: No file's size or change time changed during the pass.
        is_idle: That also proves that nothing was written, so the copy is of one point in time.
    """

    is_stable: bool
    is_idle: bool


class VolumeScan(Value):
    """A digest of the inodes, sizes and change times in volumes. With `is_idle`, any later write changes it."""

    versions: str
    is_idle: bool


class SqliteReport(Value):
    """The number of intact SQLite databases in a volume, and the first of the others as `PATH: REASON`."""

    intact: int
    damaged: _Findings
    skipped: _Findings


def is_volume_helper(instance: str) -> bool:
    """Return whether an instance name is that of a helper. Helpers are never planned or healed."""
    return _HELPER_NAME.fullmatch(instance) is not None


def get_component_path(instance: str, mount_path: str) -> str:
    """Return where a volume's component mounts it, given where an instance does. It is empty if unknown."""
    return _MOUNT_PREFIX.sub("", mount_path, count=1) if is_volume_helper(instance) else mount_path
