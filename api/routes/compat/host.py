"""The documented routes `/api/node` and `/api/resources/usage`."""

from fastapi import Request
from pydantic import Field

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.routes import host, node
from iarnet.models.base import Value

router = Router(
    prefix="/api", tags=["compat"], responses=error_responses(), dependencies=[require("node.read", "node")]
)


class CompatNodeIdentity(Value):
    """This node. `address` and `port` are those on which its API accepted the request."""

    id: str
    name: str
    address: str = Field(examples=["192.168.1.100"])
    port: int
    region: str
    datacenter: str
    version: str


@router.get("/node", operation_id="compatNode", summary="Get node information")
async def get_node(request: Request, context: ContextDep) -> CompatNodeIdentity:
    """Return the node's ID, name, address and location."""
    identity = await node.get_node(request, context, temporal_ui="")
    address, port = request.scope.get("server") or ("", 0)
    shared = identity.model_dump(include={"id", "region", "datacenter", "version"})
    return CompatNodeIdentity(name=identity.node, address=address, port=port or 0, **shared)


router.get("/resources/usage", operation_id="compatHostUsage", summary="Get the host's usage")(host.get_host_usage)
router.get("/resources/usage/history", operation_id="compatHostUsageHistory", summary="Get the host's usage history")(
    host.get_host_usage_history
)
