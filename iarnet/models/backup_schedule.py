"""Backup schedules and retention (decision 0190)."""

from datetime import UTC, datetime, timedelta
from typing import Annotated
from zlib import crc32

from pydantic import Field

from iarnet.models.backup_target import LOCAL_TARGET, TargetName
from iarnet.models.base import STRICT_NUMBER, AppName, StrictBoolean, Value, WorkflowRequest

SCHEDULED_WORKFLOW = "ScheduledBackup"
SCHEDULE_ID_PREFIX = "backup-schedule."
"""Starts the ID of an application's Temporal Schedule, and those of its runs: `backup-schedule.APP.run-TIME`."""

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_Count = Annotated[int, Field(ge=0, le=1000), STRICT_NUMBER]


class Retention(Value):
    """Which scheduled backups to keep: the newest `last`, and the newest of each of the latest periods with one."""

    last: Annotated[int, Field(ge=1, le=1000), STRICT_NUMBER] = 3
    daily: _Count = 7
    weekly: _Count = 4
    monthly: _Count = 0


class ScheduleSettings(Value):
    """When and where an application is backed up."""

    enabled: StrictBoolean = True
    every_hours: Annotated[int, Field(ge=1, le=744), STRICT_NUMBER] = 24
    at: str = Field(
        default="02:00",
        pattern=r"^([01][0-9]|2[0-3]):[0-5][0-9]$",
        description="The time of day in UTC from which the intervals are counted.",
    )
    target: TargetName = LOCAL_TARGET
    verify_every_days: _Count = Field(default=0, description="The days between verifications, or 0 for none.")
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


class BackupSchedule(ScheduleSettings):
    """An application's schedule."""

    app: AppName
    project: str


class ScheduledBackupRequest(WorkflowRequest):
    """Input of `ScheduledBackup`."""

    app: AppName


def build_nightly_schedule(app: str, project: str) -> BackupSchedule:
    """Return a resource's default schedule. Its name selects a time from 02:00 to 03:59, which spreads the load."""
    hours, minutes = divmod(crc32(app.encode()) % 120, 60)
    return BackupSchedule(app=app, project=project, at=f"{2 + hours:02}:{minutes:02}")
