"""The background work of a node for scheduled jobs."""

import asyncio
import time

import structlog
from temporalio.client import Client

from iarnet.tasks.jobs.service import JobService
from workers.temporal.job_schedules import TemporalJobSchedules

_INTERVAL_S = 3.0
_FULL_SYNC_INTERVAL_S = 600.0

log = structlog.get_logger()


async def run_job_scheduler(service: JobService, client: Client) -> None:
    """Keep the stored states, the runs and the Temporal Schedules in line with the applications until cancelled."""
    schedules, synced_at = TemporalJobSchedules(client), time.monotonic()
    while True:
        await asyncio.sleep(_INTERVAL_S)
        if time.monotonic() - synced_at > _FULL_SYNC_INTERVAL_S:
            synced_at = time.monotonic()
            schedules.forget()
        try:
            await schedules.apply(await service.reconcile())
        except Exception as error:  # if the loop ended, jobs would silently stop
            log.warning("reconciling scheduled jobs failed", problem=repr(error))
