"""The `AnalyzeApp` workflow. Workflow ID: `analyze.{app}.{commit}`."""

from temporalio import workflow

from activities.analysis import AnalysisActivities
from activities.node_selection import NodeSelectionActivities
from activities.options import ANALYZE_OPTIONS, LOCAL_ACTIVITY_OPTIONS, node_task_queue
from iarnet.models.workflow_io import AnalyzeRequest, AnalyzeResult
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class AnalyzeApp:
    """Workflow that detects the components and edges of an imported commit, with the evidence for each."""

    @workflow.run
    async def run(self, request: AnalyzeRequest) -> AnalyzeResult:
        """Analyze the commit on the application's controlling node."""
        require_workflow_id(f"analyze.{request.app}.*")
        node = await workflow.execute_local_activity_method(
            NodeSelectionActivities.select_node, **LOCAL_ACTIVITY_OPTIONS
        )
        set_search_attributes(app=request.app, node=node)
        return await execute_on_node(
            node_task_queue(node),
            AnalysisActivities.analyze_source,
            request,
            summary="analyze source",
            options=ANALYZE_OPTIONS,
        )
