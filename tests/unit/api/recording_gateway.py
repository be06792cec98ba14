"""Fake gateway that records the configuration it loads from the store and rejects values on demand."""

from collections.abc import Callable, Sequence

from iarnet.errors import GatewayError, GatewayRefused
from iarnet.models.instance import Instance
from iarnet.models.traffic import CircuitBreakerStatus, Endpoint, EndpointLoad, Route, Service, ServiceTraffic
from iarnet.store.base import Store


class RecordingGateway:
    """`routes` and `endpoints` hold the last accepted configuration."""

    def __init__(self, store: Store) -> None:
        self._traffic = store.traffic
        self.rejects: Callable[[Route | Endpoint], bool] = lambda value: False
        self.outage: GatewayError | None = None
        self.loads: list[EndpointLoad] = []
        self.routes: list[Route] = []
        self.endpoints: list[Endpoint] = []
        self.service_traffic: list[ServiceTraffic] = []
        self.full: list[CircuitBreakerStatus] = []
        self.drained: list[tuple[str, float]] = []
        self.errors_by_port: dict[int, str] = {}
        self.bind_errors: dict[str, str] = {}
        self.errors_by_domain: dict[str, str] = {}

    async def serve(self, app: str, provider_id: str, services: Sequence[Service]) -> None:
        raise NotImplementedError("the API never calls this")

    async def admit_endpoint(self, instance: Instance) -> None:
        raise NotImplementedError("the API never calls this")

    async def suspend_endpoint(self, instance: str) -> None:
        raise NotImplementedError("the API never calls this")

    async def drain_endpoint(self, instance: str, within_s: float, *, hold: bool = False) -> None:
        self._check()
        self.drained.append((instance, within_s))
        await self._traffic.delete_endpoint(instance)
        await self.refresh()

    async def endpoint_loads(self, app: str = "", component: str = "") -> list[EndpointLoad]:
        self._check()
        return self.loads

    async def circuit_breakers(self, app: str = "") -> list[CircuitBreakerStatus]:
        self._check()
        return self.full

    async def domain_errors(self) -> dict[str, str]:
        self._check()
        return self.errors_by_domain

    async def service_bind_errors(self, app: str = "") -> dict[str, str]:
        self._check()
        return self.bind_errors

    async def ingress_bind_errors(self) -> dict[int, str]:
        self._check()
        return self.errors_by_port

    async def health_check_results(self) -> dict[str, bool]:
        return {}

    async def traffic_stats(self, app: str = "") -> list[ServiceTraffic]:
        self._check()
        return [t for t in self.service_traffic if app in ("", t.app)]

    async def refresh(self, app: str = "", within_s: float = 10.0) -> None:
        self._check()
        routes, endpoints = await self._traffic.list_routes(), await self._traffic.list_endpoints()
        if bad := [value for value in (*routes, *endpoints) if self.rejects(value)]:
            raise GatewayRefused(f"rejected: {bad[0]}", where="listener")
        self.routes, self.endpoints = routes, endpoints

    def _check(self) -> None:
        if self.outage:
            raise self.outage
