"""The background work of a node for scheduled backups (decision 0190)."""

import re

from temporalio.client import Client, ScheduleIntervalSpec, ScheduleOverlapPolicy, SchedulePolicy, ScheduleSpec

from iarnet.models.backup_recurrence import Recurrence
from iarnet.models.backup_schedule import (
    SCHEDULE_ID_PREFIX,
    SCHEDULED_WORKFLOW,
    ScheduledBackupRequest,
    build_nightly_schedule,
)
from iarnet.models.backup_target import NODE_BACKUP_WORKFLOW, NODE_SCHEDULE_ID_PREFIX, NodeBackupRequest
from iarnet.models.base import Value
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.store.base import Store
from workers.temporal.schedules import ScheduledWorkflow, ScheduleMirror

_INTERVAL_S = 5.0


async def add_nightly_schedules(store: Store) -> None:
    """Give the default schedule to each resource that holds data and has no schedule."""
    known = {schedule.app for schedule in await store.backup_policies.list_schedules()}
    for resource in await store.resources.list_resources():
        is_new = resource.kind == "template" and resource.name not in known and not resource.is_deleting
        is_new &= resource.preview is None and resource.settings.get("nightly_backup") is not False
        is_new &= not resource.is_model_server
        if is_new and any(each.volumes for each in await store.instances.list(app=resource.name)):
            nightly = build_nightly_schedule(resource.name, resource.project)
            await store.backup_policies.save_schedule(nightly, replace=False)


def create_backup_schedule_controller(store: Store, client: Client, *, is_nightly: bool) -> Controller:
    """Return the controller that mirrors the stored schedules. With `is_nightly`, each new resource gets one."""
    mirror = ScheduleMirror(client, f"({re.escape(SCHEDULE_ID_PREFIX)}|{re.escape(NODE_SCHEDULE_ID_PREFIX)}).*")

    async def reconcile() -> float:
        if is_nightly:
            await add_nightly_schedules(store)
        schedules = await store.backup_policies.list_schedules()
        wanted = {
            SCHEDULE_ID_PREFIX + each.app: _build_workflow(
                SCHEDULED_WORKFLOW, ScheduledBackupRequest(app=each.app), each
            )
            for each in schedules
            if each.enabled
        }
        for target in await store.backup_policies.list_targets():
            if target.node_schedule and target.node_schedule.enabled:
                request = NodeBackupRequest(project=target.project, target=target.name)
                wanted[request.schedule_id] = _build_workflow(NODE_BACKUP_WORKFLOW, request, target.node_schedule)
        await mirror.apply(wanted)
        return IDLE_S

    return Controller(
        "backup-schedules",
        reconcile,
        interval_s=_INTERVAL_S,
        wake_on={"app", "backup", "backup_target"},
    )


def _build_workflow(kind: str, request: Value, schedule: Recurrence) -> ScheduledWorkflow:
    spec = ScheduleSpec(intervals=[ScheduleIntervalSpec(every=schedule.interval, offset=schedule.offset)])
    # After an outage, only the latest of the missed backups is made.
    policy = SchedulePolicy(overlap=ScheduleOverlapPolicy.SKIP, catchup_window=schedule.interval)
    return ScheduledWorkflow(kind, request, spec, policy)
