"""Routes that list and set backup schedules."""

from typing import Annotated

from fastapi import Body

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import VisibleProjectsDep, require
from api.router import Router
from iarnet.data.backups.plans import require_no_model_server
from iarnet.errors import NotFound
from iarnet.models.backup_recurrence import Recurrence
from iarnet.models.backup_schedule import BackupSchedule, ScheduleSettings
from iarnet.models.backup_target import NodeSchedule, TargetName
from iarnet.models.base import AppName, Timestamp, Value

router = Router(prefix="/api/v1/backup-schedules", tags=["backups"])

_EXAMPLES = [{"every_hours": 6, "target": "offsite", "retention": {"last": 4, "daily": 14}}, {"enabled": False}]


class BackupScheduleView(BackupSchedule):
    """A schedule, and when its next backup is due. That is null while it is disabled."""

    next_due_at: Timestamp | None


class NodeScheduleView(NodeSchedule):
    """The schedule of the node's own backup to a target of a project."""

    project: str
    target: TargetName
    next_due_at: Timestamp | None


class BackupScheduleList(Value):
    """Schedules, ordered by application, and those of the node's own backup."""

    schedules: list[BackupScheduleView]
    node_schedules: list[NodeScheduleView]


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
    targets, now = [] if app else await context.store.backup_policies.list_targets(projects), context.clock()
    of_node = [
        NodeScheduleView(
            **dict(found), project=each.project, target=each.name, next_due_at=_get_next_time(found, now)
        )
        for each in targets
        if (found := each.node_schedule)
    ]
    return BackupScheduleList(schedules=[_describe(each, now) for each in schedules], node_schedules=of_node)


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
    await require_no_model_server(context.store, app)
    project = (await context.store.apps.get(app)).project
    saved = await context.store.backup_policies.save_schedule(BackupSchedule(**dict(body), app=app, project=project))
    return _describe(saved, context.clock())


def _describe(schedule: BackupSchedule, now: Timestamp) -> BackupScheduleView:
    return BackupScheduleView(**dict(schedule), next_due_at=_get_next_time(schedule, now))


def _get_next_time(schedule: Recurrence, now: Timestamp) -> Timestamp | None:
    return schedule.get_due_time(now) + schedule.interval if schedule.enabled else None
