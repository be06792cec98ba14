"""The activity of the `ScheduledJob` workflow."""

from temporalio import activity

from iarnet.errors import NotFound
from iarnet.models.job import ScheduledJobRequest
from iarnet.tasks.jobs.service import JobService


class JobActivities:
    """Activities on scheduled jobs."""

    def __init__(self, service: JobService) -> None:
        self._service = service

    @activity.defn
    async def start_due_runs(self, request: ScheduledJobRequest) -> list[str]:
        """Queue a run for each tick that is due according to the store, and return the IDs of their tasks."""
        try:
            job = await self._service.get_job(request.app, request.name)
            return [task.id for task in await self._service.start_due_runs(job, activity.info().started_time)]
        except NotFound:  # its Temporal Schedule is about to be deleted
            return []
