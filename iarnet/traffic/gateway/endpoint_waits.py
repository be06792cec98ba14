"""Waiting for endpoint conditions that only a gateway can observe, by polling it."""

import asyncio
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress

import structlog

from iarnet.errors import GatewayUnavailable
from iarnet.models.traffic import Endpoint, EndpointLoad

_IDLE_POLL_S = 0.05
_UDP_REPLY_GRACE_S = 1.0
_MIN_HEALTH_POLL_S = 0.01
_MAX_HEALTH_POLL_S = 0.1
_EJECTION_TIMEOUT_S = 2.5
"""Slightly longer than Envoy ejects an endpoint after connection failures."""

log = structlog.get_logger()

ListLoads = Callable[[str, str], Awaitable[list[EndpointLoad]]]
"""Returns the endpoint loads of an app's component. Raises `GatewayUnavailable`."""


class EndpointWaiter:
    """Waits until an endpoint is idle, healthy or safe to drain.

    Without `outlasts_outage`, a wait raises `GatewayUnavailable` as soon as the gateway does not respond.
    """

    def __init__(self, list_loads: ListLoads, *, outlasts_outage: bool = True) -> None:
        self._outlasts_outage = outlasts_outage
        self._list_loads = list_loads

    async def wait_until_idle(self, endpoint: Endpoint, within_s: float, *, has_udp: bool = False) -> None:
        """Wait until the endpoint has no in-flight requests, or until the timeout expires.

        The first poll is delayed because Envoy's worker threads apply a change one after another. Envoy does not
        report in-flight UDP traffic: each client's next datagram goes to another endpoint, and replies to earlier
        ones get `_UDP_REPLY_GRACE_S`.
        """
        try:
            async with asyncio.timeout(within_s):
                if has_udp:
                    await asyncio.sleep(_UDP_REPLY_GRACE_S)
                while True:
                    await asyncio.sleep(_IDLE_POLL_S)
                    loads = await self._component_loads(endpoint)
                    if loads is not None and not (endpoint.instance in loads and loads[endpoint.instance].requests):
                        return
        except TimeoutError:
            log.warning("drain timed out", instance=endpoint.instance, within_s=within_s)

    async def wait_until_healthy(self, endpoint: Endpoint, is_active: Callable[[], bool], within_s: float) -> bool:
        """Wait until the endpoint passes Envoy's health check, which starts as soon as Envoy knows the endpoint.

        Returns False as soon as `is_active` does. Raises `TimeoutError`.
        """
        interval_s = _MIN_HEALTH_POLL_S
        async with asyncio.timeout(within_s):
            while is_active():
                loads = await self._component_loads(endpoint)
                if loads and endpoint.instance in loads and loads[endpoint.instance].healthy:
                    return True
                await asyncio.sleep(interval_s)
                interval_s = min(_MAX_HEALTH_POLL_S, interval_s * 1.5)
        return False

    async def wait_for_available_peer(self, endpoint: Endpoint, others: Collection[str]) -> None:
        """Wait briefly until one of the component's `others` is not ejected, since they are about to take all
        traffic.
        """
        with suppress(TimeoutError):
            async with asyncio.timeout(_EJECTION_TIMEOUT_S):
                while others and (loads := await self._component_loads(endpoint)):
                    if not all(other in loads and loads[other].ejected for other in others):
                        return
                    await asyncio.sleep(_MIN_HEALTH_POLL_S)

    async def _component_loads(self, endpoint: Endpoint) -> dict[str, EndpointLoad] | None:
        """Return the loads of the endpoint's component by instance, or None if Envoy is unavailable (it may be
        starting).
        """
        try:
            return {load.instance: load for load in await self._list_loads(endpoint.app, endpoint.component)}
        except GatewayUnavailable:
            if self._outlasts_outage:
                return None
            raise
