"""Routes that list and set backup schedules."""

from typing import Annotated

from fastapi import APIRouter, Body

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import VisibleProjectsDep, require
from iarnet.errors import NotFound
from iarnet.models.backup_schedule import BackupSchedule, ScheduleSettings
from iarnet.models.base import AppName, Timestamp, Value

router = APIRouter(prefix="/api/v1/backup-schedules", tags=["backups"])

_EXAMPLES = [{"every_hours": 6, "target": "offsite", "retention": {"last": 4, "daily": 14}}, {"enabled": False}]


class BackupScheduleView(BackupSchedule):
    """A schedule, and when its next backup is due. That is null while it is disabled."""

    next_due_at: Timestamp | None


class BackupScheduleList(Value):
    """Schedules, ordered by application."""

    schedules: list[BackupScheduleView]


@router.get(
    "",
    operation_id="listBackupSchedules",
    summary="List backup schedules",
    responses=error_responses(NotFound),
    dependencies=[require("backup.read", "app")],
)
async def list_schedules(
    context: ContextDep, projects: VisibleProjectsDep, app: AppName | None = None
) -> BackupScheduleList:
    """Return all schedules, or that of one application or resource."""
    schedules = await context.store.backup_policies.list_schedules(projects, app=app)
    return BackupScheduleList(schedules=[_describe(each, context.clock()) for each in schedules])


@router.put(
    "/{app}",
    operation_id="setBackupSchedule",
    summary="Set a backup schedule",
    responses=error_responses(NotFound),
    dependencies=[require("backup.manage", "app")],
)
async def set_schedule(
    app: AppName, body: Annotated[ScheduleSettings, Body(examples=_EXAMPLES)], context: ContextDep
) -> BackupScheduleView:
    """Replace the schedule of an application or a resource. Its retention applies after the next scheduled backup."""
    project = (await context.store.apps.get(app)).project
    saved = await context.store.backup_policies.save_schedule(BackupSchedule(**dict(body), app=app, project=project))
    return _describe(saved, context.clock())


def _describe(schedule: BackupSchedule, now: Timestamp) -> BackupScheduleView:
    next_due_at = schedule.get_due_time(now) + schedule.interval if schedule.enabled else None
    return BackupScheduleView(**dict(schedule), next_due_at=next_due_at)
