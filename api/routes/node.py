"""Route that describes this node."""

from fastapi import Request

from api.deps import ContextDep, TemporalUiDep
from api.entry_point import get_entry_point
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.views.processes import ProcessesView, build_processes_view
from iarnet import __version__
from iarnet.config.sections import is_loopback
from iarnet.models.base import Timestamp, Value

router = Router(prefix="/api/v1/node", tags=["node"], responses=error_responses())


class NodeIdentity(Value):
    """Node identity. `owner` is the `iarnet.owner` label of its resources.

    `id` is derived from the node's key. `temporal_ui` is the console's page that opens Temporal's web UI, and is
    empty unless the caller may use it. `public_url` is the URL of the API for other machines, and is empty if the
    node knows no better one than the caller's. `processes` is null unless PostgreSQL and Temporal are shared.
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
    processes: ProcessesView | None = None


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
        processes=build_processes_view(table) if (table := context.get_process_table()) else None,
    )


async def _find_public_url(request: Request, context: ContextDep) -> str:
    if context.load_console_host and (host := await context.load_console_host()):
        return (await context.store.domains.get(host)).url
    # Any other address may be that of a reverse proxy.
    return (get_entry_point(request.scope) or context).public_url if is_loopback(request.url.hostname or "") else ""
