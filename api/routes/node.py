"""Route that describes this node."""

from fastapi import APIRouter, Request

from api.deps import ContextDep, TemporalUiDep
from api.errors import error_responses
from api.permissions import require
from iarnet import __version__
from iarnet.config.sections import is_loopback
from iarnet.models.base import Timestamp, Value

router = APIRouter(prefix="/api/v1/node", tags=["node"], responses=error_responses())


class NodeIdentity(Value):
    """Node identity. `owner` is the `iarnet.owner` label of its resources.

    `id` is derived from the node's key, and is empty in a process that serves only the API. `temporal_ui` is the
    console's page that opens Temporal's web UI, and is empty unless the caller may use it. `public_url` is
    the URL of the API for other machines, and is empty if the node knows no better one than the caller's.
    """

    id: str
    node: str
    region: str
    datacenter: str
    owner: str
    version: str
    namespace: str
    task_queue: str
    public_url: str
    temporal_ui: str
    time: Timestamp


@router.get("", operation_id="getNode", summary="Get node information", dependencies=[require("node.read", "node")])
async def get_node(request: Request, context: ContextDep, temporal_ui: TemporalUiDep) -> NodeIdentity:
    """Return the node's identity, version and current time."""
    return NodeIdentity(
        id=context.membership.node_id if context.membership else "",
        node=context.node,
        region=context.region,
        datacenter=context.datacenter,
        owner=context.owner,
        version=__version__,
        namespace=context.namespace,
        task_queue=context.task_queue,
        public_url=await _find_public_url(request, context),
        temporal_ui=temporal_ui,
        time=context.clock(),
    )


async def _find_public_url(request: Request, context: ContextDep) -> str:
    if context.load_console_host and (host := await context.load_console_host()):
        return (await context.store.domains.get(host)).url
    # Any other address may be that of a reverse proxy.
    return context.public_url if is_loopback(request.url.hostname or "") else ""
