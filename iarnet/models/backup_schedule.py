"""Backup schedules and retention (decision 0190)."""

from zlib import crc32

from pydantic import Field

from iarnet.models.backup_recurrence import Count, Recurrence
from iarnet.models.backup_target import LOCAL_TARGET, TargetName
from iarnet.models.base import AppName, WorkflowRequest

SCHEDULED_WORKFLOW = "ScheduledBackup"
SCHEDULE_ID_PREFIX = "backup-schedule."
"""Starts the ID of an application's Temporal Schedule, and those of its runs: `backup-schedule.APP.run-TIME`."""


class ScheduleSettings(Recurrence):
    """When and where an application is backed up."""

    target: TargetName = LOCAL_TARGET
    verify_every_days: Count = Field(default=0, description="The days between verifications, or 0 for none.")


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
