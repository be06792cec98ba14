"""The `RunTask` workflow. Workflow ID: `task.{id}`."""

import asyncio

from temporalio import workflow

from activities.errors import failure_to_application_error
from activities.options import LOCAL_ACTIVITY_OPTIONS, RUN_TASK_OPTIONS, provider_watch_task_queue
from activities.tasks import TaskActivities
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.task import RunTaskRequest, SubmitTaskInput, TaskNotice, TaskResult, TaskSpec
from workflows.runtime.actor import get_run_actor
from workflows.runtime.cancellation import raise_if_cancelled, shield_from_cancel
from workflows.runtime.workflow_id import require_workflow_id

_STEPS_PER_RUN = 50


@workflow.defn
class RunTask:
    """Workflow that waits until the queue assigns its task, and runs each attempt on the provider's home node.

    It fails with the task's error unless the task succeeds. Cancelling it stops the task.
    """

    def __init__(self) -> None:
        self._node = ""

    @workflow.run
    async def run(self, request: RunTaskRequest) -> TaskResult:
        """Submit the task if the request describes it, and run it to its end."""
        require_workflow_id(f"task.{request.id}")
        work = asyncio.create_task(self._run_attempts(request))
        try:
            result = await asyncio.shield(work)
        except asyncio.CancelledError:
            await shield_from_cancel(self._stop(request.id, work))
            raise
        raise_if_cancelled()
        if result is None:
            workflow.continue_as_new(RunTaskRequest(id=request.id))
        if result.error:
            raise failure_to_application_error(DeploymentFailure(**dict(result.error)))
        return result

    @workflow.signal
    def changed(self, notice: TaskNotice) -> None:
        """Signal that the task has been assigned, has finished without running, or waits."""
        self._node = notice.node or self._node
        if notice.message:
            workflow.set_current_details(notice.message)

    async def _run_attempts(self, request: RunTaskRequest) -> TaskResult | None:
        """Return the final result, or None if the history has grown and no notice is pending."""
        if request.spec:
            await self._submit(request.id, request.spec)
        steps = 0
        while steps < _STEPS_PER_RUN or self._node:
            await workflow.wait_condition(lambda: bool(self._node))
            node, self._node = self._node, ""
            workflow.set_current_details(f"Running through node {node}")
            result = await workflow.execute_activity_method(
                TaskActivities.run_task_attempt,
                request.id,
                task_queue=provider_watch_task_queue(node),
                summary="start, supervise and remove the instance",
                **RUN_TASK_OPTIONS,
            )
            workflow.set_current_details(f"The task is {result.state}.")
            if result.is_finished:
                return result
            steps += 1
        return None

    async def _submit(self, task_id: str, spec: TaskSpec) -> None:
        info = workflow.info()
        is_reset = info.run_id != info.first_execution_run_id
        await workflow.execute_local_activity_method(
            TaskActivities.submit_task,
            SubmitTaskInput(id=task_id, spec=spec, actor=get_run_actor(), is_reset=is_reset),
            **LOCAL_ACTIVITY_OPTIONS,
        )

    async def _stop(self, task_id: str, work: "asyncio.Task[TaskResult | None]") -> None:
        await workflow.execute_local_activity_method(TaskActivities.stop_task, task_id, **LOCAL_ACTIVITY_OPTIONS)
        await work
