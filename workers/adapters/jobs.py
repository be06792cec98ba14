"""The background work of a node for scheduled jobs."""

import time

from temporalio.client import Client

from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.tasks.jobs.service import JobService
from workers.temporal.job_schedules import TemporalJobSchedules

_INTERVAL_S = 3.0
_FULL_SYNC_INTERVAL_S = 600.0


def create_job_controller(service: JobService, client: Client) -> Controller:
    """Return the controller that matches the stored states, runs and Temporal Schedules to the applications."""
    schedules, synced_at = TemporalJobSchedules(client), time.monotonic()

    async def reconcile() -> float | None:
        nonlocal synced_at
        if time.monotonic() - synced_at > _FULL_SYNC_INTERVAL_S:
            synced_at = time.monotonic()
            schedules.forget()
        await schedules.apply(jobs := await service.reconcile())
        return None if jobs else IDLE_S

    return Controller("job-schedules", reconcile, scope="store", interval_s=_INTERVAL_S, wake_on={"app", "task"})
