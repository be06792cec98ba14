"""The times and the retention of scheduled backups, of applications and of the node."""

from datetime import UTC, datetime, timedelta
from typing import Annotated

from pydantic import Field

from iarnet.models.base import STRICT_NUMBER, StrictBoolean, Value

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
Count = Annotated[int, Field(ge=0, le=1000), STRICT_NUMBER]


class Retention(Value):
    """Which scheduled backups to keep: the newest `last`, and the newest of each of the latest periods with one."""

    last: Annotated[int, Field(ge=1, le=1000), STRICT_NUMBER] = 3
    daily: Count = 7
    weekly: Count = 4
    monthly: Count = 0


class Recurrence(Value):
    """When backups are made, and which of them are kept."""

    enabled: StrictBoolean = True
    every_hours: Annotated[int, Field(ge=1, le=744), STRICT_NUMBER] = 24
    at: str = Field(
        default="02:00",
        pattern=r"^([01][0-9]|2[0-3]):[0-5][0-9]$",
        description="The time of day in UTC from which the intervals are counted.",
    )
    retention: Retention = Retention()

    @property
    def interval(self) -> timedelta:
        """The time between two backups."""
        return timedelta(hours=self.every_hours)

    @property
    def offset(self) -> timedelta:
        """The phase of the intervals, which Temporal counts from the Unix epoch."""
        hours, minutes = map(int, self.at.split(":"))
        return timedelta(hours=hours, minutes=minutes) % self.interval

    def get_due_time(self, now: datetime) -> datetime:
        """Return the latest time, up to `now`, at which a backup was due."""
        return now - (now - _EPOCH - self.offset) % self.interval
