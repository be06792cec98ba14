"""The compatibility route at which a server polls the state of a node and its GPUs."""

from typing import Literal

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.routes.compat.nodes import CompatNodeResources, describe_node_resources
from api.views.peers import list_nodes
from iarnet.errors import Conflict
from iarnet.models.devices import GPU
from iarnet.scheduling.placement.devices import mark_used

router = Router(tags=["compat"])


class CompatAgentStatus(CompatNodeResources):
    """The state of this node. It is `degraded` while one of its providers is unreachable or a GPU is unhealthy."""

    node_id: str
    name: str
    status: Literal["Online"] = "Online"
    health: Literal["healthy", "degraded"]
    active_allocations: int


@router.get(
    "/status",
    operation_id="compatAgentStatus",
    summary="Get the state of this node and its GPUs",
    responses=error_responses(Conflict),
    dependencies=[require("node.read", "node")],
)
async def get_agent_status(context: ContextDep) -> CompatAgentStatus:
    """Return this node's load and its GPUs, as last measured."""
    info, known = (await list_nodes(context))[0].info, await context.store.providers.list_states()
    states = [state for state in known if not state.info.node_id]
    gpus = [d for state in states for d in mark_used(state.capacity.devices, state.granted) if d.kind == GPU]
    is_degraded = any(state.status == "unreachable" for state in states) or not all(gpu.is_healthy for gpu in gpus)
    return CompatAgentStatus(
        **dict(describe_node_resources(info, gpus)),
        node_id=info.id,
        name=info.name,
        health="degraded" if is_degraded else "healthy",
        active_allocations=info.load.active_allocations,
    )
