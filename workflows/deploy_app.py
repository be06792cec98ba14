"""The `DeployApp` workflow. Workflow ID: `change.{app}`."""

from temporalio import workflow

from iarnet.models.deployment import DeploymentProgress
from iarnet.models.workflow_io import ChangeRequest, ChangeResult
from workflows.change.saga import ChangeSaga
from workflows.runtime.interceptor import single_input_workflow_init


@workflow.defn
class DeployApp:
    """Workflow that deploys a revision: import, analyze, plan, build, execute, and roll back on failure."""

    @single_input_workflow_init
    def __init__(self, request: ChangeRequest) -> None:
        self._change = ChangeSaga("deploy", request)

    @workflow.run
    async def run(self, request: ChangeRequest) -> ChangeResult:
        """Run the deployment saga."""
        return await self._change.run()

    @workflow.query
    def progress(self) -> DeploymentProgress:
        """Return the current step and the phase of each component."""
        return self._change.tracker.progress

    @workflow.query
    def held_instances(self) -> list[str]:
        """Return the names of the instances that are being started or removed, which must not be healed."""
        return sorted(self._change.held_instances)
