"""A gateway that starts on first use."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence

import structlog

from iarnet.errors import GatewayUnavailable, IarnetError
from iarnet.models.instance import Instance
from iarnet.models.traffic import CircuitBreakerStatus, EndpointLoad, Service, ServiceTraffic
from iarnet.models.tunnels import TunnelGateway
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.gateway.noop import NoopGateway

_RETRY_INTERVAL_S = 2.0
_START_TIMEOUT_S = 30.0

log = structlog.get_logger()

StartGateway = Callable[[], Awaitable[Gateway]]


class LazyGateway:
    """A `Gateway` that starts the real one when the first service or domain needs it, then delegates to it.

    A failed start is retried until it succeeds. Calls that change the configuration wait for the start. Status
    queries never wait, and raise `GatewayUnavailable` after a failed start.
    """

    def __init__(
        self, start: StartGateway, is_needed: Callable[[], Awaitable[bool]], fallback: Gateway | None = None
    ) -> None:
        """Create the gateway without starting it.

        Args:
            start: Starts the real gateway.
            is_needed: Returns whether any service or domain already exists.
            fallback: Used before the start, and for removals after a non-retryable start failure.
        """
        self._start = start
        self._is_needed = is_needed
        self._fallback = fallback or NoopGateway()
        self._starting: asyncio.Task[Gateway] | None = None
        self._last_error: IarnetError | None = None
        self._fatal_error = asyncio.Event()

    def start_in_background(self) -> None:
        """Start the real gateway in the background, unless that has already happened."""
        self._starting = self._starting or asyncio.create_task(self._start_with_retries())

    async def start_if_needed(self) -> None:
        """Start the real gateway if any service or domain needs it."""
        if self._starting is None and await self._is_needed():
            self.start_in_background()

    async def aclose(self) -> None:
        """Cancel a start that is still in progress."""
        if self._starting and not self._starting.done():
            self._starting.cancel()
            await asyncio.wait([self._starting])

    async def serve(self, app: str, provider_id: str, services: Sequence[Service]) -> None:
        """Set an app's services, starting the real gateway if there are any."""
        if services:
            self.start_in_background()
        await (await (self._wait_for_gateway() if services else self._gateway_for_removal())).serve(
            app, provider_id, services
        )

    async def admit_endpoint(self, instance: Instance) -> None:
        """Route traffic to an instance, after waiting for a pending start."""
        await (await self._wait_for_gateway()).admit_endpoint(instance)

    async def suspend_endpoint(self, instance: str) -> None:
        """Stop routing traffic to an instance, even if the real gateway cannot start."""
        await (await self._gateway_for_removal()).suspend_endpoint(instance)

    async def drain_endpoint(self, instance: str, within_s: float, *, hold: bool = False) -> None:
        """Drain an instance, even if the real gateway cannot start."""
        await (await self._gateway_for_removal()).drain_endpoint(instance, within_s, hold=hold)

    async def describe_tunnel(self, app: str = "") -> TunnelGateway:
        """Start the real gateway, and return how other gateways reach it."""
        self.start_in_background()
        return await (await self._wait_for_gateway()).describe_tunnel(app)

    async def endpoint_loads(self, app: str = "", component: str = "") -> list[EndpointLoad]:
        """Return the load of each endpoint, after waiting for a pending start."""
        return await (await self._wait_for_gateway()).endpoint_loads(app, component)

    async def service_bind_errors(self, app: str = "") -> dict[str, str]:
        """Return the services that cannot be bound; none before the start."""
        return await self._gateway_for_query().service_bind_errors(app)

    async def ingress_bind_errors(self) -> dict[int, str]:
        """Return the HTTP and HTTPS ports that cannot be bound; none before the start."""
        return await self._gateway_for_query().ingress_bind_errors()

    async def domain_errors(self) -> dict[str, str]:
        """Return the domains that are not served as stored; none before the start."""
        return await self._gateway_for_query().domain_errors()

    async def circuit_breakers(self, app: str = "") -> list[CircuitBreakerStatus]:
        """Return the circuit breaker states; none before the start."""
        return await self._gateway_for_query().circuit_breakers(app)

    async def health_check_results(self) -> dict[str, bool]:
        """Return the results of active health checks; none before the start."""
        return await self._gateway_for_query().health_check_results()

    async def traffic_stats(self, app: str = "") -> list[ServiceTraffic]:
        """Return the traffic statistics; none before the start."""
        return await self._gateway_for_query().traffic_stats(app)

    async def refresh(self, app: str = "", within_s: float = 10.0) -> None:
        """Apply the stored configuration, starting the real gateway if it is needed now."""
        await self.start_if_needed()
        await (await self._wait_for_gateway(within_s)).refresh(app, within_s)

    async def _wait_for_gateway(self, within_s: float = _START_TIMEOUT_S) -> Gateway:
        if self._starting is None:
            return self._fallback
        fatal_error = asyncio.create_task(self._fatal_error.wait())
        try:
            await asyncio.wait([self._starting, fatal_error], timeout=within_s, return_when=asyncio.FIRST_COMPLETED)
        finally:
            fatal_error.cancel()
        if not self._starting.done():
            raise self._unavailable_error()
        return self._starting.result()

    async def _gateway_for_removal(self) -> Gateway:
        """Return the gateway for a removal. If none can start, it routes nothing, so the fallback suffices."""
        try:
            return await self._wait_for_gateway()
        except GatewayUnavailable:
            if self._fatal_error.is_set():
                return self._fallback
            raise

    def _gateway_for_query(self) -> Gateway:
        """Return the gateway for a query without waiting. Raises `GatewayUnavailable` after a failed start."""
        if self._starting and self._starting.done():
            return self._starting.result()
        if self._last_error:
            raise self._unavailable_error()
        return self._fallback

    def _unavailable_error(self) -> GatewayUnavailable:
        problem = self._last_error or GatewayUnavailable(
            "It has not responded yet.", hint="Run `iarnet doctor` for details."
        )
        return GatewayUnavailable(
            f"The gateway failed to start: {problem.message}",
            where=problem.where,
            hint=f"{problem.hint} To run without a gateway, set gateway.enabled to false.".strip(),
            log=problem.log,
        )

    async def _start_with_retries(self) -> Gateway:
        while True:
            try:
                return await self._start()
            except IarnetError as error:
                if self._last_error is None or self._last_error.message != error.message:
                    log.error("gateway failed to start", problem=error.message, log=error.log)
                self._last_error = error
                if not error.retryable:
                    self._fatal_error.set()
                await asyncio.sleep(_RETRY_INTERVAL_S)
