"""Builders for the receiving side of tunnels: the tunnel listener, and a cluster per local endpoint and port.

The listener has filter chains for each app and remote participant. The TLS server name selects the chain, the chain
accepts only that participant's key, and its streams can reach only the inbound clusters of that app.
"""

from collections.abc import Iterable
from datetime import timedelta
from functools import lru_cache
from typing import Any

from envoy.config.cluster.v3.cluster_pb2 import Cluster
from envoy.config.listener.v3.listener_components_pb2 import FilterChain
from envoy.config.listener.v3.listener_pb2 import Listener
from envoy.config.rbac.v3.rbac_pb2 import Action
from envoy.extensions.filters.http.router.v3.router_pb2 import Router
from envoy.extensions.filters.network.http_connection_manager.v3.http_connection_manager_pb2 import (
    HttpConnectionManager,
)
from envoy.extensions.filters.network.rbac.v3.rbac_pb2 import RBAC
from envoy.extensions.filters.network.tcp_proxy.v3.tcp_proxy_pb2 import TcpProxy
from envoy.extensions.http.early_header_mutation.header_mutation.v3.header_mutation_pb2 import HeaderMutation
from envoy.extensions.matching.common_inputs.network.v3.network_inputs_pb2 import SourceIPInput
from envoy.extensions.matching.input_matchers.runtime_fraction.v3.runtime_fraction_pb2 import RuntimeFraction
from envoy.extensions.transport_sockets.tls.v3.secret_pb2 import Secret
from envoy.extensions.transport_sockets.tls.v3.tls_pb2 import DownstreamTlsContext

from iarnet.models.component import HealthCheck
from iarnet.models.traffic import Endpoint, Service
from iarnet.traffic.gateway.envoy.config.bootstrap import TUNNEL_LISTENER
from iarnet.traffic.gateway.envoy.config.clusters import (
    CONNECT_TIMEOUT_S,
    IMMEDIATE_HEALTH,
    NO_LIMITS,
    TCP_KEEPALIVE,
    build_http_options,
)
from iarnet.traffic.gateway.envoy.config.health_checks import build_health_check
from iarnet.traffic.gateway.envoy.config.listeners import (
    EXACT_CONNECTION_BALANCE,
    KEEPALIVE_OPTIONS,
    TCP_CONNECT_ATTEMPTS,
    TCP_RETRY_INTERVAL,
)
from iarnet.traffic.gateway.envoy.config.stats_matcher import stats_inclusion_metadata
from iarnet.traffic.gateway.envoy.config.tunnel_protocol import (
    ALLOWED,
    ENDPOINT_HEADER,
    HANDSHAKE_SERVER,
    HTTP2_OPTIONS,
    IDENTITY_SECRET,
    LABEL_LENGTH,
    PROBE_GRANT,
    READY_PATH,
    TLS_INSPECTOR,
    TLS_SOCKET,
    TunnelGrant,
    build_filter_state,
    build_pinned_tls,
    endpoint_key,
    server_name,
)
from iarnet.traffic.gateway.envoy.config.typed_config import build_envoy_extension_config
from iarnet.traffic.gateway.tunnels.identity import TunnelIdentity

_HANDSHAKE_TIMEOUT = timedelta(seconds=10)
_CLUSTER_HEADERS = {"tcp": "x-iarnet-tcp-cluster", "udp": "x-iarnet-udp-cluster"}
_NO_STATS = stats_inclusion_metadata(["none"])


def build_inbound_cluster(service: Service, endpoint: Endpoint, address: str) -> Any:
    """Build the cluster through which participants reach one port of a local endpoint, at `address`.

    It runs the health check on behalf of the senders, and refuses their connections while the endpoint fails it.
    """
    name = _inbound_prefix(service.app, service.transport) + endpoint_key(service, endpoint)
    return _build_cluster(name, address, service.port, service.health)


def build_tunnel_resources(
    address: str, port: int, identity: TunnelIdentity, grants: Iterable[TunnelGrant]
) -> tuple[list[Any], Any]:
    """Build the listeners and the secret that all apps share. The grants must differ in `app_id` or `key_hash`."""
    pem = {
        "certificate_chain": {"inline_string": identity.certificate},
        "private_key": {"inline_string": identity.key},
    }
    # Envoy requests a secret only while something refers to it. This listener does, even if the port is taken.
    subscriber = Listener(
        name=IDENTITY_SECRET,
        metadata=_NO_STATS,
        internal_listener={},
        filter_chains=[{"transport_socket": HANDSHAKE_SERVER}],
    )
    listener = _build_listener(address, port, identity.key_hash, grants)
    return [subscriber, listener], Secret(name=IDENTITY_SECRET, tls_certificate=pem)


def _build_listener(address: str, port: int, own_key_hash: str, grants: Iterable[TunnelGrant]) -> Any:
    return Listener(
        name=TUNNEL_LISTENER,
        metadata=_NO_STATS,
        address={"socket_address": {"address": address, "port_value": port, "ipv4_compat": address == "::"}},
        # A port that another gateway of this machine uses must be refused, not shared.
        enable_reuse_port={"value": False},
        socket_options=KEEPALIVE_OPTIONS,
        connection_balance_config=EXACT_CONNECTION_BALANCE,
        listener_filters=[TLS_INSPECTOR],
        listener_filters_timeout=_HANDSHAKE_TIMEOUT,
        filter_chains=[
            chain for grant in (PROBE_GRANT, *sorted(grants)) for chain in _build_chains(grant, own_key_hash)
        ],
    )


def _inbound_prefix(app: str, transport: str) -> str:
    return f"{app}/@inbound/{transport}/"


@lru_cache(maxsize=2_000)
def _build_cluster(name: str, address: str, port: int, check: HealthCheck | None) -> Any:
    # The host has no name, so it is not part of an instance's load: the sending gateway counts its own traffic.
    host = {"endpoint": {"address": {"socket_address": {"address": address, "port_value": port}}}}
    return Cluster(
        name=name,
        metadata=_NO_STATS,
        type="STATIC",
        load_assignment={"cluster_name": name, "endpoints": [{"lb_endpoints": [host]}]},
        connect_timeout=timedelta(seconds=CONNECT_TIMEOUT_S),
        circuit_breakers=NO_LIMITS,
        health_checks=[build_health_check(check, None)] if check else [],
        common_lb_config=IMMEDIATE_HEALTH,
        typed_extension_protocol_options=build_http_options(check, http2=False) if check else {},
        upstream_connection_options={"tcp_keepalive": TCP_KEEPALIVE},
    )


@lru_cache(maxsize=2_000)
def _build_chains(grant: TunnelGrant, own_key_hash: str) -> list[Any]:
    name = server_name(grant.app_id, client=grant.key_hash, server=own_key_hash)
    tls = DownstreamTlsContext(
        common_tls_context=build_pinned_tls(grant.key_hash),
        require_client_certificate={"value": True},
        # A resumed session would skip the check of the key.
        disable_stateless_session_resumption=True,
        disable_stateful_session_resumption=True,
    )
    filters = {name: [_build_connection_manager(grant.app)], f"*.{name}": _build_tcp_proxy(grant.app)}
    return [
        FilterChain(
            name=pattern,
            filter_chain_match={"server_names": [pattern]},
            transport_socket=build_envoy_extension_config(TLS_SOCKET, tls),
            transport_socket_connect_timeout=_HANDSHAKE_TIMEOUT,
            filters=[_build_revocation_filter(grant), *filters[pattern]],
        )
        for pattern in filters
    ]


def _build_revocation_filter(grant: TunnelGrant) -> dict[str, Any]:
    """Build a filter that checks the grant's runtime value whenever data arrives.

    The connections of a removed filter chain would otherwise live for Envoy's drain time, ten minutes. A client
    closes its idle connections itself, because its health check now fails.
    """
    is_allowed = RuntimeFraction(
        runtime_fraction={"runtime_key": grant.runtime_key, "default_value": {"numerator": ALLOWED}}
    )
    # The matcher needs some input, of any value.
    predicate = {
        "input": build_envoy_extension_config("source", SourceIPInput()),
        "custom_match": build_envoy_extension_config("envoy.matching.matchers.runtime_fraction", is_allowed),
    }
    allow = {"action": build_envoy_extension_config("action", Action(name="granted", action="ALLOW"))}
    matcher = {"matcher_list": {"matchers": [{"predicate": {"single_predicate": predicate}, "on_match": allow}]}}
    rbac = RBAC(stat_prefix="tunnel", matcher=matcher, enforcement_type="CONTINUOUS")
    return build_envoy_extension_config("envoy.filters.network.rbac", rbac)


def _build_tcp_proxy(app: str) -> list[dict[str, Any]]:
    cluster = f"{_inbound_prefix(app, 'tcp')}%CEL(connection.requested_server_name):{LABEL_LENGTH}%"
    proxy = TcpProxy(
        stat_prefix="tunnel",
        cluster=_inbound_prefix(app, "tcp"),  # does not exist, and is always overridden
        # By default the endpoint is dialed before the client has proved its key.
        upstream_connect_mode="ON_DOWNSTREAM_TLS_HANDSHAKE",
        max_early_data_bytes={"value": 1 << 14},
        idle_timeout=timedelta(0),
        # The sender already counts the connection as established, so only this end can retry it.
        max_connect_attempts={"value": TCP_CONNECT_ATTEMPTS},
        backoff_options={"base_interval": TCP_RETRY_INTERVAL, "max_interval": TCP_RETRY_INTERVAL},
    )
    return [
        build_filter_state("envoy.tcp_proxy.cluster", cluster),
        build_envoy_extension_config("envoy.filters.network.tcp_proxy", proxy),
    ]


def _build_connection_manager(app: str) -> dict[str, Any]:
    headers = [
        {"key": _CLUSTER_HEADERS[transport], "value": f"{_inbound_prefix(app, transport)}%REQ({ENDPOINT_HEADER})%"}
        for transport in _CLUSTER_HEADERS
    ]
    select_cluster = HeaderMutation(
        mutations=[{"append": {"header": each, "append_action": "OVERWRITE_IF_EXISTS_OR_ADD"}} for each in headers]
    )
    ready = {"match": {"path": READY_PATH}, "direct_response": {"status": 200}}
    routes = [ready, _build_route("CONNECT", "tcp"), _build_route("CONNECT-UDP", "udp")]
    manager = HttpConnectionManager(
        stat_prefix="tunnel",
        http2_protocol_options=HTTP2_OPTIONS,
        stream_idle_timeout=timedelta(0),
        # By default unsent data is dropped if the client reads nothing for a second after the server has closed.
        delayed_close_timeout=timedelta(0),
        generate_request_id={"value": False},
        early_header_mutation_extensions=[
            build_envoy_extension_config("envoy.http.early_header_mutation.header_mutation", select_cluster)
        ],
        route_config={"virtual_hosts": [{"name": "tunnel", "domains": ["*"], "routes": routes}]},
        http_filters=[build_envoy_extension_config("envoy.filters.http.router", Router())],
    )
    return build_envoy_extension_config("envoy.filters.network.http_connection_manager", manager)


def _build_route(upgrade: str, transport: str) -> dict[str, Any]:
    return {
        "match": {"connect_matcher": {}, "headers": [{"name": "upgrade", "present_match": transport == "udp"}]},
        "route": {
            "cluster_header": _CLUSTER_HEADERS[transport],
            "timeout": timedelta(0),
            "upgrade_configs": [{"upgrade_type": upgrade, "connect_config": {}}],
        },
    }
