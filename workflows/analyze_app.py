"""`AnalyzeApp`, under the ID `analyze.{app}.{commit}`."""

from temporalio import workflow

from activities.analysis import Analyzing
from activities.node_selection import Placing
from activities.options import ANALYZE, LOCAL, node_queue
from iarnet.models.workflow_io import AnalyzeRequest, AnalyzeResult
from workflows.runtime.activity_calls import on_node
from workflows.runtime.search_attributes import found_by
from workflows.runtime.workflow_id import require_id


@workflow.defn
class AnalyzeApp:
    """Components and edges of a commit, with the evidence."""

    @workflow.run
    async def run(self, request: AnalyzeRequest) -> AnalyzeResult:
        require_id(f"analyze.{request.app}.*")
        node = await workflow.execute_local_activity_method(Placing.select_node, request.app, **LOCAL)
        found_by(app=request.app, node=node)
        return await on_node(
            node_queue(node), Analyzing.analyze_source, request, summary="find components and edges", options=ANALYZE
        )
