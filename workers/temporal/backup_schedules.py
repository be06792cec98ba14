"""Keeps one Temporal Schedule for each enabled backup schedule in the store (decision 0190)."""

from collections.abc import Sequence
from contextlib import suppress
from datetime import timedelta

from temporalio.client import (
    Client,
    Schedule,
    ScheduleActionStartWorkflow,
    ScheduleAlreadyRunningError,
    ScheduleIntervalSpec,
    ScheduleOverlapPolicy,
    SchedulePolicy,
    ScheduleSpec,
    ScheduleUpdate,
)
from temporalio.service import RPCError, RPCStatusCode

from activities.options import SHARED_TASK_QUEUE, WORKFLOW_TASK_TIMEOUT
from iarnet.models.backup_schedule import (
    SCHEDULE_ID_PREFIX,
    SCHEDULED_WORKFLOW,
    BackupSchedule,
    ScheduledBackupRequest,
)

_RPC_TIMEOUT = timedelta(seconds=10)


class TemporalBackupSchedules:
    """Applies schedules to Temporal. It calls the server only for what has changed since its last call."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._applied: dict[str, ScheduleIntervalSpec | None] | None = None

    def forget(self) -> None:
        """Make the next `apply` write every schedule again, which undoes changes that were made in Temporal."""
        self._applied = None

    async def apply(self, schedules: Sequence[BackupSchedule]) -> None:
        """Create, update and delete Temporal Schedules so that they match. Raises `RPCError`."""
        wanted = {s.app: ScheduleIntervalSpec(every=s.interval, offset=s.offset) for s in schedules if s.enabled}
        if self._applied is None:
            ids = [each.id async for each in await self._client.list_schedules(rpc_timeout=_RPC_TIMEOUT)]
            self._applied = {
                id.removeprefix(SCHEDULE_ID_PREFIX): None for id in ids if id.startswith(SCHEDULE_ID_PREFIX)
            }
        for app in self._applied.keys() - wanted.keys():
            await self._delete(app)
            del self._applied[app]
        for app, interval in wanted.items():
            if self._applied.get(app) != interval:
                await self._write(app, interval)
                self._applied[app] = interval

    async def _write(self, app: str, interval: ScheduleIntervalSpec) -> None:
        id = f"{SCHEDULE_ID_PREFIX}{app}"
        schedule = Schedule(
            action=ScheduleActionStartWorkflow(
                SCHEDULED_WORKFLOW,
                ScheduledBackupRequest(app=app),
                id=f"{id}.run",
                task_queue=SHARED_TASK_QUEUE,
                task_timeout=WORKFLOW_TASK_TIMEOUT,
            ),
            spec=ScheduleSpec(intervals=[interval]),
            # After an outage, only the latest of the missed backups is made.
            policy=SchedulePolicy(overlap=ScheduleOverlapPolicy.SKIP, catchup_window=interval.every),
        )
        with suppress(ScheduleAlreadyRunningError):
            await self._client.create_schedule(id, schedule, rpc_timeout=_RPC_TIMEOUT)
            return
        handle = self._client.get_schedule_handle(id)
        found = (await handle.describe(rpc_timeout=_RPC_TIMEOUT)).schedule
        # An update makes Temporal skip what it has missed, so an equal schedule is left alone.
        intervals = [(each.every, each.offset or timedelta()) for each in found.spec.intervals]
        if intervals != [(interval.every, interval.offset)] or found.state.paused:
            await handle.update(lambda _: ScheduleUpdate(schedule), rpc_timeout=_RPC_TIMEOUT)

    async def _delete(self, app: str) -> None:
        try:
            await self._client.get_schedule_handle(f"{SCHEDULE_ID_PREFIX}{app}").delete(rpc_timeout=_RPC_TIMEOUT)
        except RPCError as error:
            if error.status != RPCStatusCode.NOT_FOUND:
                raise
