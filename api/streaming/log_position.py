"""The position in an application's log stream, which clients see as an opaque event ID; see decision 0242."""

import base64
import struct
import zlib
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Self

from iarnet.errors import InvalidInput

EPOCH = datetime.fromtimestamp(0, UTC)
RESOLUTION = timedelta(microseconds=1)

# Every run of a job is an instance, so a long stream must forget those that have ended.
_MAX_FORMER_INSTANCES = 16
_FLOOR, _INSTANCE = struct.Struct(">Q"), struct.Struct(">IQQ")


@dataclass
class LogPosition:
    """The time up to which each instance's lines have been sent.

    Providers have different clocks, and the two output streams of an instance may arrive out of order, so each
    stream has its own time.

    Attributes:
        floor: The time for instances that are not in `times`.
        times: The times of standard output and standard error, by the checksum of the instance's name.
        pinned: The instances that may still send lines. They are never folded into `floor`.
    """

    floor: datetime = EPOCH
    times: dict[int, tuple[datetime, datetime]] = field(default_factory=dict)
    pinned: set[int] = field(default_factory=set)

    @classmethod
    def decode(cls, text: str, where: str = "Last-Event-ID") -> Self:
        """Parse the result of `encode`. Raises `InvalidInput` with the location `where`."""
        try:
            data = base64.b64decode(text, b"-_", validate=True)
            [floor], records = _FLOOR.unpack_from(data), _INSTANCE.iter_unpack(data[_FLOOR.size :])
            return cls(_to_time(floor), {key: (_to_time(out), _to_time(err)) for key, out, err in records})
        except (ValueError, OverflowError, struct.error):
            hint = "Send the ID of the last received event unchanged."
            raise InvalidInput("Invalid position in the log stream.", where=where, hint=hint) from None

    def encode(self) -> str:
        """Return the position as URL-safe text: 12 characters, and 27 more for each instance."""
        records = (_INSTANCE.pack(key, *map(_to_microseconds, times)) for key, times in self.times.items())
        return base64.urlsafe_b64encode(_FLOOR.pack(_to_microseconds(self.floor)) + b"".join(records)).decode()

    def get_time(self, instance: str) -> datetime:
        """Return the time after which an instance may have unsent lines."""
        return min(self._get_times(instance))

    def includes(self, instance: str, stream: str, time: datetime) -> bool:
        """Return whether a line is at or before this position."""
        return time <= self._get_times(instance)[stream == "stderr"]

    def pin(self, instance: str, time: datetime | None = None) -> None:
        """Keep an instance's times for the rest of the stream; with `time`, start them there."""
        self.times[_to_key(instance)] = (time, time) if time else self._get_times(instance)
        self.pinned.add(_to_key(instance))

    def advance(self, instance: str, time: datetime, stream: str | None = None) -> None:
        """Move one output stream of an instance forward to `time`; without `stream`, both."""
        out, err = self._get_times(instance)
        self.times[_to_key(instance)] = (
            out if stream == "stderr" else max(out, time),
            max(err, time) if stream in (None, "stderr") else err,
        )
        while len(self.times) > len(self.pinned) + _MAX_FORMER_INSTANCES:
            oldest = min(self.times.keys() - self.pinned, key=lambda key: max(self.times[key]))
            self.floor = max(self.floor, *self.times.pop(oldest))

    def _get_times(self, instance: str) -> tuple[datetime, datetime]:
        return self.times.get(_to_key(instance), (self.floor, self.floor))


def _to_key(instance: str) -> int:
    return zlib.crc32(instance.encode())


def _to_time(microseconds: int) -> datetime:
    return EPOCH + microseconds * RESOLUTION


def _to_microseconds(time: datetime) -> int:
    return max(0, (time - EPOCH) // RESOLUTION)
