"""The `RunTask` workflow. Workflow ID: `task.{id}`."""

from temporalio import workflow

from activities.errors import failure_to_application_error
from activities.options import LOCAL_ACTIVITY_OPTIONS
from activities.tasks import TaskActivities
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.task import RunTaskRequest, SubmitTaskInput, TaskNotice, TaskResult
from workflows.runtime.actor import get_run_actor
from workflows.runtime.workflow_id import require_workflow_id
from workflows.task_attempts import TaskAttempts


@workflow.defn
class RunTask:
    """Workflow that waits until the queue assigns its task, and runs each attempt.

    It fails with the task's error unless the task succeeds. Cancelling it stops the task.
    """

    def __init__(self) -> None:
        self._attempts = TaskAttempts()

    @workflow.run
    async def run(self, request: RunTaskRequest) -> TaskResult:
        """Submit the task if the request describes it, and run it to its end."""
        require_workflow_id(f"task.{request.id}")
        if (result := await self._attempts.run(request.id, self._submit(request))) is None:
            workflow.continue_as_new(RunTaskRequest(id=request.id))
        if result.error:
            raise failure_to_application_error(DeploymentFailure(**dict(result.error)))
        return result

    @workflow.signal
    def changed(self, notice: TaskNotice) -> None:
        """Signal that the task has been assigned, has finished without running, or waits."""
        self._attempts.accept(notice)

    async def _submit(self, request: RunTaskRequest) -> None:
        if request.spec:
            await workflow.execute_local_activity_method(
                TaskActivities.submit_task,
                SubmitTaskInput(id=request.id, spec=request.spec, actor=get_run_actor()),
                **LOCAL_ACTIVITY_OPTIONS,
            )
