"""A polling loop that applies the route and weight changes that other processes write to the store."""

import asyncio

import structlog

from iarnet.errors import IarnetError
from iarnet.traffic.gateway.base import Gateway

_POLL_INTERVAL_S = 1.0

log = structlog.get_logger()


async def run_gateway_refresh_loop(gateway: Gateway) -> None:
    """Refresh the gateway every second until cancelled.

    Each poll costs one query unless the stored traffic version has changed. A repeated error is logged once.
    """
    last_error = ""
    while True:
        await asyncio.sleep(_POLL_INTERVAL_S)
        try:
            await gateway.refresh()
            last_error = ""
        except IarnetError as error:
            if error.message != last_error:
                log.warning("gateway refresh failed", problem=error.message)
            last_error = error.message
