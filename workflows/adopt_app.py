"""The `AdoptApp` workflow. Workflow ID: `adopt.{app}`."""

from temporalio import workflow

from activities.adoption import AdoptionActivities
from activities.options import ADOPT_OPTIONS, LOCAL_ACTIVITY_OPTIONS, node_task_queue
from activities.watches import WatchActivities
from iarnet.models.control import AdoptInput, AdoptRequest, AdoptResult
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.actor import get_run_actor
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class AdoptApp:
    """Workflow that takes over an application from a lost controller, and starts to heal it."""

    @workflow.run
    async def run(self, request: AdoptRequest) -> AdoptResult:
        """Adopt the application. The healing change is not awaited."""
        require_workflow_id(f"adopt.{request.app}")
        set_search_attributes(app=request.app, node=request.node)
        result = await execute_on_node(
            node_task_queue(request.node),
            AdoptionActivities.adopt_app,
            AdoptInput(request=request, actor=get_run_actor()),
            summary="take control",
            options=ADOPT_OPTIONS,
        )
        await workflow.execute_local_activity_method(
            WatchActivities.resume_healing, request.app, **LOCAL_ACTIVITY_OPTIONS
        )
        return result
