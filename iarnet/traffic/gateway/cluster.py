"""A cluster's gateway with tunnels: its own Services, and a gateway pod for each app that spans providers."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING

import structlog

from iarnet.errors import GatewayError, GatewayRefused, translate_gateway_errors
from iarnet.models.app_traffic import AppTraffic
from iarnet.models.gateway_pod import needs_gateway_pod
from iarnet.models.instance import Instance
from iarnet.models.traffic import CircuitBreakerStatus, Endpoint, EndpointLoad, Service, ServiceTraffic
from iarnet.models.tunnels import TunnelGateway
from iarnet.store.interfaces.traffic import TrafficRepository
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.gateway.mesh import GatewayMesh

if TYPE_CHECKING:
    from iarnet.traffic.gateway.tunnels.pods import PodTunnels

_DRAIN_APPLY_TIMEOUT_S = 30.0

log = structlog.get_logger()


class ClusterGateway:
    """A `Gateway` that adds tunnels to the one that manages a cluster's Services (decision 0122).

    `mesh` is never called with an app's lock held, because the other gateways may be waiting for this one.

    Args:
        native: Stores services and endpoints, and leads the Services of `select_forwarded_ports` to the pod.
        store: The store of services and endpoints.
        provider_id: The cluster's provider.
        mesh: Reaches the other gateways of an app.
        has_pod: Returns whether an app has a gateway pod, without a request to the cluster.
        find_pod_problem: Returns why an app has no ready gateway pod, or "", also without a request.
        load_tunnels: Creates the tunnels, which is slow. It is called when the first app needs them.
    """

    def __init__(
        self,
        native: Gateway,
        store: TrafficRepository,
        provider_id: str,
        mesh: GatewayMesh,
        *,
        has_pod: Callable[[str], Awaitable[bool]],
        find_pod_problem: Callable[[str], Awaitable[str]],
        load_tunnels: Callable[[], Awaitable["PodTunnels"]],
    ) -> None:
        self._native = native
        self._store = store
        self._provider_id = provider_id
        self._mesh = mesh
        self._has_pod = has_pod
        self._find_pod_problem = find_pod_problem
        self._load_tunnels = load_tunnels
        self._tunnels: PodTunnels | None = None
        self._locks: dict[str, asyncio.Lock] = {}
        self._restarting: set[str] = set()
        self._version: int | None = None

    async def serve(self, app: str, provider_id: str, services: Sequence[Service]) -> None:
        """Apply the app's services, and start or remove its gateway pod as its providers require."""
        if provider_id != self._provider_id:
            return
        await self._native.serve(app, provider_id, services)
        await self._mesh.connect(app, provider_id, strict=bool(services))
        await self._apply_pod(app)

    async def admit_endpoint(self, instance: Instance) -> None:
        """Add the instance's endpoint, and wait until the app's other gateways reach it."""
        app = instance.app
        traffic = await self._read(app)
        if traffic.tunnels and (known := _find_endpoint(traffic.endpoints, instance.name)):
            # Other gateways ask for an endpoint by its address, which must therefore outlive the instance's pod.
            instance = instance.model_copy(update={"address": known.address})
        await self._native.admit_endpoint(instance)
        traffic = await self._read(app)
        is_restart = instance.name in self._restarting
        self._restarting.discard(instance.name)
        if (endpoint := _find_endpoint(traffic.endpoints, instance.name)) is None:
            return
        if traffic.tunnels and is_restart:  # a restart replaces nothing, so a broken tunnel must not fail it
            await self._mesh.refresh_others(app, self._provider_id)
        elif traffic.tunnels:
            await self._apply_pod(app)
            await self._mesh.admit_endpoint(endpoint)
        await self._remove_held(traffic, instance.component)

    async def suspend_endpoint(self, instance: str) -> None:
        """Leave the endpoint in place: tunnels reach an instance only while its pod is ready."""
        self._restarting.add(instance)
        await self._native.suspend_endpoint(instance)

    async def drain_endpoint(self, instance: str, within_s: float, *, hold: bool = False) -> None:
        """Wait for the requests that other gateways have sent to the instance, and remove it unless they hold."""
        self._restarting.discard(instance)
        endpoint = _find_endpoint(await self._store.list_endpoints(provider_id=self._provider_id), instance)
        if endpoint is None or not (traffic := await self._read(endpoint.app)).tunnels:
            await self._native.drain_endpoint(instance, within_s, hold=hold)
            return
        has_udp = any(s.component == endpoint.component and s.transport == "udp" for s in traffic.services)
        await self._store.set_endpoint_state(instance, "held" if hold else "draining", self._provider_id)
        await asyncio.gather(
            self._try_refresh(endpoint.app), self._mesh.drain_endpoint(endpoint, within_s, has_udp=has_udp)
        )
        if not hold:
            await self._native.drain_endpoint(instance, within_s)
            await self._mesh.refresh_others(endpoint.app, self._provider_id)
            await self._try_refresh(endpoint.app)

    async def describe_tunnel(self, app: str = "") -> TunnelGateway:
        """Start the app's gateway pod, and return how other gateways reach and recognize it."""
        with self._translate_errors():
            return await (await self._get_tunnels()).describe(app)

    async def endpoint_loads(self, app: str = "", component: str = "") -> list[EndpointLoad]:
        """Return the gateway pod's load on one component's instances elsewhere. Wider queries cost no request."""
        if not component or not needs_gateway_pod(traffic := await self._read(app)):
            return await self._native.endpoint_loads(app, component)
        return await (await self._get_tunnels()).list_imported_loads(app, component, traffic)

    async def service_bind_errors(self, app: str = "") -> dict[str, str]:
        """Return why services are not applied as stored, by service name. A broken gateway pod is reported once."""
        errors: dict[str, str] = {}
        for name in {service.app for service in await self._store.list_services(app or None, self._provider_id)}:
            if needs_gateway_pod(traffic := await self._read(name)):
                with self._translate_errors():
                    problem = await self._find_pod_problem(name)
                errors |= {traffic.services[0].name: problem} if problem else {}
        return errors | await self._native.service_bind_errors(app)

    async def ingress_bind_errors(self) -> dict[int, str]:
        """Return the bind errors of the shared HTTP and HTTPS ports."""
        return await self._native.ingress_bind_errors()

    async def domain_errors(self) -> dict[str, str]:
        """Return why each affected domain is not served."""
        return await self._native.domain_errors()

    async def circuit_breakers(self, app: str = "") -> list[CircuitBreakerStatus]:
        """Return the circuit breaker states of the Services."""
        return await self._native.circuit_breakers(app)

    async def health_check_results(self) -> dict[str, bool]:
        """Return the health check results of the Services."""
        return await self._native.health_check_results()

    async def traffic_stats(self, app: str = "") -> list[ServiceTraffic]:
        """Return the statistics of the Services. Sampling those of the pods would keep the API server busy."""
        return await self._native.traffic_stats(app)

    async def refresh(self, app: str = "", within_s: float = 10.0) -> None:
        """Apply the stored configuration to Services and gateway pods."""
        await self._native.refresh(app, within_s)
        with self._translate_errors():
            async with asyncio.timeout(within_s):
                await (self._apply_pod(app) if app else self._apply_all_pods())

    async def _read(self, app: str) -> AppTraffic:
        return await self._store.get_app_traffic(app, self._provider_id)

    async def _get_tunnels(self) -> "PodTunnels":
        if self._tunnels is None:
            loaded = await self._load_tunnels()
            self._tunnels = self._tunnels or loaded
        return self._tunnels

    async def _apply_pod(self, app: str) -> None:
        with self._translate_errors():
            async with self._locks.setdefault(app, asyncio.Lock()):
                traffic = await self._read(app)
                if self._tunnels or needs_gateway_pod(traffic) or await self._has_pod(app):
                    await (await self._get_tunnels()).apply(app, traffic)

    async def _apply_all_pods(self) -> None:
        """Apply the apps concurrently, so that a pod which does not respond delays no other."""
        apps = self._tunnels.list_outdated() if self._tunnels else set()
        if (version := await self._store.get_version()) != self._version:
            apps |= {service.app for service in await self._store.list_services(provider_id=self._provider_id)}
            apps |= self._tunnels.list_apps() if self._tunnels else set()
        results = await asyncio.gather(*map(self._apply_pod, apps), return_exceptions=True)
        for app, result in zip(apps, results, strict=True):
            if isinstance(result, GatewayRefused):
                log.warning("stored gateway configuration rejected", app=app, problem=result.message)
            elif isinstance(result, BaseException):
                raise result
        self._version = version

    async def _try_refresh(self, app: str) -> None:
        """Refresh an app without letting a broken pod prevent a removal. The next refresh catches up."""
        try:
            await self.refresh(app, _DRAIN_APPLY_TIMEOUT_S)
        except GatewayError as error:
            log.warning(
                "gateway did not confirm a change", app=app, provider=self._provider_id, problem=error.message
            )

    async def _remove_held(self, traffic: AppTraffic, component: str) -> None:
        """Remove a component's held endpoints, on any provider, now that their replacement is active."""
        if not any(e.component == component and e.state == "held" for e in traffic.all_endpoints):
            return
        app = traffic.services[0].app
        for endpoint in await self._store.list_endpoints(app):
            if endpoint.component == component and endpoint.state == "held":
                await self._store.delete_endpoint(endpoint.instance, endpoint.provider_id)
        await self._mesh.refresh_others(app, self._provider_id)
        await self._try_refresh(app)

    def _translate_errors(self) -> AbstractContextManager[None]:
        return translate_gateway_errors(
            timeout_message=f"A gateway pod on {self._provider_id} was not updated in time.",
            where=self._provider_id,
            timeout_hint="Check it with `kubectl describe pods --all-namespaces -l iarnet.gateway`.",
        )


def _find_endpoint(endpoints: Sequence[Endpoint], instance: str) -> Endpoint | None:
    return next((endpoint for endpoint in endpoints if endpoint.instance == instance), None)
