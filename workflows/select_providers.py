"""The `SelectProviders` workflow. Workflow ID: `select.{app}.{n}`."""

from temporalio import workflow

from activities.node_selection import NodeSelectionActivities
from activities.options import LOCAL_ACTIVITY_OPTIONS, PREPARE_OPTIONS, node_task_queue
from activities.planning import PlanningActivities
from iarnet.models.placement import Placement
from iarnet.models.workflow_io import SelectProvidersRequest
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class SelectProviders:
    """Workflow that reports where components would be placed and why other providers were rejected.

    It is meant for manual and what-if use. With `reserve`, the capacity is reserved for 60 s.
    """

    @workflow.run
    async def run(self, request: SelectProvidersRequest) -> Placement:
        """Compute the placement on the application's controlling node."""
        require_workflow_id(f"select.{request.app}.*")
        node = await workflow.execute_local_activity_method(
            NodeSelectionActivities.select_node, **LOCAL_ACTIVITY_OPTIONS
        )
        set_search_attributes(app=request.app, node=node)
        return await execute_on_node(
            node_task_queue(node),
            PlanningActivities.select_providers,
            request,
            summary="filter and score providers",
            options=PREPARE_OPTIONS,
        )
