"""The Envoy gateway: each change is stored, translated into xDS resources, and acknowledged by Envoy."""

import asyncio
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import structlog

from iarnet.errors import GatewayRefused, GatewayUnavailable
from iarnet.gateway.envoy.config.listeners import listener_addresses
from iarnet.gateway.envoy.config.resources import LISTENER_TYPE, XdsResources, build_xds_resources
from iarnet.gateway.envoy.config.virtual_hosts import AppXdsResources
from iarnet.gateway.envoy.domains import IngressDomainSync
from iarnet.gateway.envoy.endpoint_waits import EndpointWaiter
from iarnet.gateway.envoy.process.admin import EnvoyAdminClient, HealthCheckTarget
from iarnet.gateway.envoy.stats.circuit_breakers import breaker_stats_regex, parse_circuit_breakers
from iarnet.gateway.envoy.stats.health_events import HealthEventReader
from iarnet.gateway.envoy.stats.sampler import TrafficSampler
from iarnet.gateway.envoy.traffic_config_state import EMPTY_TRAFFIC_CONFIG, AppTrafficConfig, TrafficConfigState
from iarnet.gateway.envoy.xds.server import AdsServer
from iarnet.models.instance import Instance, PortBinding
from iarnet.models.traffic import CircuitBreakerStatus, Endpoint, EndpointLoad, Service, ServiceTraffic
from iarnet.store.base import TrafficRepository

_APPLY_TIMEOUT_S = 10.0
_MAX_UNDECLARED_PORTS = 32

log = structlog.get_logger()


class EnvoyGateway:
    """A `Gateway` that controls the Envoy of one provider.

    `publish_address` is the host address on which host ports are opened. `health_log` and `access_log` are the files
    to which Envoy writes health check events and requests.
    """

    def __init__(
        self,
        store: TrafficRepository,
        provider_id: str,
        ads: AdsServer,
        admin: EnvoyAdminClient,
        domains: IngressDomainSync,
        *,
        health_log: Path | None,
        access_log: Path | None = None,
        publish_address: str = "0.0.0.0",
    ) -> None:
        self._store = store
        self._provider_id = provider_id
        self._ads = ads
        self._admin = admin
        self._domains = domains
        self._health_log = health_log
        self._health_events = HealthEventReader(health_log, admin)
        self._waiter = EndpointWaiter(admin)
        self._access_log = access_log
        self._sampler = TrafficSampler(admin, partial(store.list_services, provider_id=provider_id))
        self._publish_address = publish_address
        self._state = TrafficConfigState(store, provider_id, domains)
        self._locks: dict[str, asyncio.Lock] = {}
        self._version = 0

    async def start(self, socket: Path) -> None:
        """Load the stored configuration, then start the xDS server on `socket`.

        The order matters: a running Envoy drops every resource that the server does not know.
        """
        self._version = await self._store.get_version()
        for app, config in (await self._state.read_all()).items():
            self._state.mark_applied(app, config)
            self._domains.preload_app(app, self._app_resources(config), has_domains=config.has_domains)
            await asyncio.sleep(0)  # yield to the event loop: a thousand apps take half a second
        await self._domains.start()
        await self._ads.start(socket)

    async def aclose(self) -> None:
        """Stop the xDS server and the admin client. Envoy keeps serving traffic."""
        await self._ads.stop()
        await self._admin.aclose()

    async def serve(self, app: str, provider_id: str, services: Sequence[Service]) -> None:
        """Store and apply the app's services. If Envoy rejects them, restore the previous ones in the store."""
        if provider_id != self._provider_id:
            return
        async with self._lock(app):
            before = await self._state.read(app)
            self._xds_resources(before._replace(services=tuple(services)))
            await self._store.set_services(app, provider_id, services)
            try:
                await self._apply(app)
            except GatewayRefused:
                await self._restore(app, before)
                raise

    async def admit_endpoint(self, instance: Instance) -> None:
        """Add the instance's endpoint, wait for Envoy's health check, and remove the held endpoints it replaces."""
        if instance.provider_id != self._provider_id or not instance.address:
            return
        async with self._lock(instance.app):
            config = await self._follow_bridge(instance, await self._state.read(instance.app))
            services = [service for service in config.services if service.component == instance.component]
            if not services:
                return
            before = {e.instance: e for e in config.endpoints if e.component == instance.component}
            endpoint = _build_endpoint(instance, before.pop(instance.name, None))
            await self._store.put_endpoint(endpoint)
            # Reuse the record: with many components, reading it is most of the cost.
            await self._apply(instance.app, config.with_endpoint(endpoint))
            await self._open_undeclared_ports(config, endpoint, instance.undeclared_ports)
        if all([await self._wait_until_healthy(endpoint, service) for service in services if service.health]):
            await self._remove_held([e for e in before.values() if e.state == "held"])

    async def suspend_endpoint(self, instance: str) -> None:
        """Mark an active endpoint as suspended. Draining and held endpoints already receive no new requests."""
        if (app := await self._app_of(instance)) is None:
            return
        async with self._lock(app):
            config = await self._state.read(app)
            endpoint = next((e for e in config.endpoints if e.instance == instance), None)
            if endpoint and endpoint.state == "active":
                await self._store.set_endpoint_state(instance, "suspended")
                await self._apply(app, config.with_endpoint(endpoint.model_copy(update={"state": "suspended"})))

    async def drain_endpoint(self, instance: str, within_s: float, *, hold: bool = False) -> None:
        """Mark the endpoint as draining or held and wait until it is idle. Remove it unless it is held."""
        if (app := await self._app_of(instance)) is None:
            return
        async with self._lock(app):
            endpoint = await self._state.read_endpoint(app, instance)
            if endpoint is None:
                return
            await self._waiter.wait_for_available_peer(endpoint, await self._active_peers(endpoint))
            await self._store.set_endpoint_state(instance, "held" if hold else "draining")
            await self._reroute_before_drain(endpoint)
            await self._apply(app)
        await self._waiter.wait_until_idle(endpoint, within_s)
        if hold:
            return
        async with self._lock(app):
            endpoint = await self._state.read_endpoint(app, instance)
            if endpoint is None or endpoint.state != "draining":
                return  # admitted again, or drained by another call
            await self._store.delete_endpoint(instance)
            await self._apply(app)

    async def endpoint_loads(self) -> list[EndpointLoad]:
        """Return the endpoint loads from Envoy's admin API, sorted by instance."""
        return [load for _, load in sorted((await self._admin.endpoint_loads()).items())]

    async def circuit_breakers(self, app: str = "") -> list[CircuitBreakerStatus]:
        """Return the circuit breaker states from Envoy's stats. Envoy is not queried if no service has limits."""
        configs = [self._state.get_applied(app)] if app else self._state.applied.values()
        limited = [service for config in configs for service in config.services if service.limits]
        return parse_circuit_breakers(await self._admin.stats(breaker_stats_regex(app)), limited) if limited else []

    async def traffic_stats(self, app: str = "") -> list[ServiceTraffic]:
        """Return traffic totals and last-minute rates from Envoy's stats."""
        return await self._sampler.traffic_stats(app)

    async def run_traffic_sampler(self) -> None:
        """Sample Envoy's stats until cancelled, so that recent rates can be computed."""
        await self._sampler.run()

    async def health_check_results(self) -> dict[str, bool]:
        """Return the result of Envoy's HTTP or TCP health check for each active endpoint."""
        failing = await self._health_events.failing_targets()
        return {
            endpoint.instance: HealthCheckTarget(service.name, endpoint.address) not in failing
            for services, endpoints, *_ in self._state.applied.values()
            for service in services
            # Envoy fails a gRPC check on the first NOT_SERVING response. That stops traffic to the instance, but does
            # not justify a restart yet.
            if service.health and service.health.type != "grpc"
            for endpoint in endpoints
            if endpoint.component == service.component and endpoint.state == "active"
        }

    async def refresh(self, app: str = "", within_s: float = 10.0) -> None:
        """Apply the stored configuration of an app and of the domains, if it differs from the applied one."""
        if not app:
            await self._refresh_all()
            return
        rejection = None
        async with self._lock(app):
            config = await self._state.read(app)
            if config != self._state.get_applied(app):
                rejection = await self._apply(app, config, within_s=within_s)
        rejection = await self._domains.refresh(within_s) or rejection
        if rejection:
            raise rejection

    async def service_bind_errors(self, app: str = "") -> dict[str, str]:
        """Return an error for each service whose listener Envoy rejected."""
        configs = {app: self._state.get_applied(app)} if app else self._state.applied
        return {
            bind.service.name: f"cannot open port {bind.port}: {reason}"
            for name, config in configs.items()
            if (rejected := self._ads.rejected_resources(name))
            for bind in listener_addresses(config.services, self._publish_address)
            if (reason := rejected.get((LISTENER_TYPE, bind.name)))
        }

    async def ingress_bind_errors(self) -> dict[int, str]:
        """Return an error for each ingress listener that Envoy rejected."""
        return self._domains.ingress_bind_errors()

    async def domain_errors(self) -> dict[str, str]:
        """Return an error for each domain that Envoy rejected or whose certificate is unusable or pending."""
        return self._domains.domain_errors()

    def _lock(self, app: str) -> asyncio.Lock:
        return self._locks.setdefault(app, asyncio.Lock())

    async def _follow_bridge(self, instance: Instance, config: AppTrafficConfig) -> AppTrafficConfig:
        """Move the services to the instance's bridge, which is new if the network was pruned and recreated."""
        if not instance.bridge or all(service.bridge == instance.bridge for service in config.services):
            return config
        services = tuple(service.model_copy(update={"bridge": instance.bridge}) for service in config.services)
        await self._store.set_services(instance.app, self._provider_id, services)
        await self._apply(instance.app)
        return config._replace(services=services)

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
        """Apply the changes that other processes have stored. One app's rejection does not block the others."""
        version = await self._store.get_version()
        if version == self._version:
            await self._domains.exclude_rejected_domains(_APPLY_TIMEOUT_S)
            return
        stored = await self._state.read_all()
        for app in sorted(stored.keys() | self._state.applied.keys()):
            if stored.get(app, EMPTY_TRAFFIC_CONFIG) != self._state.get_applied(app):
                try:
                    await self.refresh(app)
                except GatewayRefused as error:
                    log.warning(
                        "stored gateway configuration rejected", app=app, problem=error.message, where=error.where
                    )
        await self._domains.refresh(_APPLY_TIMEOUT_S)
        self._version = version

    async def _reroute_before_drain(self, endpoint: Endpoint) -> None:
        """Update the routes whose only backend is this endpoint before it drains, so that no request fails."""
        config = await self._state.read(endpoint.app)
        before = tuple(endpoint if e.instance == endpoint.instance else e for e in config.endpoints)
        if config.resolve_routes() != config._replace(endpoints=before).resolve_routes():
            app_resources = self._app_resources(config._replace(endpoints=before), routing_endpoints=config.endpoints)
            await self._domains.apply_app(
                endpoint.app, app_resources, has_domains=config.has_domains, within_s=_APPLY_TIMEOUT_S
            )

    async def _apply(
        self, app: str, config: AppTrafficConfig | None = None, within_s: float | None = None
    ) -> GatewayRefused | None:
        """Apply the app's stored configuration; the caller holds the app's lock.

        A rejection that affects only domains is returned instead of raised.
        """
        config = config or await self._state.read(app)
        before = self._state.pop_applied(app)
        within_s = _APPLY_TIMEOUT_S if within_s is None else within_s
        try:
            domain_rejection = await self._domains.apply_app(
                app, self._app_resources(config), has_domains=config.has_domains, within_s=within_s
            )
        except GatewayRefused:
            self._state.mark_applied(app, config, before)  # retrying would be rejected again
            raise
        self._state.mark_applied(app, config, before)
        return domain_rejection

    async def _restore(self, app: str, before: AppTrafficConfig) -> None:
        """Restore the app's previous services and endpoints. Otherwise every later change would be rejected too."""
        await self._store.set_services(app, self._provider_id, before.services)
        for endpoint in before.endpoints:
            await self._store.put_endpoint(endpoint)

    async def _wait_until_healthy(self, endpoint: Endpoint, service: Service) -> bool:
        """Wait until the endpoint passes Envoy's health check. Return False if it is suspended or drained first."""
        assert service.health
        within_s = _APPLY_TIMEOUT_S + service.health.timeout_s
        try:
            is_healthy = await self._waiter.wait_until_healthy(endpoint, lambda: self._is_active(endpoint), within_s)
        except TimeoutError:
            raise GatewayUnavailable(
                f"{endpoint.instance} did not pass the gateway's health check for {service.name} within "
                f"{within_s:g} s.",
                where=endpoint.instance,
                hint="The health check response must complete. Use a path that doesn't stream, or `type: tcp`.",
            ) from None
        self._health_events.mark_healthy(HealthCheckTarget(service.name, endpoint.address))
        return is_healthy

    async def _remove_held(self, held: Sequence[Endpoint]) -> None:
        """Remove held endpoints now that their replacement is active."""
        if not held:
            return
        async with self._lock(held[0].app):
            for endpoint in await self._state.read_endpoints(held[0].app):
                if endpoint in held:
                    await self._store.delete_endpoint(endpoint.instance)
            await self._apply(held[0].app)

    def _is_active(self, endpoint: Endpoint) -> bool:
        """Return False only if the applied configuration has the endpoint in another state."""
        known = self._state.get_applied(endpoint.app).endpoints
        return all(e.state == "active" for e in known if e.instance == endpoint.instance)

    def _app_resources(
        self, config: AppTrafficConfig, routing_endpoints: Sequence[Endpoint] | None = None
    ) -> AppXdsResources:
        return AppXdsResources(config.services, self._xds_resources(config, routing_endpoints))

    def _xds_resources(
        self, config: AppTrafficConfig, routing_endpoints: Sequence[Endpoint] | None = None
    ) -> XdsResources:
        return build_xds_resources(
            config.services,
            config.endpoints,
            config.routes,
            publish_address=self._publish_address,
            routing_endpoints=routing_endpoints,
            has_domains=config.has_domains,
            health_log=self._health_log,
            access_log=self._access_log,
        )

    async def _app_of(self, instance: str) -> str | None:
        if self._state.app_of(instance) is None:
            await self._refresh_all()
        return self._state.app_of(instance)

    async def _active_peers(self, endpoint: Endpoint) -> list[str]:
        """Return the other active instances of the endpoint's component."""
        peers = await self._state.read_endpoints(endpoint.app, endpoint.component)
        active = (e.instance for e in peers if e.state == "active")
        return [instance for instance in active if instance != endpoint.instance]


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
        undeclared_ports=known.undeclared_ports if known else (),
    )
