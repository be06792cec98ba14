"""Builders for outbound tunnels: a cluster per remote gateway, and a listener per remote endpoint's port.

A service's cluster lists that listener in place of the remote endpoint, so load balancing, health checks, draining
and statistics treat all endpoints alike.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/intro/arch_overview/http/upgrades
"""

from dataclasses import dataclass
from datetime import timedelta
from functools import lru_cache
from hashlib import sha256
from typing import Any

from envoy.config.cluster.v3.cluster_pb2 import Cluster
from envoy.config.listener.v3.listener_pb2 import Listener
from envoy.extensions.filters.network.tcp_proxy.v3.tcp_proxy_pb2 import TcpProxy
from envoy.extensions.filters.udp.udp_proxy.session.http_capsule.v3.http_capsule_pb2 import FilterConfig as Capsules
from envoy.extensions.filters.udp.udp_proxy.v3.route_pb2 import Route as UdpRoute
from envoy.extensions.filters.udp.udp_proxy.v3.udp_proxy_pb2 import UdpProxyConfig
from envoy.extensions.transport_sockets.tls.v3.tls_pb2 import UpstreamTlsContext
from envoy.extensions.upstreams.http.v3.http_protocol_options_pb2 import HttpProtocolOptions

from iarnet.models.traffic import HTTP_PROTOCOLS, Endpoint, PortProtocol, Service
from iarnet.models.tunnels import TunnelGateway
from iarnet.traffic.gateway.envoy.config.clusters import (
    IMMEDIATE_HEALTH,
    NO_LIMITS,
    TCP_KEEPALIVE,
    RemoteAddress,
    build_socket_address,
    get_remote_timeout_s,
)
from iarnet.traffic.gateway.envoy.config.health_checks import ROLE_CHECK_TIMEOUT_S
from iarnet.traffic.gateway.envoy.config.listeners import (
    LARGEST_DATAGRAM,
    TCP_CONNECT_ATTEMPTS,
    TCP_RETRY_INTERVAL,
    UDP_SESSION_TIMEOUT_S,
    build_interface_options,
)
from iarnet.traffic.gateway.envoy.config.stats_matcher import stats_inclusion_metadata
from iarnet.traffic.gateway.envoy.config.tunnel_protocol import (
    ENDPOINT_HEADER,
    HANDSHAKE_SERVER,
    HTTP2_OPTIONS,
    READY_PATH,
    TLS_INSPECTOR,
    TLS_SOCKET,
    build_filter_state,
    build_pinned_tls,
    server_name,
)
from iarnet.traffic.gateway.envoy.config.typed_config import build_envoy_extension_config, pack_protobuf_any

_CONNECT_TIMEOUT_S = 5
_LOOPBACK_PORTS = range(61_001, 65_536)  # above Linux's ephemeral ports
# With `route_localnet`, which Docker may turn on, a container could send packets to a loopback address.
_LOOPBACK_ONLY = build_interface_options("lo")
# While a gateway fails this check, connecting to its endpoints' listeners fails at once, so services try others.
_GATEWAY_CHECK = {
    "interval": timedelta(milliseconds=500),
    "no_traffic_interval": timedelta(milliseconds=250),
    "no_traffic_healthy_interval": timedelta(seconds=1),
    "unhealthy_edge_interval": timedelta(milliseconds=50),
    "unhealthy_interval": timedelta(milliseconds=250),
    "unhealthy_threshold": {"value": 2},
    "healthy_threshold": {"value": 1},
}
_NO_STATS = stats_inclusion_metadata(["none"])


@dataclass(frozen=True)
class Tunnel:
    """An app's path to a remote gateway, for one transport."""

    app: str
    app_id: str
    own_key_hash: str
    remote: TunnelGateway
    transport: str
    fails_fast: bool = False

    @property
    def cluster(self) -> str:
        """The name of the remote gateway's cluster."""
        return gateway_cluster_name(self.app, self.remote.key_hash, self.transport)

    @property
    def connect_pool(self) -> str:
        """The name of the cluster and of the listener that `build_connect_pool` returns."""
        return f"{self.cluster}/connect"

    @property
    def server_name(self) -> str:
        """The TLS server name that selects this gateway's grant on the remote one."""
        return server_name(self.app_id, client=self.own_key_hash, server=self.remote.key_hash)


def gateway_cluster_name(app: str, key_hash: str, transport: str) -> str:
    """Return the name of an app's cluster of a remote gateway."""
    return f"{app}/@gateway/{key_hash[:16]}/{transport}"


@lru_cache(maxsize=1_000)
def build_gateway_cluster(tunnel: Tunnel) -> Any:
    """Build the cluster of a remote gateway. It uses the first of the gateway's addresses that passes its check."""
    groups = [
        {
            "priority": priority,
            "lb_endpoints": [{"endpoint": {"address": {"socket_address": {"address": a.ip, "port_value": a.port}}}}],
        }
        for priority, a in enumerate(dict.fromkeys(tunnel.remote.addresses))
    ]
    tls = UpstreamTlsContext(
        common_tls_context=build_pinned_tls(tunnel.remote.key_hash),
        sni=tunnel.server_name,
        max_session_keys={"value": 0},
    )
    timeout = timedelta(seconds=get_remote_timeout_s(tunnel.fails_fast))
    is_udp = tunnel.transport == "udp"
    version = {"http2_protocol_options": HTTP2_OPTIONS} if is_udp else {"http_protocol_options": {}}
    options = HttpProtocolOptions(explicit_http_config=version)
    request = {"path": READY_PATH, "host": "gateway", "codec_client_type": "HTTP2" if is_udp else "HTTP1"}
    return Cluster(
        name=tunnel.cluster,
        metadata=stats_inclusion_metadata([f"cluster.{tunnel.cluster}.health_check"]),
        type="STATIC",
        load_assignment={"cluster_name": tunnel.cluster, "endpoints": groups},
        connect_timeout=timedelta(seconds=_CONNECT_TIMEOUT_S),
        circuit_breakers=NO_LIMITS,
        health_checks=[{**_GATEWAY_CHECK, "timeout": timeout, "http_health_check": request}],
        common_lb_config=IMMEDIATE_HEALTH,
        close_connections_on_host_health_failure=True,
        upstream_connection_options={"tcp_keepalive": TCP_KEEPALIVE},
        transport_socket=build_envoy_extension_config(TLS_SOCKET, tls),
        typed_extension_protocol_options={options.DESCRIPTOR.full_name: pack_protobuf_any(options)},
    )


@lru_cache(maxsize=1_000)
def build_connect_pool(tunnel: Tunnel) -> tuple[Any, Any]:
    """Build the cluster and the listener through which CONNECT requests reach the gateway's cluster as plain TCP.

    Envoy closes only plain TCP connections when a host fails its health check. A request to a silent host
    would otherwise hang until the kernel gives up, after 15 minutes.
    """
    name = tunnel.connect_pool
    host = {"endpoint": {"address": {"envoy_internal_address": {"server_listener_name": name}}}}
    cluster = Cluster(
        name=name,
        metadata=_NO_STATS,
        type="STATIC",
        load_assignment={"cluster_name": name, "endpoints": [{"lb_endpoints": [host]}]},
        circuit_breakers=NO_LIMITS,
    )
    chain = {"filters": [_build_tcp_proxy(tunnel.cluster)]}
    return cluster, Listener(name=name, metadata=_NO_STATS, internal_listener={}, filter_chains=[chain])


def locate_remote_endpoint(service: Service, endpoint: Endpoint, own_key_hash: str) -> RemoteAddress:
    """Return the address of the listener that forwards one port of a remote endpoint.

    Internal listeners don't support UDP, so a UDP listener gets a loopback address.
    """
    name = f"{service.app}/@outbound/{endpoint.instance}/{service.port}/{service.protocol}"
    if service.transport == "tcp":
        return RemoteAddress(endpoint.instance, name)
    ip, port = _derive_loopback_address(own_key_hash, name)
    return RemoteAddress(endpoint.instance, f"{name}/{ip}:{port}", ip, port)


@lru_cache(maxsize=2_000)
def build_outbound_listener(address: RemoteAddress, key: str, protocol: PortProtocol, tunnel: Tunnel) -> Any:
    """Build the listener at `address`, which forwards to the endpoint with this `endpoint_key`."""
    headers = [{"header": {"key": ENDPOINT_HEADER, "value": key}}]
    if protocol == "udp":
        return _build_udp_listener(address, headers, tunnel.cluster)
    common = {"name": address.listener, "metadata": _NO_STATS, "internal_listener": {}}
    plain = [
        build_filter_state("envoy.network.upstream_server_name", f"{key}.{tunnel.server_name}"),
        # The service already counts the connection as established, so only this listener can retry it.
        _build_tcp_proxy(
            tunnel.cluster,
            max_connect_attempts={"value": TCP_CONNECT_ATTEMPTS},
            backoff_options={"base_interval": TCP_RETRY_INTERVAL, "max_interval": TCP_RETRY_INTERVAL},
        ),
    ]
    if protocol not in HTTP_PROTOCOLS:
        return Listener(**common, filter_chains=[{"filters": plain}])
    connect = [
        _build_tcp_proxy(tunnel.connect_pool, tunneling_config={"hostname": "endpoint:1", "headers_to_add": headers})
    ]
    # An HTTP port also passes on other traffic. Envoy names a protocol in the handshake only for HTTP requests.
    is_http = {"application_protocols": ["h2", "http/1.1", "http/1.0"]}
    return Listener(
        **common,
        listener_filters=[TLS_INSPECTOR],
        filter_chains=[
            {"filter_chain_match": is_http, "filters": connect, "transport_socket": HANDSHAKE_SERVER},
            {"filters": plain, "transport_socket": HANDSHAKE_SERVER},
        ],
    )


@lru_cache(maxsize=2_000)
def build_check_listener(key: str, tunnel: Tunnel) -> Any:
    """Build the listener through which role checks reach the remote endpoint with this `endpoint_key`.

    Envoy runs health checks on its main thread, which has no internal listeners, so this one has a loopback address.
    It uses CONNECT, because neither gateway retries that: abandoned checks would pile up while an instance is down.
    """
    name = f"{tunnel.cluster}/check/{key}"
    ip, port = _derive_loopback_address(tunnel.own_key_hash, name)
    connect = {"hostname": "endpoint:1", "headers_to_add": [{"header": {"key": ENDPOINT_HEADER, "value": key}}]}
    proxy = _build_tcp_proxy(tunnel.cluster, idle_timeout_s=2 * ROLE_CHECK_TIMEOUT_S, tunneling_config=connect)
    return Listener(
        name=f"{name}/{ip}:{port}",
        metadata=_NO_STATS,
        address=build_socket_address(ip, port),
        socket_options=_LOOPBACK_ONLY,
        filter_chains=[{"filters": [proxy]}],
    )


def _derive_loopback_address(own_key_hash: str, name: str) -> tuple[str, int]:
    """Return a digest as an address, which needs no state. It covers the key, because gateways may share a host."""
    digest = sha256(f"{own_key_hash}/{name}".encode()).digest()
    ip = f"127.{digest[0] % 127 + 128}.{digest[1]}.{digest[2]}"
    return ip, _LOOPBACK_PORTS[int.from_bytes(digest[3:7]) % len(_LOOPBACK_PORTS)]


def _build_tcp_proxy(cluster: str, *, idle_timeout_s: float = 0, **options: Any) -> dict[str, Any]:
    proxy = TcpProxy(stat_prefix="tunnel", cluster=cluster, idle_timeout=timedelta(seconds=idle_timeout_s), **options)
    return build_envoy_extension_config("envoy.filters.network.tcp_proxy", proxy)


def _build_udp_listener(address: RemoteAddress, headers: list[Any], cluster: str) -> Any:
    proxy = UdpProxyConfig(
        stat_prefix="tunnel",
        matcher={"on_no_match": {"action": build_envoy_extension_config("route", UdpRoute(cluster=cluster))}},
        idle_timeout=timedelta(seconds=UDP_SESSION_TIMEOUT_S),
        session_filters=[build_envoy_extension_config("envoy.filters.udp.session.http_capsule", Capsules())],
        tunneling_config={
            "proxy_host": "gateway",
            "target_host": "endpoint",
            "default_target_port": 1,
            "headers_to_add": headers,
            "buffer_options": {"max_buffered_bytes": {"value": 1 << 17}},
        },
    )
    return Listener(
        name=address.listener,
        metadata=_NO_STATS,
        address={"socket_address": {"protocol": "UDP", "address": address.udp_ip, "port_value": address.udp_port}},
        socket_options=_LOOPBACK_ONLY,
        udp_listener_config={"downstream_socket_config": LARGEST_DATAGRAM},
        listener_filters=[build_envoy_extension_config("envoy.filters.udp_listener.udp_proxy", proxy)],
    )
