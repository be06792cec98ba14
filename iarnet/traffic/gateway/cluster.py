"""A cluster's gateway: its own Services, and gateway pods for each app that spans providers or needs a proxy."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractContextManager, suppress
from typing import TYPE_CHECKING, Protocol, TypeVar
from weakref import WeakValueDictionary

import structlog

from iarnet.errors import GatewayError, GatewayRefused, GatewayUnavailable, translate_gateway_errors
from iarnet.models.gateway_pod import PodTraffic, needs_gateway_pod
from iarnet.models.instance import Instance
from iarnet.models.traffic import CircuitBreakerStatus, Endpoint, EndpointLoad, Service, ServiceTraffic
from iarnet.models.tunnels import TunnelGateway
from iarnet.store.interfaces.traffic import TrafficRepository
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.gateway.endpoint_waits import EndpointWaiter
from iarnet.traffic.gateway.mesh import GatewayMesh

if TYPE_CHECKING:
    from iarnet.traffic.gateway.tunnels.pods import PodTunnels

T = TypeVar("T")

_POD_APPLY_TIMEOUT_S = 30.0
"""The least time that a refresh gets if it passes through a kubelet, and perhaps has to start a pod."""

_RETRY_DELAY_S = 60.0
_QUERY_TIMEOUT_S = 5.0
_STATS_MAX_AGE_S = 10.0
"""How long the queries for all apps share a reading. Each costs a command in every pod."""

log = structlog.get_logger()


class NativeGateway(Gateway, Protocol):
    """The gateway that manages a cluster's Services."""

    async def read_pod_traffic(self, app: str) -> PodTraffic:
        """Read an app's configuration from the store."""
        ...

    async def apply(self, app: str) -> None:
        """Make an app's Services lead to its own pods or to its gateway pods, as they now should."""
        ...


class ClusterGateway:
    """A `Gateway` that adds gateway pods to the one that manages a cluster's Services (decisions 0122 and 0306).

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
        native: NativeGateway,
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
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._queued: dict[str, asyncio.Task[None]] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._refusals: dict[str, tuple[float, GatewayRefused]] = {}
        self._stats: dict[str, tuple[float, list[ServiceTraffic]]] = {}
        self._restarting: set[str] = set()
        self._version: int | None = None

    async def aclose(self) -> None:
        """Cancel the updates that have outlived their callers. The pods keep serving."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def list_ready_components(self, app: str) -> set[str]:
        """Return the components that an app's gateway pods have confirmed to serve."""
        return self._tunnels.list_ready_components(app) if self._tunnels else set()

    async def serve(self, app: str, provider_id: str, services: Sequence[Service]) -> None:
        """Apply the app's services, and start or remove its gateway pods as it requires."""
        if provider_id != self._provider_id:
            return
        await self._native.serve(app, provider_id, services)
        await self._mesh.connect(app, provider_id, strict=bool(services))
        await self._apply_pod(app)

    async def admit_endpoint(self, instance: Instance) -> None:
        """Add the instance's endpoint, and wait until the app's gateway pods and other gateways reach it."""
        app = instance.app
        traffic = await self._read(app)
        if traffic.tunnels and (known := _find_endpoint(traffic.endpoints, instance.name)):
            # Other gateways ask for an endpoint by its address, which must therefore outlive the instance's pod.
            instance = instance.model_copy(update={"address": known.address})
        is_restart = instance.name in self._restarting
        if instance.component in traffic.proxied and not is_restart:
            await self._apply_pod(app)  # first, so that the component's Services never select a canary
        await self._native.admit_endpoint(instance)
        traffic = await self._read(app)
        self._restarting.discard(instance.name)
        if (endpoint := _find_endpoint(traffic.endpoints, instance.name)) is None:
            return
        if traffic.tunnels and is_restart:  # a restart replaces nothing, so a broken tunnel must not fail it
            await self._mesh.refresh_others(app, self._provider_id)
        elif traffic.tunnels:
            await self._apply_pod(app)
            await self._mesh.admit_endpoint(endpoint)
        elif _is_balanced(endpoint, traffic):
            await (self._try_refresh(app) if is_restart else self._apply_pod(app))
        await self._remove_held(traffic, instance.component)

    async def suspend_endpoint(self, instance: str) -> None:
        """Leave the endpoint in place: a gateway pod reaches an instance only while its pod is ready."""
        self._restarting.add(instance)
        await self._native.suspend_endpoint(instance)

    async def drain_endpoint(self, instance: str, within_s: float, *, hold: bool = False) -> None:
        """Wait for the requests that any gateway has sent to the instance, and remove it unless they hold."""
        self._restarting.discard(instance)
        endpoint = _find_endpoint(await self._store.list_endpoints(provider_id=self._provider_id), instance)
        traffic = await self._read(endpoint.app) if endpoint else PodTraffic()
        if endpoint is None or not (traffic.tunnels or _is_balanced(endpoint, traffic)):
            await self._native.drain_endpoint(instance, within_s, hold=hold)
            return
        has_udp = any(s.component == endpoint.component and s.transport == "udp" for s in traffic.services)
        await self._store.set_endpoint_state(instance, "held" if hold else "draining", self._provider_id)
        if traffic.is_backend(endpoint.component):  # its connections, such as those for replication, never end
            await asyncio.gather(
                self._try_refresh(endpoint.app), self._mesh.refresh_others(endpoint.app, self._provider_id)
            )
        else:
            await asyncio.gather(
                self._drain_in_pods(endpoint, within_s, has_udp=has_udp),
                self._mesh.drain_endpoint(endpoint, within_s, has_udp=has_udp),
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
        """Return the gateway pods' load on the instances. Unless `component` is set, only proxies are asked."""

        async def read(name: str) -> list[EndpointLoad]:
            if not needs_gateway_pod(traffic := await self._read(name)):
                return []
            with self._translate_errors():
                return await (await self._get_tunnels()).list_loads(name, component, traffic)

        return await (read(app) if component else self._query_proxies(app, read))

    async def service_bind_errors(self, app: str = "") -> dict[str, str]:
        """Return why services are not applied as stored, by service name. A broken gateway pod is reported once."""
        errors: dict[str, str] = {}
        for name in {service.app for service in await self._store.list_services(app or None, self._provider_id)}:
            if needs_gateway_pod(traffic := await self._read(name)):
                with self._translate_errors():
                    problem = await self._find_pod_problem(name)
                if name in self._refusals:
                    problem = f"{self._refusals[name][1].message} {self._refusals[name][1].hint}"
                errors |= {traffic.services[0].name: problem} if problem else {}
        return errors | await self._native.service_bind_errors(app)

    async def ingress_bind_errors(self) -> dict[int, str]:
        """Return the bind errors of the shared HTTP and HTTPS ports."""
        return await self._native.ingress_bind_errors()

    async def domain_errors(self) -> dict[str, str]:
        """Return why each affected domain is not served."""
        return await self._native.domain_errors()

    async def circuit_breakers(self, app: str = "") -> list[CircuitBreakerStatus]:
        """Return the circuit breaker states of the gateway pods."""
        return await self._query_proxies(app, self._tunnels.read_circuit_breakers) if self._tunnels else []

    async def health_check_results(self) -> dict[str, bool]:
        """Return the health check results of the Services."""
        return await self._native.health_check_results()

    async def traffic_stats(self, app: str = "") -> list[ServiceTraffic]:
        """Return the statistics of the gateway pods that act as a proxy. Other apps have none."""

        async def read(name: str) -> list[ServiceTraffic]:
            read_at, stats = self._stats.get(name, (None, []))
            if app or read_at is None or time.monotonic() >= read_at + _STATS_MAX_AGE_S:
                stats = await (await self._get_tunnels()).read_traffic_stats(name)
                self._stats[name] = (time.monotonic(), stats)
            return stats

        return await self._query_proxies(app, read)

    async def refresh(self, app: str = "", within_s: float = 10.0) -> None:
        """Apply the stored configuration to Services and gateway pods. An app that needs a pod gets at least 30 s."""
        await self._native.refresh(app, within_s)
        if app and needs_gateway_pod(await self._read(app)):
            within_s = max(within_s, _POD_APPLY_TIMEOUT_S)
        with self._translate_errors():
            async with asyncio.timeout(within_s):
                await (self._apply_pod(app) if app else self._apply_all_pods())

    async def _read(self, app: str) -> PodTraffic:
        return await self._native.read_pod_traffic(app)

    async def _query_proxies(self, app: str, read: Callable[[str], Awaitable[list[T]]]) -> list[T]:
        """Query the proxy of one app, or of all. In that case, the apps whose pods do not respond are omitted."""

        async def try_read(name: str) -> list[T]:
            with suppress(GatewayError), self._translate_errors():
                async with asyncio.timeout(_QUERY_TIMEOUT_S):
                    return await read(name)
            return []

        apps = self._tunnels.list_proxied_apps() if self._tunnels else []
        if not app:
            return [each for found in await asyncio.gather(*map(try_read, apps)) for each in found]
        with self._translate_errors():
            return await read(app) if app in apps else []

    async def _get_tunnels(self) -> "PodTunnels":
        if self._tunnels is None:
            loaded = await self._load_tunnels()
            self._tunnels = self._tunnels or loaded
        return self._tunnels

    async def _apply_pod(self, app: str) -> None:
        """Wait for an update that begins after this call. It goes on without its callers, since a start is slow."""

        def forget(task: asyncio.Task[None]) -> None:
            self._tasks.discard(task)
            if not task.cancelled() and (error := task.exception()):
                log.debug("gateway pod not updated", app=app, problem=str(error))

        if (task := self._queued.get(app)) is None:
            task = self._queued[app] = asyncio.create_task(self._update_pod(app), name=f"gateway pod {app}")
            self._tasks.add(task)
            task.add_done_callback(forget)
        await asyncio.shield(task)

    async def _update_pod(self, app: str) -> None:
        """Apply an app's pods and Services, so that no Service ever leads to a pod that cannot serve it."""
        async with self._locks.setdefault(app, asyncio.Lock()):
            del self._queued[app]
            try:
                with self._translate_errors():
                    if needs_gateway_pod(traffic := await self._read(app)):
                        await (await self._get_tunnels()).apply(app, traffic)
                        await self._native.apply(app)
                    elif (self._tunnels and app in self._tunnels.list_apps()) or await self._has_pod(app):
                        self._stats.pop(app, None)
                        await self._native.apply(app)
                        await (await self._get_tunnels()).apply(app, traffic)
            except GatewayRefused as error:
                self._refusals[app] = (time.monotonic() + _RETRY_DELAY_S, error)
                raise
            self._refusals.pop(app, None)

    async def _apply_all_pods(self) -> None:
        """Apply the apps concurrently, so that a pod which does not respond delays no other."""
        apps = (await self._tunnels.list_outdated() if self._tunnels else set()) - self._refusals.keys()
        apps |= {app for app, (retry_at, _) in self._refusals.items() if time.monotonic() >= retry_at}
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

    async def _drain_in_pods(self, endpoint: Endpoint, within_s: float, *, has_udp: bool) -> None:
        await self._try_refresh(endpoint.app)
        with suppress(GatewayUnavailable):
            waiter = EndpointWaiter(self.endpoint_loads, outlasts_outage=False)
            await waiter.wait_until_idle(endpoint, within_s, has_udp=has_udp)

    async def _try_refresh(self, app: str) -> None:
        """Refresh an app without letting a broken pod prevent a removal. The next refresh catches up."""
        try:
            await self.refresh(app)
        except GatewayError as error:
            log.warning(
                "gateway did not confirm a change", app=app, provider=self._provider_id, problem=error.message
            )

    async def _remove_held(self, traffic: PodTraffic, component: str) -> None:
        """Remove a component's held endpoints, on any provider, now that their replacement is active."""
        replaced = traffic.list_replaced_by(component)
        if not any(e.component in replaced and e.state == "held" for e in traffic.all_endpoints):
            return
        app = traffic.services[0].app
        for endpoint in await self._store.list_endpoints(app):
            if endpoint.component in replaced and endpoint.state == "held":
                await self._store.delete_endpoint(endpoint.instance, endpoint.provider_id)
        await self._mesh.refresh_others(app, self._provider_id)
        await self._try_refresh(app)

    def _translate_errors(self) -> AbstractContextManager[None]:
        return translate_gateway_errors(
            timeout_message=f"A gateway pod on {self._provider_id} was not updated in time.",
            where=self._provider_id,
            timeout_hint="Check it with `kubectl describe pods --all-namespaces -l iarnet.gateway`.",
        )


def _is_balanced(endpoint: Endpoint, traffic: PodTraffic) -> bool:
    return needs_gateway_pod(traffic) and endpoint.component in traffic.balanced


def _find_endpoint(endpoints: Sequence[Endpoint], instance: str) -> Endpoint | None:
    return next((endpoint for endpoint in endpoints if endpoint.instance == instance), None)
