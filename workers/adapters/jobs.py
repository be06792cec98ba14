"""The background work of a node for scheduled jobs (decision 0215)."""

import re
from collections.abc import Iterable
from datetime import timedelta

from temporalio.client import (
    Client,
    ScheduleCalendarSpec,
    ScheduleOverlapPolicy,
    SchedulePolicy,
    ScheduleRange,
    ScheduleSpec,
)

from iarnet.models.cron import list_calendars
from iarnet.models.job import JOB_SCHEDULE_ID_PREFIX, SCHEDULED_JOB_WORKFLOW, ScheduledJobRequest
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.tasks.jobs.service import Job, JobService
from workers.temporal.schedules import ScheduledWorkflow, ScheduleMirror

_INTERVAL_S = 3.0
# The node makes up for older ticks by itself, and one workflow handles all that are due.
_POLICY = SchedulePolicy(overlap=ScheduleOverlapPolicy.BUFFER_ONE, catchup_window=timedelta(minutes=1))


def create_job_controller(service: JobService, client: Client) -> Controller:
    """Return the controller that matches the stored states, runs and Temporal Schedules to the applications."""
    mirror = ScheduleMirror(client, f"{re.escape(JOB_SCHEDULE_ID_PREFIX)}.*")

    async def reconcile() -> float | None:
        jobs = {
            f"{JOB_SCHEDULE_ID_PREFIX}{job.app.name}.{job.schedule.name}": job for job in await service.reconcile()
        }
        await mirror.apply({id: _build_workflow(job) for id, job in jobs.items()})
        return None if jobs else IDLE_S

    return Controller("job-schedules", reconcile, interval_s=_INTERVAL_S, wake_on={"app", "task"})


def _build_workflow(job: Job) -> ScheduledWorkflow:
    declared, request = job.schedule, ScheduledJobRequest(app=job.app.name, name=job.schedule.name)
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
    return ScheduledWorkflow(SCHEDULED_JOB_WORKFLOW, request, spec, _POLICY)


def _to_ranges(values: Iterable[int]) -> list[ScheduleRange]:
    members = {*values}
    starts = sorted(value for value in members if value - 1 not in members)
    ends = sorted(value for value in members if value + 1 not in members)
    return [ScheduleRange(start, end) for start, end in zip(starts, ends, strict=True)]
