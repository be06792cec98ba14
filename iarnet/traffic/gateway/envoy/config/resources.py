"""Translation of an app's services, endpoints and routes into Envoy xDS resources. No I/O."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from itertools import chain
from pathlib import Path
from typing import Any

from google.protobuf.message import Message

from iarnet.models.firewall import AppLink
from iarnet.models.traffic import HTTP_PROTOCOLS, Endpoint, Route, Service
from iarnet.models.tunnels import AppTunnels
from iarnet.planning.route_resolution import ResolvedRoute, RouteResolver
from iarnet.traffic.gateway.envoy.config.clusters import (
    RemoteAddress,
    build_cluster,
    build_internal_address,
    build_load_assignment,
    build_socket_address,
    cluster_name,
    http1_cluster_name,
)
from iarnet.traffic.gateway.envoy.config.inbound_tunnels import build_inbound_cluster
from iarnet.traffic.gateway.envoy.config.listeners import (
    ListenerAddress,
    build_listener,
    link_addresses,
    listener_addresses,
)
from iarnet.traffic.gateway.envoy.config.outbound_tunnels import (
    Tunnel,
    build_check_listener,
    build_connect_pool,
    build_gateway_cluster,
    build_outbound_listener,
    locate_remote_endpoint,
)
from iarnet.traffic.gateway.envoy.config.request_tracing import RequestTracing
from iarnet.traffic.gateway.envoy.config.role_clusters import (
    RoleHost,
    build_role_aggregate,
    build_role_assignment,
    build_role_cluster,
    name_role_cluster,
)
from iarnet.traffic.gateway.envoy.config.routes import build_route_configuration
from iarnet.traffic.gateway.envoy.config.session_affinity import add_session_affinity
from iarnet.traffic.gateway.envoy.config.source_restrictions import restrict_route_configuration
from iarnet.traffic.gateway.envoy.config.tunnel_protocol import endpoint_key

XdsResources = dict[str, dict[str, Message]]
"""xDS resources by type URL and name. Every name starts with the app name, so several apps can be served together.

Never mutate a resource: every change rebuilds all of an app's resources, and unchanged ones come from a shared cache.
"""

CLUSTER_TYPE = "type.googleapis.com/envoy.config.cluster.v3.Cluster"
ENDPOINTS_TYPE = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment"
LISTENER_TYPE = "type.googleapis.com/envoy.config.listener.v3.Listener"
ROUTES_TYPE = "type.googleapis.com/envoy.config.route.v3.RouteConfiguration"
SECRET_TYPE = "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret"


def build_xds_resources(
    services: Sequence[Service],
    endpoints: Sequence[Endpoint],
    routes: Sequence[Route],
    *,
    publish_address: str,
    trusted_proxies: tuple[str, ...] = (),
    routing_endpoints: Sequence[Endpoint] | None = None,
    has_domains: bool = False,
    health_log: Path | None = None,
    access_log: Path | None = None,
    tracing: RequestTracing | None = None,
    tunnels: AppTunnels | None = None,
    binds: Sequence[ListenerAddress] | None = None,
    upstreams: Mapping[str, str] | None = None,
    links: Sequence[AppLink] = (),
) -> XdsResources:
    """Build the xDS resources of one app on one provider. The result does not depend on the order of the inputs.

    Routes and route backends that have no endpoint are omitted. An endpoint whose provider is not the services' is
    remote; it is omitted unless both providers take part in `tunnels`.

    Args:
        services: The app's services.
        endpoints: The app's endpoints.
        routes: The app's user-defined routes.
        publish_address: Host address on which host ports are opened.
        trusted_proxies: The CIDR blocks whose forwarding headers are accepted at host ports.
        routing_endpoints: Endpoints used instead of `endpoints` to decide which route backends are available.
        has_domains: Whether the app has domains, which need HTTP/1.1 variants of its clusters.
        health_log: File for health check events.
        access_log: File for failed and sampled requests.
        tracing: Where to send the spans of HTTP requests.
        tunnels: The app's participants. The gateway's `TunnelSync` must have them first, because it supplies the key.
        binds: The listeners to open instead of those at the services' addresses and host ports.
        upstreams: The IP addresses to dial instead of the addresses of local endpoints, by instance name.
        links: Further listeners, in the networks of other apps.

    Raises:
        ValueError: Two services share an address and port.
    """
    services = sorted(services, key=lambda s: s.name)
    provider_id = services[0].provider_id if services else ""
    tunnels = tunnels if tunnels and tunnels.find(provider_id) and len(tunnels.participants) > 1 else None
    reachable = {p.provider_id for p in tunnels.participants} if tunnels else {provider_id}
    endpoints = [e for e in endpoints if e.provider_id in reachable]
    routable = (
        endpoints if routing_endpoints is None else [e for e in routing_endpoints if e.provider_id in reachable]
    )
    resolver = RouteResolver(services, routable)
    routes_by_service: dict[str, list[ResolvedRoute[Service]]] = defaultdict(list)
    for resolved in map(resolver.resolve, routes):
        if resolved.service:
            routes_by_service[resolved.service.name].append(resolved)
    services += _undeclared_services(services, endpoints)
    endpoints_by_component: dict[str, list[Endpoint]] = defaultdict(list)
    for endpoint in endpoints:
        endpoints_by_component[endpoint.component].append(endpoint)
    built: XdsResources = {CLUSTER_TYPE: {}, ENDPOINTS_TYPE: {}, LISTENER_TYPE: {}, ROUTES_TYPE: {}}
    for service, revision in [*((s, None) for s in services), *_routed_revisions(chain(*routes_by_service.values()))]:
        name = cluster_name(service, revision)
        serving = [e for e in endpoints_by_component[service.component] if e.serves(service)]
        # While a component gains or loses its backends, its own instance serves for as long as it is active.
        if service.backends and not any(e.state == "active" and e.revision for e in serving):
            owner = next(s for s in services if s.backends and s.component == service.component)
            _add_role_resources(built, service, owner, endpoints, tunnels, upstreams or {})
            continue
        built[CLUSTER_TYPE][name] = build_cluster(
            name,
            protocol=service.protocol,
            check=service.health,
            health_log=health_log,
            has_tunnels=tunnels is not None,
            fails_fast=bool(tunnels and tunnels.fails_fast),
            **_resilience_options(service),
        )
        instances = _endpoints_of_revision(revision, serving)
        remote = _add_tunnel_resources(built, service, instances, tunnels, upstreams or {}) if tunnels else ()
        if upstreams:
            instances = tuple(
                e.model_copy(update={"address": upstreams.get(e.instance, e.address)}) for e in instances
            )
        built[ENDPOINTS_TYPE][name] = build_load_assignment(name, service.port, instances, service.ejection, remote)
        if has_domains and service.protocol in HTTP_PROTOCOLS and not _supports_http2(service):
            # Browsers use HTTP/2 over TLS, but most applications don't support it.
            http1_name = http1_cluster_name(name)
            built[CLUSTER_TYPE][http1_name] = build_cluster(
                http1_name,
                protocol=service.protocol,
                http2=False,
                check=service.health,
                has_tunnels=tunnels is not None,
                fails_fast=bool(tunnels and tunnels.fails_fast),
                **_resilience_options(service),
            )
            built[ENDPOINTS_TYPE][http1_name] = build_load_assignment(
                http1_name, service.port, instances, service.ejection, remote
            )
    own_binds = listener_addresses(services, publish_address, trusted_proxies) if binds is None else binds
    for bind in (*own_binds, *(each for link in links for each in link_addresses(services, link))):
        listener_routes = tuple(routes_by_service[bind.service.name])
        # A user-defined route declares the port to be HTTP, so other traffic must not bypass the route.
        built[LISTENER_TYPE][bind.name] = build_listener(
            bind, only_http=bind.http and bool(listener_routes), log=access_log, tracing=tracing
        )
        if bind.http:
            configuration = build_route_configuration(bind.name, bind.service, listener_routes)
            configuration = add_session_affinity(configuration, services)
            built[ROUTES_TYPE][bind.name] = (
                restrict_route_configuration(configuration, bind.service, services)
                if bind.published
                else configuration
            )
    return built


def _add_tunnel_resources(
    built: XdsResources,
    service: Service,
    endpoints: Sequence[Endpoint],
    tunnels: AppTunnels,
    upstreams: Mapping[str, str],
) -> tuple[RemoteAddress, ...]:
    """Add what carries a service's traffic to and from other gateways, and locate its remote endpoints."""
    addresses = []
    for endpoint in sorted(endpoints, key=lambda e: e.instance):
        if endpoint.provider_id == service.provider_id:
            inbound = build_inbound_cluster(service, endpoint, upstreams.get(endpoint.instance, endpoint.address))
            built[CLUSTER_TYPE][inbound.name] = inbound
            continue
        tunnel = _add_tunnel(built, service, endpoint, tunnels)
        if service.protocol in HTTP_PROTOCOLS:
            name = tunnel.connect_pool
            built[CLUSTER_TYPE][name], built[LISTENER_TYPE][name] = build_connect_pool(tunnel)
        addresses.append(address := locate_remote_endpoint(service, endpoint, tunnel.own_key_hash))
        key = endpoint_key(service, endpoint)
        built[LISTENER_TYPE][address.listener] = build_outbound_listener(address, key, service.protocol, tunnel)
    return tuple(addresses)


def _add_tunnel(built: XdsResources, service: Service, endpoint: Endpoint, tunnels: AppTunnels) -> Tunnel:
    """Add the cluster of a remote endpoint's gateway, and return the tunnel to it."""
    gateways = {participant.provider_id: participant.gateway for participant in tunnels.participants}
    own, remote = gateways[service.provider_id], gateways[endpoint.provider_id]
    tunnel = Tunnel(service.app, tunnels.id, own.key_hash, remote, service.transport, tunnels.fails_fast)
    built[CLUSTER_TYPE][tunnel.cluster] = build_gateway_cluster(tunnel)
    return tunnel


def _add_role_resources(
    built: XdsResources,
    service: Service,
    owner: Service,
    endpoints: Sequence[Endpoint],
    tunnels: AppTunnels | None,
    upstreams: Mapping[str, str],
) -> None:
    """Add the clusters of a service with backends. The ports of one component share those that have the same check.

    A suspended instance is checked like any other, because no controller may be left to admit it again.
    """
    assert service.backends
    backends = service.backends
    ports = [service.model_copy(update={"port": n, "health": None}) for n in (backends.port, backends.check_port)]
    # A reused address belongs to the active endpoint.
    ordered = sorted(endpoints, key=lambda e: (e.state == "active", e.instance))
    members = {(e.provider_id, e.address): e for e in ordered if e.component in backends.components}
    hosts = [_add_role_host(built, ports, e, tunnels, upstreams) for _, e in sorted(members.items())]
    paths = {name_role_cluster(owner, backends, path): path for path in backends.paths}
    for name, path in paths.items():
        built[CLUSTER_TYPE][name] = build_role_cluster(name, path)
        built[ENDPOINTS_TYPE][name] = build_role_assignment(name, hosts)
    built[CLUSTER_TYPE] |= {each.name: each for each in build_role_aggregate(cluster_name(service), tuple(paths))}


def _add_role_host(
    built: XdsResources,
    ports: Sequence[Service],
    endpoint: Endpoint,
    tunnels: AppTunnels | None,
    upstreams: Mapping[str, str],
) -> RoleHost:
    """Add what carries traffic to and from the two `ports` of an instance: its data port and its check port."""
    (data, check), is_draining = ports, endpoint.state in ("draining", "held")
    if tunnels is None or endpoint.provider_id == data.provider_id:
        address = upstreams.get(endpoint.instance, endpoint.address)
        inbound = (build_inbound_cluster(port, endpoint, address) for port in ports if tunnels)
        built[CLUSTER_TYPE] |= {cluster.name: cluster for cluster in inbound}
        return RoleHost(
            build_socket_address(address, data.port), build_socket_address(address, check.port), is_draining
        )
    tunnel, key = _add_tunnel(built, data, endpoint, tunnels), endpoint_key(data, endpoint)
    # The instance's name has its provider's ID, which another controller may change. The host must stay the same.
    outbound = build_outbound_listener(RemoteAddress("", f"{tunnel.cluster}/backend/{key}"), key, "tcp", tunnel)
    checks = build_check_listener(endpoint_key(check, endpoint), tunnel)
    built[LISTENER_TYPE] |= {outbound.name: outbound, checks.name: checks}
    loopback = checks.address.socket_address
    return RoleHost(
        build_internal_address(outbound.name),
        build_socket_address(loopback.address, loopback.port_value),
        is_draining,
    )


def _undeclared_services(declared: Sequence[Service], endpoints: Sequence[Endpoint]) -> list[Service]:
    """Return a plain TCP or UDP service at its component's address for each undeclared port of an endpoint."""
    by_component = {service.component: service for service in declared}
    location = {"app", "component", "provider_id", "address", "address_index", "subnet", "bridge"}
    derived = (
        Service(**by_component[e.component].model_dump(include=location), port=port.port, protocol=port.protocol)
        for e in endpoints
        if e.component in by_component
        for port in e.undeclared_ports
    )
    by_name = {service.name: service for service in derived}
    return [by_name[name] for name in sorted(by_name.keys() - {service.name for service in declared})]


def _supports_http2(service: Service) -> bool:
    return service.protocol == "grpc" or (service.health is not None and service.health.type == "grpc")


def _resilience_options(service: Service) -> dict[str, Any]:
    return {name: getattr(service, name) for name in ("limits", "ejection", "session_affinity", "keep_alive")}


def _routed_revisions(routes: Iterable[ResolvedRoute[Service]]) -> list[tuple[Service, int]]:
    """Return the service revisions that routes refer to, including draining ones that may still have requests."""
    referenced = {
        (s.name, b.revision): s
        for resolved in routes
        for s, b in (*resolved.backends, *resolved.draining)
        if b.revision
    }
    return [(service, revision) for (_, revision), service in sorted(referenced.items(), key=lambda item: item[0])]


def _endpoints_of_revision(revision: int | None, endpoints: Sequence[Endpoint]) -> tuple[Endpoint, ...]:
    return tuple(e for e in endpoints if revision in (None, e.revision))
