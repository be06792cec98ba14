"""The no-op gateway, for providers whose instances are reached without a proxy."""

from collections.abc import Sequence

from iarnet.models.instance import Instance
from iarnet.models.traffic import CircuitBreakerStatus, EndpointLoad, Service, ServiceTraffic
from iarnet.models.tunnels import TunnelGateway
from iarnet.store.interfaces.traffic import TrafficRepository
from iarnet.traffic.gateway.base import no_tunnels_error


class NoopGateway:
    """A `Gateway` that proxies nothing: clients use the instances' own addresses and published host ports.

    Args:
        traffic: The store in which a previously enabled gateway may have left services and endpoints. If given, it is
            kept up to date.
        provider_id: The provider whose endpoints it deletes; by default all.
    """

    def __init__(self, traffic: TrafficRepository | None = None, provider_id: str | None = None) -> None:
        self._traffic = traffic
        self._provider_id = provider_id

    async def serve(self, app: str, provider_id: str, services: Sequence[Service]) -> None:
        """Store the app's services without opening any listener."""
        if self._traffic:
            await self._traffic.set_services(app, provider_id, services)

    async def admit_endpoint(self, instance: Instance) -> None:
        """Do nothing: the instance is reachable as soon as it runs."""
        pass

    async def suspend_endpoint(self, instance: str) -> None:
        """Do nothing: direct traffic can't be suspended."""
        pass

    async def drain_endpoint(self, instance: str, within_s: float, *, hold: bool = False) -> None:
        """Delete the instance's stored endpoint, if any, without waiting."""
        if self._traffic:
            await self._traffic.delete_endpoint(instance, self._provider_id)

    async def describe_tunnel(self, app: str = "") -> TunnelGateway:
        """Raise `GatewayRefused`: there is no proxy."""
        raise no_tunnels_error()

    async def endpoint_loads(self, app: str = "", component: str = "") -> list[EndpointLoad]:
        """Return no endpoint loads."""
        return []

    async def service_bind_errors(self, app: str = "") -> dict[str, str]:
        """Return no service bind errors."""
        return {}

    async def ingress_bind_errors(self) -> dict[int, str]:
        """Return no HTTP or HTTPS port bind errors."""
        return {}

    async def domain_errors(self) -> dict[str, str]:
        """Return no domain errors."""
        return {}

    async def circuit_breakers(self, app: str = "") -> list[CircuitBreakerStatus]:
        """Return no circuit breakers."""
        return []

    async def health_check_results(self) -> dict[str, bool]:
        """Return no health check results."""
        return {}

    async def traffic_stats(self, app: str = "") -> list[ServiceTraffic]:
        """Return no traffic statistics."""
        return []

    async def refresh(self, app: str = "", within_s: float = 10.0) -> None:
        """Do nothing: there is no configuration to apply."""
        pass
