"""The `CollectOutputs` workflow. Workflow ID: `task-outputs.{id}`."""

from temporalio import workflow

from activities.errors import failure_to_application_error
from activities.options import LOCAL_ACTIVITY_OPTIONS, RUN_TASK_OPTIONS, provider_watch_task_queue
from activities.task_outputs import TaskOutputActivities
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.task import CollectOutputsRequest, TaskOutputs
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class CollectOutputs:
    """Workflow that repeats the failed collection of a finished task's outputs."""

    @workflow.run
    async def run(self, request: CollectOutputsRequest) -> TaskOutputs:
        """Collect the outputs, and fail with the reason if they are still unavailable."""
        require_workflow_id(request.workflow_id)
        node = await workflow.execute_local_activity_method(
            TaskOutputActivities.request_collection, request.id, **LOCAL_ACTIVITY_OPTIONS
        )
        outputs = await workflow.execute_activity_method(
            TaskOutputActivities.repeat_collection,
            request.id,
            task_queue=provider_watch_task_queue(node),
            summary="collect the outputs",
            **RUN_TASK_OPTIONS,
        )
        if outputs.error:
            raise failure_to_application_error(DeploymentFailure(**dict(outputs.error)))
        return outputs
