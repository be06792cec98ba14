"""The configuration of the relay Envoy, which carries tunnels to gateways behind NAT. No I/O.

The node behind NAT dials a reverse tunnel to a relay. The relay passes every TLS connection whose server name belongs
to that node's gateway through it, unread. To other gateways, a relay is just another address.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/configuration/other_features/reverse_tunnel
"""

from collections.abc import Iterable
from hashlib import sha256
from pathlib import Path
from typing import Any

from iarnet.models.tunnels import TunnelGateway
from iarnet.traffic.gateway.envoy.config.bootstrap import INTERNAL_LISTENERS, build_connection_limit
from iarnet.traffic.gateway.envoy.config.tunnel_protocol import derive_key_label, encode_key_hash, gateway_domain
from iarnet.traffic.gateway.envoy.process.paths import EnvoyPaths
from iarnet.traffic.gateway.tunnels.identity import TunnelIdentity

Json = dict[str, Any]

RELAY_LISTENER = "relay"

_TYPE_PREFIX = "type.googleapis.com/envoy."
_NODE_HEADER = "x-iarnet-node"
_NO_LIMITS = {"thresholds": [dict.fromkeys(("max_connections", "max_pending_requests", "max_requests"), 1_000_000)]}

# All connections to a gateway share one reverse tunnel. Their windows together stay below the tunnel's, so those that
# nobody reads can't block the others.
_HTTP2 = {
    "allow_connect": True,
    "connection_keepalive": {"interval": "2s", "timeout": "5s"},
    "initial_stream_window_size": 1 << 19,
    "initial_connection_window_size": 2**31 - 1,
    "max_concurrent_streams": 4095,
}


def get_resource_files(paths: EnvoyPaths) -> tuple[Path, Path]:
    """Return the files of the clusters and of the listeners. Envoy reloads one when it is replaced."""
    return paths.directory / "clusters.json", paths.directory / "listeners.json"


def build_relay_bootstrap(paths: EnvoyPaths) -> Json:
    """Build the bootstrap configuration. It needs no xDS server, so the relay works while its node is down."""
    clusters, listeners = ({"path_config_source": {"path": str(path)}} for path in get_resource_files(paths))
    sockets = (
        f"bootstrap.reverse_tunnel.{side.lower()}_socket_interface.v3.{side}ReverseConnectionSocketInterface"
        for side in ("Upstream", "Downstream")
    )
    return {
        "node": {"id": "relay", "cluster": "iarnet"},
        "admin": {"address": {"pipe": {"path": str(paths.admin), "mode": 0o600}}},
        "bootstrap_extensions": [INTERNAL_LISTENERS, *map(_extension, sockets)],
        "dynamic_resources": {"cds_config": clusters, "lds_config": listeners},
        "layered_runtime": {"layers": [{"name": "limits", "static_layer": build_connection_limit(RELAY_LISTENER)}]},
    }


def build_accepting_side(port: int, identity: TunnelIdentity, key_hashes: Iterable[str]) -> tuple[list[Json], ...]:
    """Build the clusters and listeners with which this node relays to the gateways that have these keys."""
    reverse = _extension(
        "clusters.reverse_connection.v3.ReverseConnectionClusterConfig", host_id_format=f"%REQ({_NODE_HEADER})%"
    )
    reverse["name"] = "envoy.clusters.reverse_connection"
    clusters = [
        _cluster("reverse", lb_policy="CLUSTER_PROVIDED", cluster_type=reverse, **_use_http2()),
        # The reverse cluster selects a node only for HTTP requests, so streams pass through a router.
        _static_cluster("router", _internal_address("router"), **_use_http2()),
    ]
    listeners, chains = [_internal_listener("router", _connection_manager("reverse", terminates=False))], []
    for key_hash in sorted(set(key_hashes)):
        node = derive_key_label(key_hash)
        stream = {"hostname": "gateway:1", "headers_to_add": [{"header": {"key": _NODE_HEADER, "value": node}}]}
        listeners.append(_internal_listener(node, _tcp_proxy("router", tunneling_config=stream)))
        clusters.append(
            _static_cluster(node, _internal_address(node), transport_socket=_dial_tls(identity, key_hash))
        )
        accept = _extension(
            "filters.network.reverse_tunnel.v3.ReverseTunnel",
            ping_interval="2s",
            validation={"node_id_format": node, "cluster_id_format": f"of-{node}"},
        )
        chains += [
            _chain(f"*.{gateway_domain(key_hash)}", _tcp_proxy(node)),
            _chain(_relay_name(key_hash), accept, transport_socket=_accept_tls(identity, key_hash)),
        ]
    relay = {
        "name": RELAY_LISTENER,
        "address": _socket_address("0.0.0.0", port),
        "enable_reuse_port": False,
        "tcp_keepalive": {"keepalive_time": 60, "keepalive_interval": 5, "keepalive_probes": 9},
        "listener_filters": [_extension("filters.listener.tls_inspector.v3.TlsInspector")],
        "filter_chains": chains,
    }
    return clusters, [*listeners, relay]


def build_dialing_side(
    gateway_port: int, identity: TunnelIdentity, relays: Iterable[TunnelGateway]
) -> tuple[list[Json], ...]:
    """Build the clusters and listeners with which the local gateway, which has `identity`, is reached via relays.

    Each stream has a TLS session of its own between the relay and this node, around the gateways' one. Envoy drops
    unsent data when the server behind a CONNECT stream closes first, and TLS keeps it open until the client closes.
    """
    node, clusters, listeners = derive_key_label(identity.key_hash), [], []
    for relay in dict.fromkeys(relays):
        address = relay.addresses[0]
        # Envoy rejects duplicate names, and a member could offer another relay's key.
        name = f"via-{sha256(f'{relay.key_hash}/{address.ip}/{address.port}'.encode()).hexdigest()[:32]}"
        tls = _dial_tls(identity, relay.key_hash, sni=_relay_name(identity.key_hash))
        clusters += [
            _static_cluster(name, _socket_address(address.ip, address.port), transport_socket=tls),
            _static_cluster(f"{name}-stream", _internal_address(f"{name}-stream")),
        ]
        dial = _socket_address(
            f"rc://{node}:of-{node}:iarnet@{name}:1", 0, resolver_name="envoy.resolvers.reverse_connection"
        )
        streams = _connection_manager(f"{name}-stream", terminates=True)
        listeners += [
            _internal_listener(
                f"{name}-stream", _tcp_proxy("gateway"), transport_socket=_accept_tls(identity, relay.key_hash)
            ),
            {
                "name": f"{name}-{node}-{address.ip}-{address.port}",
                "address": dial,
                "filter_chains": [{"filters": [streams]}],
            },
        ]
    return [*clusters, _static_cluster("gateway", _socket_address("127.0.0.1", gateway_port))], listeners


def _relay_name(key_hash: str) -> str:
    return f"{derive_key_label(key_hash)}.relay.iarnet"


def _extension(kind: str, **fields: Any) -> Json:
    return {"name": kind, "typed_config": {"@type": f"{_TYPE_PREFIX}extensions.{kind}", **fields}}


def _socket_address(address: str, port: int, **fields: Any) -> Json:
    return {"socket_address": {"address": address, "port_value": port, **fields}}


def _internal_address(listener: str) -> Json:
    return {"envoy_internal_address": {"server_listener_name": listener}}


def _cluster(name: str, **fields: Any) -> Json:
    return {"name": name, "connect_timeout": "5s", "circuit_breakers": _NO_LIMITS, **fields}


def _static_cluster(name: str, address: Json, **fields: Any) -> Json:
    endpoints = [{"lb_endpoints": [{"endpoint": {"address": address}}]}]
    return _cluster(name, load_assignment={"cluster_name": name, "endpoints": endpoints}, **fields)


def _use_http2() -> Json:
    kind = "upstreams.http.v3.HttpProtocolOptions"
    options = _extension(kind, explicit_http_config={"http2_protocol_options": _HTTP2})["typed_config"]
    return {"typed_extension_protocol_options": {f"envoy.extensions.{kind}": options}}


def _internal_listener(name: str, network_filter: Json, **fields: Any) -> Json:
    return {"name": name, "internal_listener": {}, "filter_chains": [{"filters": [network_filter], **fields}]}


def _chain(server_name: str, network_filter: Json, **fields: Any) -> Json:
    match = {"server_names": [server_name]}
    return {
        "filter_chain_match": match,
        "filters": [network_filter],
        "transport_socket_connect_timeout": "10s",
        **fields,
    }


def _tcp_proxy(cluster: str, **fields: Any) -> Json:
    kind = "filters.network.tcp_proxy.v3.TcpProxy"
    return _extension(kind, stat_prefix="relay", cluster=cluster, idle_timeout="0s", **fields)


def _connection_manager(cluster: str, *, terminates: bool) -> Json:
    upgrade = {"upgrade_type": "CONNECT", **({"connect_config": {}} if terminates else {})}
    route = {
        "match": {"connect_matcher": {}},
        "route": {"cluster": cluster, "timeout": "0s", "upgrade_configs": [upgrade]},
    }
    return _extension(
        "filters.network.http_connection_manager.v3.HttpConnectionManager",
        stat_prefix="relay",
        codec_type="HTTP2",
        http2_protocol_options=_HTTP2,
        stream_idle_timeout="0s",
        http_filters=[_extension("filters.http.router.v3.Router")],
        route_config={
            "virtual_hosts": [{"name": "relay", "domains": ["*"], "routes": [route]}],
            "validate_clusters": False,
        },
    )


def _dial_tls(identity: TunnelIdentity, key_hash: str, **fields: Any) -> Json:
    kind = "transport_sockets.tls.v3.UpstreamTlsContext"
    return _extension(kind, common_tls_context=_pinned_tls(identity, key_hash), max_session_keys=0, **fields)


def _accept_tls(identity: TunnelIdentity, key_hash: str) -> Json:
    return _extension(
        "transport_sockets.tls.v3.DownstreamTlsContext",
        common_tls_context=_pinned_tls(identity, key_hash),
        require_client_certificate=True,
        disable_stateless_session_resumption=True,
        disable_stateful_session_resumption=True,
    )


def _pinned_tls(identity: TunnelIdentity, key_hash: str) -> Json:
    pem = {
        "certificate_chain": {"inline_string": identity.certificate},
        "private_key": {"inline_string": identity.key},
    }
    return {
        "tls_params": {"tls_minimum_protocol_version": "TLSv1_3", "tls_maximum_protocol_version": "TLSv1_3"},
        "tls_certificates": [pem],
        "validation_context": {"verify_certificate_spki": [encode_key_hash(key_hash)]},
    }
