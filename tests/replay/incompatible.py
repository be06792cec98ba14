"""A deliberately incompatible version of `DeployApp`, which plans before it imports the source."""

from temporalio import workflow

from iarnet.models.deployment import Deployment, DeploymentProgress
from iarnet.models.workflow_io import ChangeRequest, ChangeResult
from workflows.change.saga import ChangeSaga
from workflows.runtime.interceptor import single_input_workflow_init


class PlansFirst(ChangeSaga):
    async def _import_and_analyze(self, deployment: Deployment) -> None:
        await self._prepare(deployment, self._request, self._kind)
        await super()._import_and_analyze(deployment)


@workflow.defn
class DeployApp:
    @single_input_workflow_init
    def __init__(self, request: ChangeRequest) -> None:
        self._change = PlansFirst("deploy", request)

    @workflow.run
    async def run(self, request: ChangeRequest) -> ChangeResult:
        return await self._change.run()

    @workflow.query
    def progress(self) -> DeploymentProgress:
        return self._change.tracker.progress
