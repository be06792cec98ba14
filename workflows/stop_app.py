"""`StopApp`, under the ID `change.{app}`."""

from temporalio import workflow

from iarnet.models.workflow_io import ChangeRequest, ChangeResult, Progress
from workflows.change.saga import Change
from workflows.runtime.interceptor import one_input


@workflow.defn
class StopApp:
    """End every instance of an application, dependents first; its data stays."""

    @one_input
    def __init__(self, request: ChangeRequest) -> None:
        self._change = Change("stop", request)

    @workflow.run
    async def run(self, request: ChangeRequest) -> ChangeResult:
        return await self._change.run()

    @workflow.query
    def progress(self) -> Progress:
        return self._change.story.progress
