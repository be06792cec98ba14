"""The Envoy gateway: each change is stored, translated into xDS resources, and acknowledged by Envoy."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

import structlog

from iarnet.errors import GatewayRefused
from iarnet.models.traffic import CircuitBreakerStatus, Endpoint, EndpointLoad, Service, ServiceTraffic
from iarnet.models.tunnels import TunnelGateway
from iarnet.store.interfaces.traffic import TrafficRepository
from iarnet.traffic.gateway.base import no_tunnels_error
from iarnet.traffic.gateway.envoy.config.listeners import ListenerAddress, link_addresses, listener_addresses
from iarnet.traffic.gateway.envoy.config.request_tracing import TRACING, RequestTracing, build_collector_cluster
from iarnet.traffic.gateway.envoy.config.resources import (
    CLUSTER_TYPE,
    LISTENER_TYPE,
    ROUTES_TYPE,
    XdsResources,
    build_xds_resources,
)
from iarnet.traffic.gateway.envoy.config.virtual_hosts import AppXdsResources
from iarnet.traffic.gateway.envoy.domains import IngressDomainSync
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient, HealthCheckTarget
from iarnet.traffic.gateway.envoy.stats.circuit_breakers import breaker_stats_regex, parse_circuit_breakers
from iarnet.traffic.gateway.envoy.stats.health_events import HealthEventReader
from iarnet.traffic.gateway.envoy.stats.sampler import TrafficSampler
from iarnet.traffic.gateway.envoy.xds.server import AdsServer
from iarnet.traffic.gateway.mesh import GatewayMesh
from iarnet.traffic.gateway.stored_gateway import StoredGateway
from iarnet.traffic.gateway.traffic_config_state import AppTrafficConfig
from iarnet.traffic.gateway.tunnels.sync import TunnelSync

log = structlog.get_logger()


class EnvoyGateway(StoredGateway):
    """A `Gateway` that controls the Envoy of one provider.

    `publish_address` is the host address on which host ports are opened. `health_log` and `access_log` are the files
    to which Envoy writes health check events and requests. Without `tunnels`, it reaches no other provider.
    `trusted_proxies` are the CIDR blocks whose forwarding headers are accepted at host ports. With `tracing`, it
    exports a span for each sampled HTTP request.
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
        trusted_proxies: tuple[str, ...] = (),
        tracing: RequestTracing | None = None,
        tunnels: TunnelSync | None = None,
        mesh: GatewayMesh | None = None,
    ) -> None:
        super().__init__(store, provider_id, mesh)
        self._tunnels = tunnels
        self._ads = ads
        self._admin = admin
        self._domains = domains
        self._health_log = health_log
        self._health_events = HealthEventReader(health_log, admin)
        self._access_log = access_log
        self._tracing = tracing
        self._sampler = TrafficSampler(admin, self._list_services)
        self._publish_address = publish_address
        self._trusted_proxies = trusted_proxies
        self._delivered: dict[str, AppTrafficConfig] = {}  # unlike the applied ones, kept during an update

    async def start(self, socket: Path) -> None:
        """Load the stored configuration, then start the xDS server on `socket`.

        The order matters: a running Envoy drops every resource that the server does not know.
        """
        self._version = await self._store.get_version()
        for app, config in (await self._read_all()).items():
            self._state.mark_applied(app, config)
            self._delivered[app] = config
            if self._tunnels:
                self._tunnels.preload_app(app, config.tunnels)
            try:
                self._domains.preload_app(app, self._app_resources(config), has_domains=config.has_domains)
            except GatewayRefused as error:
                log.warning("stored gateway configuration rejected", app=app, problem=error.message)
            await asyncio.sleep(0)  # yield to the event loop: a thousand apps take half a second
        if self._tunnels:
            await self._tunnels.start()
        if self._tracing:
            collector = build_collector_cluster(self._tracing)
            self._ads.put(TRACING, {CLUSTER_TYPE: {collector.name: collector}}, skip_rejected=True)
        await self._domains.start()
        await self._ads.start(socket)

    async def aclose(self) -> None:
        """Stop the xDS server and the admin client. Envoy keeps serving traffic."""
        await self._ads.stop()
        await self._admin.aclose()

    async def describe_tunnel(self, app: str = "") -> TunnelGateway:
        """Open the tunnel listener, and return how other gateways reach and recognize this one."""
        if self._tunnels is None:
            raise no_tunnels_error(self._provider_id)
        return await self._tunnels.describe()

    async def rebuild_app(self, app: str) -> None:
        """Apply an app's configuration again, even if it is unchanged in the store."""
        async with self._lock(app):
            await self._apply(app)

    async def endpoint_loads(self, app: str = "", component: str = "") -> list[EndpointLoad]:
        """Return the endpoint loads from Envoy's admin API, sorted by instance.

        An endpoint on another provider is unhealthy while a tunnel that it needs does not work.
        """
        loads = await self._admin.endpoint_loads(app, component)
        configs = {name: config for name, config in self._delivered.items() if app in ("", name)}
        for name, config in configs.items():
            if self._tunnels and (imported := [e for e in config.imported if e.instance in loads]):
                reachable = await self._tunnels.list_reachable(name)
                for instance in (e.instance for e in imported if not config.can_reach(e, reachable)):
                    loads[instance] = loads[instance].model_copy(update={"healthy": False})
        return [load for _, load in sorted(loads.items())]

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
            for config in self._state.applied.values()
            for service in config.services
            # Envoy fails a gRPC check on the first NOT_SERVING response. That stops traffic to the instance, but does
            # not justify a restart yet.
            if service.health and service.health.type != "grpc"
            for endpoint in config.endpoints
            if endpoint.serves(service) and endpoint.state == "active"
        }

    async def service_bind_errors(self, app: str = "") -> dict[str, str]:
        """Return an error for each service and each link whose listener Envoy rejected."""
        configs = {app: self._state.get_applied(app)} if app else self._state.applied
        return {
            key: f"cannot open port {bind.port}: {reason}"
            for name, config in configs.items()
            if (rejected := self._ads.rejected_resources(name))
            for key, bind in self._list_listeners(name, config)
            if (reason := rejected.get((LISTENER_TYPE, bind.name)))
        }

    async def ingress_bind_errors(self) -> dict[int, str]:
        """Return an error for each ingress listener that Envoy rejected."""
        return self._domains.ingress_bind_errors()

    async def domain_errors(self) -> dict[str, str]:
        """Return an error for each domain that Envoy rejected or whose certificate is unusable or pending."""
        return self._domains.domain_errors()

    async def _read(self, app: str) -> AppTrafficConfig:
        traffic, has_domains = await asyncio.gather(
            self._store.get_app_traffic(app, self._provider_id), self._domains.has_domains(app)
        )
        return AppTrafficConfig(**dict(traffic), has_domains=has_domains)

    async def _read_all(self) -> dict[str, AppTrafficConfig]:
        stored = await self._store.list_app_traffic(self._provider_id)
        with_domains = await self._domains.apps_with_domains()
        return {
            app: AppTrafficConfig(**dict(stored.get(app, ())), has_domains=app in with_domains)
            for app in stored.keys() | with_domains
        }

    async def _deliver(
        self, app: str, config: AppTrafficConfig, before: AppTrafficConfig, within_s: float
    ) -> GatewayRefused | None:
        resources = self._app_resources(config)
        if self._tunnels and config.tunnels:
            await self._tunnels.apply_app(app, config.tunnels, within_s)
        # Routes whose only backend is about to drain are updated first, so that no request fails.
        if config.routes and (staged := config.before_drain(before)).resolve_routes() != config.resolve_routes():
            rerouted = self._app_resources(staged, routing_endpoints=config.all_endpoints)
            await self._domains.apply_app(app, rerouted, has_domains=config.has_domains, within_s=within_s)
        rejection = await self._domains.apply_app(app, resources, has_domains=config.has_domains, within_s=within_s)
        if self._tunnels and not config.tunnels:  # last, because the app's old resources refer to the tunnel key
            await self._tunnels.apply_app(app, None, within_s)
        self._delivered[app] = config
        if not config.services:
            del self._delivered[app]
        return rejection

    def _validate(self, config: AppTrafficConfig) -> None:
        self._xds_resources(config)

    async def _refresh_domains(self, within_s: float, *, is_changed: bool = True) -> GatewayRefused | None:
        if is_changed:
            return await self._domains.refresh(within_s)
        await self._domains.follow_borrowed(within_s)
        await self._domains.exclude_rejected_domains(within_s)
        return None

    def _on_healthy(self, endpoint: Endpoint, service: Service) -> None:
        self._health_events.mark_healthy(HealthCheckTarget(service.name, endpoint.address))

    def _list_listeners(self, app: str, config: AppTrafficConfig) -> list[tuple[str, ListenerAddress]]:
        """Return an app's listeners, each with the name of its service or link."""
        own = [(bind.service.name, bind) for bind in listener_addresses(config.services, self._publish_address)]
        return own + [(x.get_name(app), bind) for x in config.links for bind in link_addresses(config.services, x)]

    async def _list_services(self) -> list[Service]:
        return [service for config in self._delivered.values() for service in config.services]

    def _app_resources(
        self, config: AppTrafficConfig, routing_endpoints: Sequence[Endpoint] | None = None
    ) -> AppXdsResources:
        try:
            resources = self._xds_resources(config, routing_endpoints)
        except (ValueError, OverflowError) as error:
            raise GatewayRefused(
                f"The traffic configuration is invalid: {error}",
                where=self._provider_id,
                hint="Check the application's ports, health checks and routes.",
            ) from error
        if not config.is_ingress_only:
            return AppXdsResources(config.services, resources)
        # The service addresses are on another machine. Domains copy the routes, but no listener refers to them.
        unbound = {bind.name for bind in listener_addresses(config.services, self._publish_address)}
        listeners = {name: each for name, each in resources[LISTENER_TYPE].items() if name not in unbound}
        unlisted = {**resources, LISTENER_TYPE: listeners, ROUTES_TYPE: {}}
        return AppXdsResources(config.services, unlisted, unbound_routes=resources[ROUTES_TYPE])

    def _xds_resources(
        self, config: AppTrafficConfig, routing_endpoints: Sequence[Endpoint] | None = None
    ) -> XdsResources:
        return build_xds_resources(
            config.services,
            config.all_endpoints,
            config.routes,
            publish_address=self._publish_address,
            trusted_proxies=self._trusted_proxies,
            routing_endpoints=routing_endpoints,
            has_domains=config.has_domains,
            health_log=self._health_log,
            access_log=self._access_log,
            tracing=self._tracing,
            links=config.links,
            tunnels=self._tunnels.exclude_revoked(config.tunnels) if self._tunnels else None,
        )
