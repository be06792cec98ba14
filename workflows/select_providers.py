"""`SelectProviders`, under the ID `select.{app}.{n}`: where would it run, and why not elsewhere?"""

from temporalio import workflow

from activities.node_selection import Placing
from activities.options import LOCAL, PREPARE, node_queue
from activities.planning import Planning
from iarnet.models.placement import Placement
from iarnet.models.workflow_io import SelectRequest
from workflows.runtime.activity_calls import on_node
from workflows.runtime.search_attributes import found_by
from workflows.runtime.workflow_id import require_id


@workflow.defn
class SelectProviders:
    """Placement for hand use and what-if; with `reserve` the room is held for 60 s."""

    @workflow.run
    async def run(self, request: SelectRequest) -> Placement:
        require_id(f"select.{request.app}.*")
        node = await workflow.execute_local_activity_method(Placing.select_node, request.app, **LOCAL)
        found_by(app=request.app, node=node)
        return await on_node(
            node_queue(node), Planning.select_providers, request, summary="filter, score, choose", options=PREPARE
        )
