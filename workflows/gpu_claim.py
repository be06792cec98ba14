"""The `GpuClaim` workflow. Workflow ID: `gpu-claim.{id}`."""

from temporalio import workflow

from activities.errors import failure_to_application_error
from activities.options import LOCAL_ACTIVITY_OPTIONS
from activities.tasks import TaskActivities
from iarnet.models.claim import GpuClaimRequest, SubmitClaimInput
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.task import TaskNotice
from workflows.runtime.actor import get_run_actor
from workflows.runtime.workflow_id import require_workflow_id
from workflows.task_attempts import TaskAttempts


@workflow.defn
class GpuClaim:
    """Workflow that runs one container of its claim after another, wherever the queue assigns it.

    It completes when the claim has stopped, and fails with the error of a claim that has failed. Each start of the
    claim begins a new run. Cancelling it stops the claim.
    """

    def __init__(self) -> None:
        self._attempts = TaskAttempts()

    @workflow.run
    async def run(self, request: GpuClaimRequest) -> None:
        """Create the claim if the request describes it, and keep it running until it ends."""
        require_workflow_id(f"gpu-claim.{request.id}")
        result = await self._attempts.run(request.id, self._submit(request))
        while result and self._attempts.has_notice:  # it may have been started again as its last attempt ended
            result = await self._attempts.run(request.id, self._submit(GpuClaimRequest(id=request.id)))
        if result is None:
            workflow.continue_as_new(GpuClaimRequest(id=request.id))
        if result.error and result.state != "stopped":
            raise failure_to_application_error(DeploymentFailure(**dict(result.error)))

    @workflow.signal
    def changed(self, notice: TaskNotice) -> None:
        """Signal that the claim has been assigned, has ended while it waited, or waits."""
        self._attempts.accept(notice)

    async def _submit(self, request: GpuClaimRequest) -> None:
        if request.spec:
            await workflow.execute_local_activity_method(
                TaskActivities.submit_claim,
                SubmitClaimInput(id=request.id, spec=request.spec, actor=get_run_actor()),
                **LOCAL_ACTIVITY_OPTIONS,
            )
