"""The `CopyData` workflow, a child of `BindResource`. Workflow ID: `change.{resource}`."""

from temporalio import workflow

from activities.bindings import BindingActivities
from activities.node_selection import NodeSelectionActivities
from activities.options import COPY_DATA_OPTIONS, LOCAL_ACTIVITY_OPTIONS, node_task_queue
from iarnet.models.change_lock import change_workflow_id
from iarnet.models.resource_binding import CopyRequest, CopyResult
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class CopyData:
    """Workflow that holds a resource's lock while the data of the component that it replaces is loaded into it."""

    @workflow.run
    async def run(self, request: CopyRequest) -> CopyResult:
        """Copy the data."""
        require_workflow_id(change_workflow_id(request.resource))
        set_search_attributes(app=request.resource)
        node = await workflow.execute_local_activity_method(
            NodeSelectionActivities.select_node, **LOCAL_ACTIVITY_OPTIONS
        )
        await execute_on_node(
            node_task_queue(node),
            BindingActivities.copy_binding_data,
            request,
            summary=f"copy the data from {request.app}",
            options=COPY_DATA_OPTIONS,
        )
        return CopyResult(resource=request.resource)
