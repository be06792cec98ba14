"""Routes that report the hardware and the usage of the node's host."""

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.routes.usage import RangeQuery
from api.views.usage import HostUsageHistory, build_host_history, list_step_starts
from iarnet.models.host import HostInfo, HostUsage

router = Router(
    prefix="/api/v1/host", tags=["node"], responses=error_responses(), dependencies=[require("node.read", "node")]
)


@router.get("", operation_id="getHost", summary="Get the host's hardware")
async def get_host(context: ContextDep) -> HostInfo:
    """Return the operating system, CPU, memory, disks and network interfaces of the machine that serves the API."""
    return await context.host.describe()


@router.get("/usage", operation_id="getHostUsage", summary="Get the host's usage")
async def get_host_usage(context: ContextDep) -> HostUsage:
    """Return the latest measurement of CPU, memory, disk and network. It is taken every `resources.interval`."""
    return await context.host.get_usage(context.clock)


@router.get("/usage/history", operation_id="getHostUsageHistory", summary="Get the host's usage history")
async def get_host_usage_history(context: ContextDep, span: RangeQuery = "1h") -> HostUsageHistory:
    """Return the mean usage in each step of a range."""
    starts = list_step_starts(span, context.clock())
    points = await context.store.usage.list_host_history(context.node, starts.step, starts.start)
    return build_host_history(points, starts)
