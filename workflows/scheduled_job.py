"""The `ScheduledJob` workflow. Workflow ID: `job-schedule.{app}.{job}.run-{time}`, from a Temporal Schedule."""

from temporalio import workflow

from activities.jobs import JobActivities
from activities.options import LOCAL_ACTIVITY_OPTIONS
from iarnet.models.job import ScheduledJobRequest
from workflows.runtime.search_attributes import set_search_attributes


@workflow.defn
class ScheduledJob:
    """Workflow that queues the runs of a job which are due according to the store. `RunTask` then runs each.

    A tick gets only one run (decision 0215).
    """

    @workflow.run
    async def run(self, request: ScheduledJobRequest) -> list[str]:
        """Start the job if it is due, and return the IDs of the new tasks."""
        started = await workflow.execute_local_activity_method(
            JobActivities.start_due_runs, request, **LOCAL_ACTIVITY_OPTIONS
        )
        if started:
            set_search_attributes(app=request.app)
        return started
