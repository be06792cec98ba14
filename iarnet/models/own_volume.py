"""The own volume of a task or a claim: the checkpoint directory of the one, and the home directory of the other."""

import re

from pydantic import Field

from iarnet.models.base import Timestamp, Value

CHECKPOINT_DIR_VARIABLE = "IARNET_CHECKPOINT_DIR"
CHECKPOINT_DIR = "/iarnet/checkpoint"
TEMPORARY_CHECKPOINT_DIR = "/tmp"
"""The checkpoint directory of a container that has no own volume."""

CHECKPOINT_VOLUME, HOME_VOLUME = "checkpoint", "home"
FALLBACK_HOME = "/home/user"
"""The home directory of a claim whose image and user have none."""

DEFAULT_CHECKPOINT_INTERVAL_S = 600.0
KEPT_CHECKPOINTS = 2

_KEY = re.compile(rf"[a-z0-9]+/({CHECKPOINT_VOLUME}|{HOME_VOLUME})-[0-9]+")


class OwnVolumeLocation(Value):
    """A volume of the application `iarnet-tasks` on a provider."""

    provider_id: str
    key: str = Field(examples=["3f9a1c07be52/checkpoint-1"])


class Checkpoint(Value):
    """A complete copy of an own volume: a tar archive in a restic snapshot of the task's backup target.

    Attributes:
        attempt: The number of the attempt whose files it has.
        time: When the files were as in the copy.
        versions: A digest that stays the same for as long as the volume does; empty if unknown.
    """

    attempt: int
    time: Timestamp
    snapshot: str = Field(examples=["4bba301e"])
    size_bytes: int
    sha256: str
    versions: str = ""


class OwnVolume(Value):
    """Where the files of a task or a claim are. No key is used twice, so a stale volume is never mounted.

    Attributes:
        current: The volume that has the files. Null until an attempt has started with one.
        pending: A new volume that is being filled, or whose attempt has not started yet.
        abandoned: Earlier volumes that could not be read when the work moved. They are kept as long as `current`.
        generation: The number of keys that have been used.
        failed_on: The providers to which the files could not be brought since the last start.
        checkpoints: The newest copies in the backup target, oldest first.
        is_copied: The newest copy was made after the last attempt had ended, so it equals the volume.
        saved: The keys of the volumes that were saved to the node, because their cloud machine was destroyed.
        copy_problem: Why the last copy has failed; empty if it has not.
    """

    current: OwnVolumeLocation | None = None
    pending: OwnVolumeLocation | None = None
    abandoned: tuple[OwnVolumeLocation, ...] = ()
    generation: int = 0
    failed_on: tuple[str, ...] = ()
    checkpoints: tuple[Checkpoint, ...] = ()
    is_copied: bool = False
    saved: tuple[str, ...] = ()
    copy_problem: str = ""

    @property
    def locations(self) -> tuple[OwnVolumeLocation, ...]:
        """All volumes that may exist and must be kept."""
        return tuple(filter(None, (self.current, self.pending, *self.abandoned)))

    def promote(self, *, keeps_previous: bool) -> "OwnVolume":
        """Return the state with `pending` as the current volume. The previous one is abandoned, or given up."""
        abandoned = (*self.abandoned, self.current) if self.current and keeps_previous else self.abandoned
        return self.model_copy(update={"current": self.pending, "pending": None, "abandoned": abandoned})


def parse_own_volume_key(key: str) -> str | None:
    """Return `CHECKPOINT_VOLUME` or `HOME_VOLUME` for the key of an own volume, and None for any other."""
    return match[1] if (match := _KEY.fullmatch(key)) else None
