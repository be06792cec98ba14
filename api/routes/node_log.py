"""Route for the node's own log."""

import asyncio
from collections.abc import AsyncIterator
from typing import Annotated

from fastapi import Query
from fastapi.responses import StreamingResponse
from fastapi.sse import ServerSentEvent

from api.context import ApiContext
from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from api.router import Router
from api.streaming.sse import sse_openapi_responses, sse_response
from iarnet.models.base import Value
from iarnet.monitoring.node_log.log_buffer import CAPACITIES, LogFilter, LogLevel, NodeLogEntry

router = Router(prefix="/api/v1/node", tags=["node"])

_POLL_INTERVAL_S = 0.25
_MAX_TAIL = sum(CAPACITIES.values())


class NodeLog(Value):
    """Entries of the node's log, oldest first."""

    entries: list[NodeLogEntry]


@router.get(
    "/logs",
    operation_id="getNodeLogs",
    summary="Get or follow the node's log",
    response_model=NodeLog,
    responses=error_responses() | sse_openapi_responses({"entry": NodeLogEntry}, json_model=NodeLog),
    dependencies=[require("node.read_logs", "node")],
)
async def get_node_logs(
    context: ContextDep,
    level: Annotated[LogLevel, Query(description="The lowest level to include.")] = "debug",
    search: Annotated[str, Query(max_length=200, description="Text in the message or in a `key=value`.")] = "",
    requests: Annotated[bool, Query(description="Include the API's access log.")] = False,
    tail: Annotated[int, Query(ge=0, le=_MAX_TAIL)] = 200,
    after: Annotated[int, Query(ge=0, le=2**53, description="Include only entries after this `id`.")] = 0,
    follow: bool = False,
) -> NodeLog | StreamingResponse:
    """Return the last `tail` matching entries since the process started; with `follow`, stream new ones too."""
    selection = LogFilter(level, search, requests)
    entries, cursor = await asyncio.to_thread(
        context.log.read, selection, context.secrets.redact, after=after, tail=tail
    )
    return sse_response(_follow_log(context, selection, entries, cursor)) if follow else NodeLog(entries=entries)


async def _follow_log(
    context: ApiContext, selection: LogFilter, entries: list[NodeLogEntry], cursor: int
) -> AsyncIterator[ServerSentEvent]:
    while True:
        for entry in entries:
            yield ServerSentEvent(event="entry", data=entry)
        await asyncio.sleep(_POLL_INTERVAL_S)
        entries, cursor = context.log.read(selection, context.secrets.redact, after=cursor)
