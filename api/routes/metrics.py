"""Prometheus scrape endpoint for gateway traffic."""

import asyncio

from fastapi import APIRouter
from fastapi.responses import PlainTextResponse

from api.deps import ContextDep
from api.errors import error_responses
from api.permissions import require
from iarnet.errors import GatewayError

router = APIRouter(tags=["node"])


@router.get(
    "/metrics",
    operation_id="getMetrics",
    summary="Get Prometheus metrics",
    response_class=PlainTextResponse,
    responses=error_responses(),
    dependencies=[require("node.read", "node")],
)
async def get_metrics(context: ContextDep) -> PlainTextResponse:
    """Return request, error, latency, byte and connection metrics per component and user-defined route."""
    # Imported lazily: the Prometheus client would add about 70 ms to every node's startup.
    from api.views.prometheus import METRICS_CONTENT_TYPE, render_metrics

    try:
        traffic, up = (await context.gateway.traffic_stats(), True) if context.gateway else ([], False)
    except GatewayError:
        traffic, up = [], False
    text = await asyncio.to_thread(render_metrics, traffic, up=up)
    return PlainTextResponse(text, media_type=METRICS_CONTENT_TYPE)
