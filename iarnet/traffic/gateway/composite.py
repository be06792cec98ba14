"""A single gateway interface over all of a node's gateways, for callers that don't know where an app runs."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import TypeVar

from iarnet.errors import GatewayError
from iarnet.models.instance import Instance
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.traffic import CircuitBreakerStatus, EndpointLoad, Service, ServiceTraffic, is_served_natively
from iarnet.models.tunnels import TunnelGateway
from iarnet.store.interfaces.traffic import TrafficRepository
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.gateway.combined_stats import combine_breakers, combine_loads, combine_traffic
from iarnet.traffic.gateway.mesh import GatewayMesh
from iarnet.traffic.gateway.noop import NoopGateway

K = TypeVar("K")
T = TypeVar("T")


class CompositeGateway:
    """A `Gateway` that forwards each change to the affected gateways and merges the results of queries.

    Queries skip unavailable gateways and fail only if all of them are unavailable.

    Args:
        gateways: Returns the current gateways by provider ID.
        traffic: The store of services and endpoints.
        local: ID of the provider whose gateway handles every domain, wherever its app runs.
        mesh: Connects the local gateway to an app on a peer when it gets a domain.
    """

    def __init__(
        self,
        gateways: Callable[[], Mapping[str, Gateway]],
        traffic: TrafficRepository,
        local: str = LOCAL_PROVIDER_ID,
        mesh: GatewayMesh | None = None,
    ) -> None:
        self._mesh = mesh
        self._gateways = gateways
        self._traffic = traffic
        self._local = local

    async def serve(self, app: str, provider_id: str, services: Sequence[Service]) -> None:
        """Set the app's services on the given provider's gateway."""
        await self._gateway_for(provider_id).serve(app, provider_id, services)

    async def admit_endpoint(self, instance: Instance) -> None:
        """Admit the instance on its provider's gateway."""
        await self._gateway_for(instance.provider_id).admit_endpoint(instance)

    async def suspend_endpoint(self, instance: str) -> None:
        """Suspend the instance on every gateway that has an endpoint for it."""
        await asyncio.gather(
            *(gateway.suspend_endpoint(instance) for gateway in await self._gateways_routing_to(instance))
        )

    async def drain_endpoint(self, instance: str, within_s: float, *, hold: bool = False) -> None:
        """Drain the instance on every gateway that has an endpoint for it."""
        gateways = await self._gateways_routing_to(instance)
        await asyncio.gather(*(gateway.drain_endpoint(instance, within_s, hold=hold) for gateway in gateways))

    async def describe_tunnel(self, app: str = "") -> TunnelGateway:
        """Describe the local gateway."""
        return await self._gateway_for(self._local).describe_tunnel(app)

    async def endpoint_loads(self, app: str = "", component: str = "") -> list[EndpointLoad]:
        """Return the endpoint loads of all reachable gateways."""
        found = await _gather_available(g.endpoint_loads(app, component) for g in self._gateways().values())
        return combine_loads(_concatenate(found))

    async def circuit_breakers(self, app: str = "") -> list[CircuitBreakerStatus]:
        """Return the circuit breaker states of all reachable gateways."""
        found = await _gather_available(gateway.circuit_breakers(app) for gateway in self._gateways().values())
        return combine_breakers(_concatenate(found))

    async def health_check_results(self) -> dict[str, bool]:
        """Return the health check results of all reachable gateways."""
        return _merge(
            await _gather_available(gateway.health_check_results() for gateway in self._gateways().values())
        )

    async def service_bind_errors(self, app: str = "") -> dict[str, str]:
        """Return the service bind errors of all reachable gateways."""
        return _merge(
            await _gather_available(gateway.service_bind_errors(app) for gateway in self._gateways().values())
        )

    async def ingress_bind_errors(self) -> dict[int, str]:
        """Return the HTTP and HTTPS port bind errors of all reachable gateways."""
        return _merge(await _gather_available(gateway.ingress_bind_errors() for gateway in self._gateways().values()))

    async def domain_errors(self) -> dict[str, str]:
        """Return the domain errors of all reachable gateways."""
        return _merge(await _gather_available(gateway.domain_errors() for gateway in self._gateways().values()))

    async def traffic_stats(self, app: str = "") -> list[ServiceTraffic]:
        """Return the traffic statistics of all reachable gateways."""
        found = await _gather_available(gateway.traffic_stats(app) for gateway in self._gateways().values())
        return combine_traffic(_concatenate(found))

    async def refresh(self, app: str = "", within_s: float = 10.0) -> None:
        """Refresh the local gateway and those that serve the app, or all gateways if `app` is empty.

        If an app has several gateways, those on lost providers are left to catch up.
        """
        affected = self._gateways()
        if app:
            services = await self._traffic.list_services(app)
            ids = {service.provider_id for service in services}
            if not is_served_natively(services):
                ids.add(self._local)  # it also handles the app's domains
            if self._mesh:
                ids -= await self._mesh.prepare_refresh(app)
            affected = {id: gateway for id, gateway in affected.items() if id in ids}
        await asyncio.gather(*(gateway.refresh(app, within_s) for gateway in affected.values()))

    @property
    def local(self) -> Gateway:
        """The gateway of the node's own machine."""
        return self._gateway_for(self._local)

    def _gateway_for(self, provider_id: str) -> Gateway:
        return self._gateways().get(provider_id, NoopGateway())

    async def _gateways_routing_to(self, instance: str) -> list[Gateway]:
        endpoints = await self._traffic.list_endpoints()
        return [self._gateway_for(id) for id in {e.provider_id for e in endpoints if e.instance == instance}]


async def _gather_available(queries: Iterable[Awaitable[T]]) -> list[T]:
    """Return the results of the queries that succeed.

    Raises the first error if all queries fail, and any error that is not a `GatewayError`.
    """
    results = await asyncio.gather(*queries, return_exceptions=True)
    errors = [result for result in results if isinstance(result, BaseException)]
    for error in errors:
        if len(errors) == len(results) or not isinstance(error, GatewayError):
            raise error
    return [result for result in results if not isinstance(result, BaseException)]


def _merge(mappings: Iterable[Mapping[K, T]]) -> dict[K, T]:
    return {key: value for mapping in mappings for key, value in mapping.items()}


def _concatenate(lists: Iterable[Iterable[T]]) -> list[T]:
    return [item for items in lists for item in items]
