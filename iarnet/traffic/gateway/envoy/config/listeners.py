"""Builders for the Envoy listeners (LDS) on which services are reached.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/api-v3/config/listener/v3/listener.proto and the filter pages.
"""

import socket
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import timedelta
from functools import lru_cache
from pathlib import Path
from typing import Any

from envoy.config.listener.v3.listener_pb2 import Listener
from envoy.extensions.filters.http.grpc_stats.v3.config_pb2 import FilterConfig as GrpcStats
from envoy.extensions.filters.http.router.v3.router_pb2 import Router
from envoy.extensions.filters.listener.http_inspector.v3.http_inspector_pb2 import HttpInspector
from envoy.extensions.filters.network.http_connection_manager.v3.http_connection_manager_pb2 import (
    HttpConnectionManager,
)
from envoy.extensions.filters.network.tcp_proxy.v3.tcp_proxy_pb2 import TcpProxy
from envoy.extensions.filters.udp.udp_proxy.v3.route_pb2 import Route as UdpRoute
from envoy.extensions.filters.udp.udp_proxy.v3.udp_proxy_pb2 import UdpProxyConfig
from envoy.extensions.request_id.uuid.v3.uuid_pb2 import UuidRequestIdConfig

from iarnet.models.firewall import AppLink
from iarnet.models.listen_address import select_listen_address
from iarnet.models.traffic import HTTP_PROTOCOLS, Service
from iarnet.traffic.gateway.envoy.config.access_log import build_access_log
from iarnet.traffic.gateway.envoy.config.clusters import (
    KEEPALIVE_IDLE_S,
    KEEPALIVE_INTERVAL_S,
    KEEPALIVE_PROBES,
    MAX_HEADERS,
    cluster_name,
)
from iarnet.traffic.gateway.envoy.config.filter_chain_matcher import (
    OnMatch,
    build_http_protocol_matcher,
    build_source_subnet_matcher,
    select_filter_chain,
    to_root_matcher,
)
from iarnet.traffic.gateway.envoy.config.forwarded_headers import (
    ExternalClients,
    build_forwarding_filters,
    build_forwarding_options,
)
from iarnet.traffic.gateway.envoy.config.request_tracing import RequestTracing, build_tracing_options
from iarnet.traffic.gateway.envoy.config.session_affinity import SESSION_FILTER, build_connection_hash_policy
from iarnet.traffic.gateway.envoy.config.source_restrictions import RBAC_FILTER
from iarnet.traffic.gateway.envoy.config.stats_matcher import stats_inclusion_metadata
from iarnet.traffic.gateway.envoy.config.typed_config import build_envoy_extension_config, pack_protobuf_any

PROTOCOL_DETECTION_TIMEOUT_S = 2.0
"""Protocol detection timeout on an internal HTTP port.

A client that stays silent this long is assumed to use a server-first protocol. The value must exceed any delay of a
busy machine: an HTTP connection misdetected as TCP is cut when its instance stops.
"""

PUBLISHED_PROTOCOL_DETECTION_TIMEOUT_S = 3.0
"""The same timeout on a published port. It is longer because browsers open connections before they need them."""

REQUEST_HEADERS_TIMEOUT_S = 60


UDP_SESSION_TIMEOUT_S = 60

TCP_CONNECT_ATTEMPTS = 600
TCP_RETRY_INTERVAL = timedelta(milliseconds=100)
"""Together with the attempts, 30 s in total, as for HTTP. All connections of a listener share one back-off, which
stays at its maximum.
"""

# By default Envoy encodes its tracing decision into request IDs, even those that clients supply, and does not trace a
# request whose ID is no UUID.
_REQUEST_ID = pack_protobuf_any(
    UuidRequestIdConfig(pack_trace_reason={"value": False}, use_request_id_for_trace_sampling={"value": False})
)
ROUTE_STATS_ONLY = stats_inclusion_metadata(["vhost"])
"""Listener metadata that keeps only the per-route stats."""

EXACT_CONNECTION_BALANCE: dict[str, Any] = {"exact_balance": {}}
"""Spreads connections evenly over the worker threads.

By default the first thread to wake may accept all of them and keeps them for their lifetime.
"""

LARGEST_DATAGRAM = {"max_rx_datagram_size": {"value": 65535}}
_NO_TIMEOUT = timedelta(0)
_FALSE = {"value": False}

_SO_BINDTODEVICE = 25  # socket(7); Python defines it only on Linux

_REUSE_PORT = {
    "level": socket.SOL_SOCKET,
    "name": socket.SO_REUSEPORT,
    "int_value": 1,
    "state": "STATE_PREBIND",
}
"""Published ports bind all host addresses, internal ports bind a single one, and both may need the same port number.

The kernel then gives each connection to the socket with the most specific address.
"""

KEEPALIVE_OPTIONS = [
    {"level": level, "name": name, "int_value": value, "state": "STATE_LISTENING"}
    for level, name, value in (
        (socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1),
        (socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, KEEPALIVE_IDLE_S),
        (socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, KEEPALIVE_INTERVAL_S),
        (socket.IPPROTO_TCP, socket.TCP_KEEPCNT, KEEPALIVE_PROBES),
    )
]
SOCKET_OPTIONS = [_REUSE_PORT, *KEEPALIVE_OPTIONS]


@dataclass(frozen=True)
class ListenerAddress:
    """A listener's address and port, and the service behind it.

    A `published` listener accepts the service's allowed sources, any other only the clients in its subnet.
    `trusted_proxies` are the CIDR blocks whose forwarding headers a published listener accepts.
    """

    service: Service
    address: str
    port: int
    published: bool = False
    trusted_proxies: tuple[str, ...] = ()

    @property
    def subnets(self) -> tuple[str, ...]:
        """The CIDR blocks that clients must be in. Empty if all may connect."""
        return self.service.allowed_sources if self.published else (self.service.subnet,)

    @property
    def bridge(self) -> str:
        """The interface on which packets must arrive, or "" if any will do."""
        return "" if self.published else self.service.bridge

    @property
    def udp(self) -> bool:
        """Whether the listener uses UDP."""
        return self.service.protocol == "udp"

    @property
    def http(self) -> bool:
        """Whether the service uses an HTTP-based protocol."""
        return self.service.protocol in HTTP_PROTOCOLS

    @property
    def name(self) -> str:
        """The Envoy resource name: `app/address:port/transport`."""
        return f"{self.service.app}/{self.address}:{self.port}/{self.service.transport}"


def listener_addresses(
    services: Iterable[Service], publish_address: str, trusted_proxies: tuple[str, ...] = ()
) -> list[ListenerAddress]:
    """Return a listener address for each service, and another for each host port, within `publish_address`.

    Raises:
        ValueError: Two services share an address and port.
    """
    found: dict[str, ListenerAddress] = {}
    for service in services:
        binds = [ListenerAddress(service, service.address, service.port)]
        if service.host_port is not None:
            address = select_listen_address(service.host_ip, publish_address)
            binds.append(
                ListenerAddress(service, address, service.host_port, published=True, trusted_proxies=trusted_proxies)
            )
        for bind in binds:
            if (other := found.setdefault(bind.name, bind)) is not bind:
                names = f"{other.service.name}, {service.name}"
                raise ValueError(f"{bind.address}:{bind.port} is requested by several services: {names}")
    return list(found.values())


def link_addresses(services: Sequence[Service], link: AppLink) -> list[ListenerAddress]:
    """Return the listener addresses at which another application reaches a port, one for each of its transports."""
    location = {"subnet": link.subnet, "bridge": link.bridge}
    return [
        ListenerAddress(service.model_copy(update=location), link.address, link.access_port)
        for service in services
        if (service.component, service.port) == (link.component, link.port)
    ]


@lru_cache(maxsize=256)
def build_listener(
    bind: ListenerAddress, *, only_http: bool, log: Path | None = None, tracing: RequestTracing | None = None
) -> Any:
    """Build the Envoy listener for an address.

    On an HTTP port, non-HTTP connections are proxied as plain TCP unless `only_http` is set.
    `log` is the path of the access log. With `tracing`, HTTP requests are traced.
    """
    common = {
        "name": bind.name,
        "metadata": ROUTE_STATS_ONLY,
        "address": {
            "socket_address": {
                "protocol": "UDP" if bind.udp else "TCP",
                "address": bind.address,
                "port_value": bind.port,
            }
        },
        # After a restart of the host, the route to the address may be added after the listener.
        "freebind": {"value": not bind.published},
    }
    if bind.udp:
        return Listener(
            **common,
            socket_options=build_interface_options(bind.bridge),
            udp_listener_config={"downstream_socket_config": LARGEST_DATAGRAM},
            listener_filters=[_udp_proxy(bind)],
        )
    return Listener(
        **common,
        # Envoy can move a listener to the bridge of a recreated network only if each thread has its own socket.
        # Otherwise all threads share one. Either way, `connection_balance_config` spreads the connections.
        enable_reuse_port={"value": bool(bind.bridge)},
        connection_balance_config=EXACT_CONNECTION_BALANCE,
        socket_options=[*SOCKET_OPTIONS, *build_interface_options(bind.bridge)],
        **_filter_chains(bind, only_http=only_http, log=log, tracing=tracing),
        **(_protocol_detection(bind) if bind.http else {}),
    )


def build_interface_options(interface: str) -> list[dict[str, Any]]:
    """Return the socket options that accept packets only from an interface. A source address can be forged."""
    option = {"level": socket.SOL_SOCKET, "name": _SO_BINDTODEVICE, "state": "STATE_PREBIND"}
    return [{**option, "buf_value": interface.encode()}] if interface else []


def _protocol_detection(bind: ListenerAddress) -> dict[str, Any]:
    # Inspect even if no chain accepts non-HTTP traffic, so that adding one changes only the filter chains. Envoy
    # applies such an update without draining other connections.
    timeout_s = PUBLISHED_PROTOCOL_DETECTION_TIMEOUT_S if bind.published else PROTOCOL_DETECTION_TIMEOUT_S
    return {
        "listener_filters": [build_envoy_extension_config("envoy.filters.listener.http_inspector", HttpInspector())],
        "listener_filters_timeout": timedelta(seconds=timeout_s),
        "continue_on_listener_filters_timeout": True,
    }


def _filter_chains(
    bind: ListenerAddress, *, only_http: bool, log: Path | None, tracing: RequestTracing | None
) -> dict[str, Any]:
    tcp = {"name": "tcp", "filters": [_tcp_proxy(bind, None if bind.http else log)]}
    if not bind.http:
        return _with_matcher(bind, [tcp], select_filter_chain("tcp"))
    http = [{"name": "http", "filters": [_connection_manager(bind, log, tracing)]}]
    to_http = select_filter_chain("http")
    if bind.trusted_proxies:
        http.append({"name": "proxied", "filters": [_connection_manager(bind, log, tracing, from_proxies=True)]})
        to_http = build_source_subnet_matcher(bind.trusted_proxies, select_filter_chain("proxied"), to_http)
    if only_http:
        return _with_matcher(bind, http, build_http_protocol_matcher(to_http, None))
    return _with_matcher(bind, [*http, tcp], build_http_protocol_matcher(to_http, select_filter_chain("tcp")))


def _with_matcher(bind: ListenerAddress, chains: list[dict[str, Any]], on_match: OnMatch) -> dict[str, Any]:
    return {
        "filter_chains": chains,
        "filter_chain_matcher": to_root_matcher(build_source_subnet_matcher(bind.subnets, on_match)),
    }


def _connection_manager(
    bind: ListenerAddress, log: Path | None, tracing: RequestTracing | None, *, from_proxies: bool = False
) -> dict[str, Any]:
    service, grpc = bind.service, bind.service.protocol == "grpc"
    return build_http_connection_manager(
        bind.name,
        external=ExternalClients(bind.trusted_proxies, from_proxies) if bind.published else None,
        grpc=grpc,
        log=build_access_log(log, service.app, service.component, "grpc" if grpc else "http", tracing) if log else [],
        default_host=service.component,
        tracing=build_tracing_options(tracing, service.app, service.component) if tracing else None,
    )


def build_http_connection_manager(
    routes: str,
    *,
    external: ExternalClients | None,
    grpc: bool,
    log: Sequence[Any],
    default_host: str = "",
    tracing: dict[str, Any] | None = None,
) -> dict[str, Any]:
    """Build an HTTP connection manager filter that uses the route configuration named `routes`.

    `external` is None if the clients are other components, whose forwarding headers are passed through.
    """
    edge_filters = [RBAC_FILTER, *build_forwarding_filters(external)] if external else []
    manager = HttpConnectionManager(
        stat_prefix="http",
        # Routes are delivered separately (RDS), so changing them affects no connection.
        rds={"config_source": {"ads": {}, "resource_api_version": "V3"}, "route_config_name": routes},
        # The filter is there even without restrictions, so that adding one also affects open connections.
        http_filters=[*edge_filters, SESSION_FILTER, *_http_filters(grpc=grpc)],
        access_log=log,
        tracing=tracing,
        upgrade_configs=[{"upgrade_type": "websocket"}],
        http_protocol_options={
            "accept_http_10": True,
            "default_host_for_http_10": default_host,
        },
        common_http_protocol_options={"max_headers_count": {"value": MAX_HEADERS}},
        request_headers_timeout=timedelta(seconds=REQUEST_HEADERS_TIMEOUT_S),
        # Long polls, server-sent events and WebSockets may stay idle indefinitely.
        stream_idle_timeout=_NO_TIMEOUT,
        **(build_forwarding_options(external) if external else {"use_remote_address": _FALSE}),
        preserve_external_request_id=True,
        request_id_extension={"typed_config": _REQUEST_ID},
        # Act as a transparent proxy: don't modify requests or responses.
        server_header_transformation="PASS_THROUGH",
        proxy_100_continue=True,
        normalize_path=_FALSE,
        merge_slashes=False,
        path_with_escaped_slashes_action="KEEP_UNCHANGED",
    )
    return build_envoy_extension_config("envoy.filters.network.http_connection_manager", manager)


def _http_filters(*, grpc: bool) -> list[dict[str, Any]]:
    router = build_envoy_extension_config("envoy.filters.http.router", Router(suppress_envoy_headers=True))
    # gRPC always responds with HTTP 200 and reports the outcome in trailers, which this filter counts.
    return [*([build_envoy_extension_config("envoy.filters.http.grpc_stats", GrpcStats())] if grpc else []), router]


def _tcp_proxy(bind: ListenerAddress, log: Path | None) -> dict[str, Any]:
    proxy = TcpProxy(
        stat_prefix="tcp",
        access_log=build_access_log(log, bind.service.app, bind.service.component, "tcp") if log else [],
        cluster=cluster_name(bind.service),
        hash_policy=build_connection_hash_policy(bind.service),
        # Database clients hold idle connections open indefinitely.
        idle_timeout=_NO_TIMEOUT,
        max_connect_attempts={"value": TCP_CONNECT_ATTEMPTS},
        backoff_options={"base_interval": TCP_RETRY_INTERVAL, "max_interval": TCP_RETRY_INTERVAL},
    )
    return build_envoy_extension_config("envoy.filters.network.tcp_proxy", proxy)


def _udp_proxy(bind: ListenerAddress) -> dict[str, Any]:
    to_service = {"action": build_envoy_extension_config("route", UdpRoute(cluster=cluster_name(bind.service)))}
    proxy = UdpProxyConfig(
        stat_prefix="udp",
        matcher=to_root_matcher(build_source_subnet_matcher(bind.subnets, to_service)),
        idle_timeout=timedelta(seconds=UDP_SESSION_TIMEOUT_S),
        hash_policies=[{"source_ip": True}] if bind.service.session_affinity == "client-ip" else [],
        upstream_socket_config=LARGEST_DATAGRAM,
    )
    return build_envoy_extension_config("envoy.filters.udp_listener.udp_proxy", proxy)
