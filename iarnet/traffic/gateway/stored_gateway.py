"""The base of gateways with a proxy: each change is stored, applied, and passed to the app's other gateways."""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Sequence
from weakref import WeakValueDictionary

import structlog

from iarnet.errors import GatewayRefused, GatewayUnavailable
from iarnet.models.app_traffic import original_name
from iarnet.models.instance import Instance, PortBinding
from iarnet.models.traffic import Endpoint, EndpointLoad, Service
from iarnet.store.interfaces.traffic import TrafficRepository
from iarnet.traffic.gateway.endpoint_waits import EndpointWaiter
from iarnet.traffic.gateway.mesh import GatewayMesh
from iarnet.traffic.gateway.traffic_config_state import EMPTY_TRAFFIC_CONFIG, AppTrafficConfig, TrafficConfigState

APPLY_TIMEOUT_S = 10.0
_MAX_UNDECLARED_PORTS = 32

log = structlog.get_logger()


class StoredGateway(ABC):
    """The part of a `Gateway` that manages one provider's services and endpoints in the store.

    A subclass delivers the resulting configuration to its data plane. `mesh` reaches the other gateways of an app. It
    is never called with an app's lock held, because those gateways may be waiting for this one.
    """

    def __init__(self, store: TrafficRepository, provider_id: str, mesh: GatewayMesh | None) -> None:
        self._store = store
        self._provider_id = provider_id
        self._mesh = mesh
        self._waiter = EndpointWaiter(self.endpoint_loads)
        self._state = TrafficConfigState()
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()
        self._version: int | None = None
        self._rejected: dict[str, tuple[AppTrafficConfig, str]] = {}

    async def serve(self, app: str, provider_id: str, services: Sequence[Service]) -> None:
        """Store and apply the app's services. If they are rejected, restore the previous ones in the store."""
        if provider_id != self._provider_id:
            return
        async with self._lock(app):
            before = await self._read(app)
            self._validate(before.model_copy(update={"services": tuple(services)}))
            await self._store.set_services(app, provider_id, services)
            try:
                await self._apply(app)
            except GatewayRefused:
                await self._restore(app, before)
                raise
        if self._mesh:
            await self._mesh.connect(app, provider_id, strict=bool(services))  # no other gateway blocks a removal

    async def admit_endpoint(self, instance: Instance) -> None:
        """Add the instance's endpoint, wait for the health checks, and remove the held endpoints it replaces.

        Its own gateway learns of it first, so that it accepts what the others send.
        """
        if instance.provider_id != self._provider_id or not instance.address:
            return
        async with self._lock(instance.app):
            config = await self._follow_bridge(instance, await self._read(instance.app))
            services = [service for service in config.services if service.component == instance.component]
            if not services or config.is_ingress_only:
                return
            replaced = config.list_replaced_by(instance.component)
            before = {e.instance: e for e in config.all_endpoints if e.component in replaced}
            known = before.pop(instance.name, None)
            endpoint = _build_endpoint(instance, known)
            await self._store.put_endpoint(endpoint)
            # Reuse the record: with many components, reading it is most of the cost. Imports depend on the endpoint.
            config = await self._read(instance.app) if config.tunnels else config.with_endpoint(endpoint)
            await self._apply(instance.app, config)
            await self._open_undeclared_ports(config, endpoint, instance.undeclared_ports)
        checked = [service for service in services if service.health and endpoint.serves(service)]
        if not all([await self._wait_until_healthy(endpoint, service) for service in checked]):
            return
        if known and known.state == "suspended":
            await self._refresh_others(
                instance.app
            )  # a restart replaces nothing, so a broken tunnel must not fail it
        elif self._mesh:
            await self._mesh.admit_endpoint(endpoint)
        await self._remove_held([e for e in before.values() if e.state == "held"])

    async def suspend_endpoint(self, instance: str) -> None:
        """Mark an active endpoint as suspended. Draining and held endpoints already receive no new requests."""
        if (app := await self._app_of(instance)) is None:
            return
        async with self._lock(app):
            config = await self._read(app)
            endpoint = _find_endpoint(config, instance)
            if endpoint is None or endpoint.state != "active":
                return
            await self._store.set_endpoint_state(instance, "suspended", self._provider_id)
            suspended = config.with_endpoint(endpoint.model_copy(update={"state": "suspended"}))
            await self._apply(app, None if config.tunnels else suspended)
        await self._refresh_others(app)

    async def drain_endpoint(self, instance: str, within_s: float, *, hold: bool = False) -> None:
        """Mark the endpoint as draining or held and wait until it is idle everywhere. Remove it unless it is held."""
        if (app := await self._app_of(instance)) is None:
            return
        async with self._lock(app):
            config = await self._read(app)
            if (endpoint := _find_endpoint(config, instance)) is None:
                return
            await self._waiter.wait_for_available_peer(endpoint, _list_active_peers(config, endpoint))
            await self._store.set_endpoint_state(instance, "held" if hold else "draining", self._provider_id)
            await self._apply(app)
        if config.is_backend(endpoint.component):  # its connections, such as those for replication, never end
            await self._refresh_others(app)
        else:
            has_udp = _has_udp_port(config, endpoint)
            await asyncio.gather(
                self._waiter.wait_until_idle(endpoint, within_s, has_udp=has_udp),
                *([self._mesh.drain_endpoint(endpoint, within_s, has_udp=has_udp)] if self._mesh else []),
            )
        if hold:
            return
        async with self._lock(app):
            endpoint = _find_endpoint(await self._read(app), instance)
            if endpoint is None or endpoint.state != "draining":
                return  # admitted again, or drained by another call
            await self._store.delete_endpoint(instance, self._provider_id)
            await self._apply(app)
        await self._refresh_others(app)

    async def refresh(self, app: str = "", within_s: float = 10.0) -> None:
        """Apply the stored configuration of an app and of the domains, if it differs from the applied one."""
        if not app:
            await self._refresh_all()
            return
        rejection = None
        async with self._lock(app):
            config = await self._read(app)
            if not self._state.is_applied(app, config):
                rejection = await self._apply(app, config, within_s=within_s)
        rejection = await self._refresh_domains(within_s) or rejection
        if rejection:
            raise rejection

    @abstractmethod
    async def endpoint_loads(self, app: str = "", component: str = "") -> list[EndpointLoad]:
        """Return the endpoint loads of the data plane, sorted by instance."""

    @abstractmethod
    async def _read(self, app: str) -> AppTrafficConfig:
        """Read an app's configuration from the store."""

    @abstractmethod
    async def _read_all(self) -> dict[str, AppTrafficConfig]:
        """Read the configurations of all apps from the store, by app name."""

    @abstractmethod
    async def _deliver(
        self, app: str, config: AppTrafficConfig, before: AppTrafficConfig, within_s: float
    ) -> GatewayRefused | None:
        """Make the data plane use `config` in place of `before`. Return a rejection that affects only domains."""

    def _validate(self, config: AppTrafficConfig) -> None:  # noqa: B027 - optional
        """Raise if the configuration can't be delivered, before it is stored."""

    async def _refresh_domains(self, within_s: float, *, is_changed: bool = True) -> GatewayRefused | None:
        """Apply the stored domains, if this gateway serves any, and return a new rejection."""
        return None

    def _on_healthy(self, endpoint: Endpoint, service: Service) -> None:  # noqa: B027 - optional
        """Note that the wait for an admitted endpoint's health check has ended."""

    def _lock(self, app: str) -> asyncio.Lock:
        return self._locks.setdefault(app, asyncio.Lock())

    async def _refresh_others(self, app: str) -> None:
        if self._mesh:
            await self._mesh.refresh_others(app, self._provider_id)

    async def _follow_bridge(self, instance: Instance, config: AppTrafficConfig) -> AppTrafficConfig:
        """Move the services to the instance's bridge, which is new if the network was pruned and recreated."""
        is_current = all(service.bridge == instance.bridge for service in config.services)
        if not instance.bridge or is_current or config.is_ingress_only:
            return config
        services = tuple(service.model_copy(update={"bridge": instance.bridge}) for service in config.services)
        await self._store.set_services(instance.app, self._provider_id, services)
        await self._apply(instance.app)
        return config.model_copy(update={"services": services})

    async def _open_undeclared_ports(
        self, config: AppTrafficConfig, endpoint: Endpoint, ports: Sequence[PortBinding]
    ) -> None:
        """Add the ports to the endpoint one by one, skipping those that Envoy can't bind, such as the host's SSH."""
        for port in (port for port in ports[:_MAX_UNDECLARED_PORTS] if port not in endpoint.undeclared_ports):
            extended = endpoint.model_copy(update={"undeclared_ports": (*endpoint.undeclared_ports, port)})
            try:
                await self._apply(endpoint.app, config.with_endpoint(extended))
            except GatewayRefused as error:
                log.warning("undeclared port not served", instance=endpoint.instance, problem=error.message)
                await self._apply(endpoint.app, config.with_endpoint(endpoint))
            else:
                endpoint = extended
                await self._store.put_endpoint(endpoint)

    async def _refresh_all(self) -> None:
        """Apply the changes that others have stored. One app's rejection does not block the others."""
        version = await self._store.get_version()
        if version == self._version:
            await self._refresh_domains(APPLY_TIMEOUT_S, is_changed=False)
            return
        stored = await self._read_all()
        for app in sorted(stored.keys() | self._state.apps):
            if not self._state.is_applied(app, stored.get(app, EMPTY_TRAFFIC_CONFIG)):
                try:
                    await self.refresh(app)
                except GatewayRefused as error:
                    log.warning(
                        "stored gateway configuration rejected", app=app, problem=error.message, where=error.where
                    )
        await self._refresh_domains(APPLY_TIMEOUT_S)
        self._version = version

    async def _apply(
        self, app: str, config: AppTrafficConfig | None = None, within_s: float | None = None
    ) -> GatewayRefused | None:
        """Apply the app's stored configuration; the caller holds the app's lock.

        A rejection that affects only domains is returned instead of raised.
        """
        config = config or await self._read(app)
        before = self._state.pop_applied(app)
        try:
            rejection = await self._deliver(app, config, before, APPLY_TIMEOUT_S if within_s is None else within_s)
        except GatewayRefused as error:
            self._state.mark_applied(app, config, before)  # retrying would be rejected again
            self._rejected[app] = (config, error.message)
            raise
        self._rejected.pop(app, None)
        self._state.mark_applied(app, config, before)
        return rejection

    async def _restore(self, app: str, before: AppTrafficConfig) -> None:
        """Restore the app's previous services and endpoints. Otherwise every later change would be rejected too."""
        await self._store.set_services(app, self._provider_id, () if before.is_ingress_only else before.services)
        for endpoint in before.endpoints:
            await self._store.put_endpoint(endpoint)

    async def _wait_until_healthy(self, endpoint: Endpoint, service: Service) -> bool:
        """Wait until the endpoint passes Envoy's health check. Return False if it is suspended or drained first."""
        assert service.health
        within_s = APPLY_TIMEOUT_S + service.health.timeout_s
        try:
            is_healthy = await self._waiter.wait_until_healthy(endpoint, lambda: self._is_active(endpoint), within_s)
        except TimeoutError:
            raise GatewayUnavailable(
                f"{endpoint.instance} did not pass the gateway's health check for {service.name} within "
                f"{within_s:g} s.",
                where=endpoint.instance,
                hint="The health check response must complete. Use a path that doesn't stream, or `type: tcp`.",
            ) from None
        self._on_healthy(endpoint, service)
        return is_healthy

    async def _remove_held(self, held: Sequence[Endpoint]) -> None:
        """Remove held endpoints, on any provider, now that their replacement is active."""
        if not held:
            return
        app = held[0].app
        async with self._lock(app):
            for endpoint in (await self._read(app)).all_endpoints:
                if endpoint in held:
                    await self._store.delete_endpoint(original_name(endpoint.instance), endpoint.provider_id)
            await self._apply(app)
        await self._refresh_others(app)

    def _is_active(self, endpoint: Endpoint) -> bool:
        """Return False only if the applied configuration has the endpoint in another state."""
        known = self._state.get_applied(endpoint.app).endpoints
        return all(e.state == "active" for e in known if e.instance == endpoint.instance)

    async def _app_of(self, instance: str) -> str | None:
        if self._state.app_of(instance) is None:
            await self._refresh_all()
        return self._state.app_of(instance)


def _find_endpoint(config: AppTrafficConfig, instance: str) -> Endpoint | None:
    return next((endpoint for endpoint in config.endpoints if endpoint.instance == instance), None)


def _list_active_peers(config: AppTrafficConfig, endpoint: Endpoint) -> list[str]:
    """Return the other active instances of the endpoint's component."""
    active = (e for e in config.all_endpoints if e.component == endpoint.component and e.state == "active")
    return [e.instance for e in active if e.instance != endpoint.instance]


def _has_udp_port(config: AppTrafficConfig, endpoint: Endpoint) -> bool:
    declared = (service.protocol for service in config.services if service.component == endpoint.component)
    return "udp" in (*declared, *(port.protocol for port in endpoint.undeclared_ports))


def _build_endpoint(instance: Instance, known: Endpoint | None) -> Endpoint:
    """Build an instance's endpoint, preserving the weight and the undeclared ports of its existing one."""
    assert instance.address
    return Endpoint(
        app=instance.app,
        component=instance.component,
        instance=instance.name,
        provider_id=instance.provider_id,
        revision=instance.revision,
        address=instance.address,
        weight=known.weight if known else Endpoint.model_fields["weight"].default,
        declared_ports=tuple(sorted({binding.port for binding in instance.ports})),
        undeclared_ports=known.undeclared_ports if known else (),
    )
