"""The `MoveComponents` workflow. Workflow ID: `change.{app}`."""

from temporalio import workflow

from iarnet.models.deployment import DeploymentProgress
from iarnet.models.move import MoveRequest
from iarnet.models.workflow_io import ChangeResult
from workflows.change.move_saga import MoveSaga
from workflows.runtime.interceptor import single_input_workflow_init


@workflow.defn
class MoveComponents:
    """Workflow that moves components and their volumes: copy, stop, copy the rest, verify, switch, and start."""

    @single_input_workflow_init
    def __init__(self, request: MoveRequest) -> None:
        self._change = MoveSaga(request)

    @workflow.run
    async def run(self, request: MoveRequest) -> ChangeResult:
        """Run the move saga."""
        return await self._change.run()

    @workflow.query
    def progress(self) -> DeploymentProgress:
        """Return the current step and the phase of each component."""
        return self._change.tracker.progress

    @workflow.query
    def held_instances(self) -> list[str]:
        """Return the names of the instances that are being started or removed, which must not be healed."""
        return sorted(self._change.held_instances)
