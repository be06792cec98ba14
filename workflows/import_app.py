"""`ImportApp`, under the ID `import.{app}.{ref}`."""

from temporalio import workflow

from activities.node_selection import Placing
from activities.options import LOCAL, SOURCE, node_queue
from activities.sources import Sourcing
from iarnet.models.workflow_io import ImportRequest, ImportResult
from workflows.runtime.activity_calls import on_node
from workflows.runtime.search_attributes import found_by
from workflows.runtime.workflow_id import require_id


@workflow.defn
class ImportApp:
    """Resolve the ref to a commit, fetch it, record it."""

    @workflow.run
    async def run(self, request: ImportRequest) -> ImportResult:
        require_id(f"import.{request.app}.*")
        node = await workflow.execute_local_activity_method(Placing.select_node, request.app, **LOCAL)
        found_by(app=request.app, node=node)
        return await on_node(
            node_queue(node), Sourcing.import_source, request, summary="fetch the code", options=SOURCE
        )
