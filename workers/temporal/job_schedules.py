"""Keeps one Temporal Schedule for each active scheduled job (decision 0215)."""

from collections.abc import Iterable, Sequence
from datetime import timedelta

from temporalio.client import (
    Client,
    Schedule,
    ScheduleActionStartWorkflow,
    ScheduleAlreadyRunningError,
    ScheduleCalendarSpec,
    ScheduleOverlapPolicy,
    SchedulePolicy,
    ScheduleRange,
    ScheduleSpec,
    ScheduleUpdate,
)
from temporalio.service import RPCError, RPCStatusCode

from activities.options import SHARED_TASK_QUEUE, WORKFLOW_TASK_TIMEOUT
from iarnet.models.cron import list_calendars
from iarnet.models.job import JOB_SCHEDULE_ID_PREFIX, SCHEDULED_JOB_WORKFLOW, ScheduledJobRequest
from iarnet.tasks.jobs.service import Job

_RPC_TIMEOUT = timedelta(seconds=10)
# The node makes up for older ticks by itself, and one workflow handles all that are due.
_POLICY = SchedulePolicy(overlap=ScheduleOverlapPolicy.BUFFER_ONE, catchup_window=timedelta(minutes=1))


class TemporalJobSchedules:
    """Applies schedules to Temporal. It calls the server only for what has changed since its last call."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._applied: dict[str, str] | None = None

    def forget(self) -> None:
        """Make the next `apply` write every schedule again, which undoes changes that were made in Temporal."""
        self._applied = None

    async def apply(self, jobs: Sequence[Job]) -> None:
        """Create, update and delete Temporal Schedules so that they match. Raises `RPCError`."""
        wanted = {f"{JOB_SCHEDULE_ID_PREFIX}{job.app.name}.{job.schedule.name}": job for job in jobs}
        if self._applied is None:
            ids = [each.id async for each in await self._client.list_schedules(rpc_timeout=_RPC_TIMEOUT)]
            self._applied = {id: "" for id in ids if id.startswith(JOB_SCHEDULE_ID_PREFIX)}
        for id in self._applied.keys() - wanted.keys():
            await self._delete(id)
            del self._applied[id]
        for id, job in wanted.items():
            if self._applied.get(id) != job.schedule.timetable:
                await self._write(id, job)
                self._applied[id] = job.schedule.timetable

    async def _write(self, id: str, job: Job) -> None:
        declared, request = job.schedule, ScheduledJobRequest(app=job.app.name, name=job.schedule.name)
        action = ScheduleActionStartWorkflow(
            SCHEDULED_JOB_WORKFLOW,
            request,
            id=f"{id}.run",
            task_queue=SHARED_TASK_QUEUE,
            task_timeout=WORKFLOW_TASK_TIMEOUT,
        )
        # Not a cron string: Temporal requires both day fields to match, and cron either of them.
        calendars = [
            ScheduleCalendarSpec(
                minute=_to_ranges(each.minutes),
                hour=_to_ranges(each.hours),
                day_of_month=_to_ranges(each.days),
                month=_to_ranges(each.months),
                day_of_week=_to_ranges(each.weekdays),
                comment=declared.cron[:200],
            )
            for each in list_calendars(declared.cron)
        ]
        spec = ScheduleSpec(calendars=calendars, time_zone_name=declared.timezone)
        schedule = Schedule(action=action, spec=spec, policy=_POLICY)
        try:
            await self._client.create_schedule(id, schedule, rpc_timeout=_RPC_TIMEOUT)
        except ScheduleAlreadyRunningError:
            handle = self._client.get_schedule_handle(id)
            await handle.update(lambda _: ScheduleUpdate(schedule), rpc_timeout=_RPC_TIMEOUT)

    async def _delete(self, id: str) -> None:
        try:
            await self._client.get_schedule_handle(id).delete(rpc_timeout=_RPC_TIMEOUT)
        except RPCError as error:
            if error.status != RPCStatusCode.NOT_FOUND:
                raise


def _to_ranges(values: Iterable[int]) -> list[ScheduleRange]:
    members = {*values}
    starts = sorted(value for value in members if value - 1 not in members)
    ends = sorted(value for value in members if value + 1 not in members)
    return [ScheduleRange(start, end) for start, end in zip(starts, ends, strict=True)]
