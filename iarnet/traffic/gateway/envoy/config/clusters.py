"""Builders for Envoy clusters (CDS) and their load assignments (EDS), from services and endpoints.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/api-v3/config/cluster/v3/cluster.proto and the neighboring
pages on outlier detection, circuit breakers and endpoints.
"""

from datetime import timedelta
from functools import lru_cache
from pathlib import Path
from typing import Any, NamedTuple

from envoy.config.cluster.v3.cluster_pb2 import Cluster
from envoy.config.endpoint.v3.endpoint_pb2 import ClusterLoadAssignment
from envoy.extensions.upstreams.http.v3.http_protocol_options_pb2 import HttpProtocolOptions
from google.protobuf.struct_pb2 import Struct, Value

from iarnet.models.component import CircuitBreakerLimits, HealthCheck, OutlierDetection, SessionAffinity
from iarnet.models.traffic import HTTP_PROTOCOLS, Endpoint, EndpointState, PortProtocol, Service
from iarnet.traffic.gateway.envoy.config.health_checks import build_health_check
from iarnet.traffic.gateway.envoy.config.stats_matcher import stats_inclusion_metadata
from iarnet.traffic.gateway.envoy.config.tunnel_protocol import HANDSHAKE_CLIENT
from iarnet.traffic.gateway.envoy.config.typed_config import pack_protobuf_any
from iarnet.traffic.gateway.envoy.stats import circuit_breakers, parser

CONNECT_TIMEOUT_S = 1
"""Instances are one bridge away, so one that takes longer to connect is down and the next one is tried."""

_REMOTE_TIMEOUT_S, _SHORT_REMOTE_TIMEOUT_S = 2, 1.2

UPSTREAM_IDLE_TIMEOUT_S = 1
"""Idle timeout of reusable connections to instances.

It is shorter than the keep-alive timeout of application servers (gunicorn 2 s, Node.js and uvicorn 5 s): a request
sent on a closing connection is lost and can't be retried safely.
"""

MAX_HEADERS = 1000

KEEPALIVE_IDLE_S, KEEPALIVE_INTERVAL_S = 60, 5
KEEPALIVE_PROBES = 9
"""Number of unanswered TCP keepalive probes before a peer counts as dead.

Linux sends all probes that are due within 2 seconds in one burst, and its queue between containers
(`net.core.netdev_max_backlog`) holds 1,000 packets and drops the rest. With three probes, 12 % of 100,000 idle
connections were lost.
"""

_HEALTH_STATUS: dict[EndpointState, str] = {
    "active": "HEALTHY",
    "suspended": "UNHEALTHY",
    "draining": "DRAINING",
    "held": "DRAINING",
}

_UNLIMITED = 1_000_000

NO_LIMITS = {
    "thresholds": [
        {name: {"value": _UNLIMITED} for name in ("max_connections", "max_pending_requests", "max_requests")}
    ]
}
"""Circuit breakers that never open. Envoy's default limits are 1,024."""

_REMOTE_MATCH = Struct(fields={"remote": Value(bool_value=True)})
_REMOTE_SOCKET = {"name": "remote", "match": _REMOTE_MATCH, "transport_socket": HANDSHAKE_CLIENT}

_DEFAULT_OUTLIER_DETECTION = {
    # Eject only on connection failures. Any response, even a 503, comes from the application.
    "split_external_local_origin_errors": True,
    "consecutive_local_origin_failure": {"value": 3},
    "enforcing_consecutive_local_origin_failure": {"value": 100},
    "enforcing_consecutive_5xx": {"value": 0},
    "enforcing_consecutive_gateway_failure": {"value": 0},
    "enforcing_success_rate": {"value": 0},
    "enforcing_local_origin_success_rate": {"value": 0},
    # An ejected endpoint returns only at the end of an interval.
    "interval": timedelta(milliseconds=500),
    "base_ejection_time": timedelta(seconds=1),
    "max_ejection_time": timedelta(seconds=2),
    # The percentage counts all endpoints, whatever their state. With two endpoints none can be ejected, so a
    # placeholder is added when both are meant to stay. A stream that an instance resets counts like a refused
    # connection, which must not eject the only active endpoint while another one drains. With two other endpoints it
    # can be ejected, and requests then wait.
    "max_ejection_percent": {"value": 49},
}

IMMEDIATE_HEALTH = {
    # Disable panic mode, which routes to all endpoints, even suspended ones, when few are healthy.
    "healthy_panic_threshold": {"value": 0},
    # By default a health change takes up to a second to reach the worker threads.
    "update_merge_window": timedelta(0),
    # Distinguishes an endpoint that has not been checked yet from one that fails its check.
    "ignore_new_hosts_until_first_hc": True,
}

_NO_HEALTH_CHECK = {"disable_active_health_check": True}

NO_SPILLOVER = {"overprovisioning_factor": {"value": 1_000_000}}
"""Keeps all traffic on a priority level as long as it has one healthy endpoint.

By default traffic spills over to the next level when less than 72 % of the endpoints are healthy.
"""

TCP_KEEPALIVE = {
    "keepalive_time": {"value": KEEPALIVE_IDLE_S},
    "keepalive_interval": {"value": KEEPALIVE_INTERVAL_S},
    "keepalive_probes": {"value": KEEPALIVE_PROBES},
}

_NO_TIME_WAIT = {"socket_options": [{"level": 6, "name": 8, "int_value": -1, "state": "STATE_PREBIND"}]}
"""`TCP_LINGER2` of -1 (tcp(7)): Linux frees a closed socket once its data and its FIN have been acknowledged.

Otherwise each connection holds a port for a minute, which allows only 470 new connections per second to an instance.
"""


class RemoteAddress(NamedTuple):
    """The listener through which one port of a remote instance is reached. Only a UDP listener has an IP address."""

    instance: str
    listener: str
    udp_ip: str = ""
    udp_port: int = 0


def get_remote_timeout_s(fails_fast: bool) -> float:
    """Return how long another gateway may take to answer. A new connection needs three round trips.

    With `fails_fast`, a request that meets a silent host in each of two tiers is delayed by less than 3 s.
    """
    return _SHORT_REMOTE_TIMEOUT_S if fails_fast else _REMOTE_TIMEOUT_S


def cluster_name(service: Service, revision: int | None = None) -> str:
    """Return the name of a service's Envoy cluster, or of the cluster for one of its revisions."""
    return service.name if revision is None else f"{service.name}@r{revision}"


def http1_cluster_name(name: str) -> str:
    """Return the name of a cluster's HTTP/1.1-only variant, which serves requests that arrive through a domain."""
    return f"{name}@h1"


@lru_cache(maxsize=10_000)
def build_cluster(
    name: str,
    *,
    protocol: PortProtocol,
    http2: bool = True,
    check: HealthCheck | None = None,
    limits: CircuitBreakerLimits | None = None,
    ejection: OutlierDetection | None = None,
    health_log: Path | None = None,
    has_tunnels: bool = False,
    fails_fast: bool = False,
    session_affinity: SessionAffinity | None = None,
    keep_alive: bool = False,
) -> Any:
    """Build an Envoy cluster. Its endpoints are delivered separately, so changing one affects no other connection.

    Args:
        name: Cluster name.
        protocol: Protocol of the service.
        http2: If false, instances receive HTTP/1.1 even from HTTP/2 clients.
        check: Active health check that an endpoint must pass before it receives requests.
        limits: Circuit breaker limits; unlimited by default.
        ejection: Outlier detection by 5xx responses, which replaces ejection on connection failures.
        health_log: File to which Envoy appends health check events.
        has_tunnels: Whether the cluster may have remote endpoints.
        fails_fast: See `get_remote_timeout_s`.
        session_affinity: With `client-ip`, endpoints are chosen by consistent hashing.
        keep_alive: Whether a connection to an instance carries more than one request. With gRPC, it always does.
    """
    uses_http = protocol in HTTP_PROTOCOLS or _is_grpc_check(check)
    has_handshake = has_tunnels and protocol in HTTP_PROTOCOLS
    is_single_use = uses_http and not (keep_alive or protocol == "grpc" or _is_grpc_check(check))
    stat_names = [
        *parser.traffic_stat_names(name, protocol),
        *(circuit_breakers.breaker_stat_names(name) if limits else []),
    ]
    return Cluster(
        name=name,
        metadata=stats_inclusion_metadata(stat_names),
        type="EDS",
        eds_cluster_config={"eds_config": {"ads": {}, "resource_api_version": "V3"}},
        connect_timeout=timedelta(seconds=get_remote_timeout_s(fails_fast) if has_handshake else CONNECT_TIMEOUT_S),
        # LEAST_REQUEST picks the less busy of two random endpoints: slow ones get less, and long-lived connections
        # spread evenly.
        lb_policy="RING_HASH" if session_affinity == "client-ip" else "LEAST_REQUEST",
        common_lb_config=IMMEDIATE_HEALTH,
        circuit_breakers=_circuit_breakers(limits or CircuitBreakerLimits()),
        outlier_detection=_DEFAULT_OUTLIER_DETECTION | _eject_on_5xx(ejection)
        if ejection
        else _DEFAULT_OUTLIER_DETECTION,
        health_checks=[build_health_check(check, health_log)] if check else [],
        # By default a removed endpoint stays in the cluster for as long as it is healthy.
        ignore_health_on_host_removal=True,
        upstream_connection_options={"tcp_keepalive": TCP_KEEPALIVE},
        transport_socket_matches=[_REMOTE_SOCKET] if has_handshake else [],
        upstream_bind_config=_NO_TIME_WAIT if is_single_use else None,
        typed_extension_protocol_options=build_http_options(check, http2=http2, is_single_use=is_single_use)
        if uses_http
        else {},
    )


def _circuit_breakers(limits: CircuitBreakerLimits) -> dict[str, Any]:
    """Build circuit breaker thresholds. Each applies across all of Envoy's worker threads."""
    thresholds = {
        "max_connections": limits.connections,
        "max_pending_requests": limits.pending,
        "max_requests": limits.requests,
        "max_retries": limits.retries,
    }
    return {"thresholds": [{name: {"value": value or _UNLIMITED} for name, value in thresholds.items()}]}


def _eject_on_5xx(ejection: OutlierDetection) -> dict[str, Any]:
    """Build outlier detection that ejects on 5xx responses only.

    Envoy has a single ejection time for all causes, and it counts a stream reset by the server as a lost connection.
    """
    duration = timedelta(seconds=ejection.for_s)
    return {
        "consecutive_5xx": {"value": ejection.after},
        "enforcing_consecutive_5xx": {"value": 100},
        "enforcing_consecutive_local_origin_failure": {"value": 0},
        "base_ejection_time": duration,
        "max_ejection_time": duration,
        "max_ejection_percent": {"value": ejection.percent},
        # An instance that fails requests may still pass its health check.
        "successful_active_health_check_uneject_host": {"value": False},
    }


def build_http_options(check: HealthCheck | None, *, http2: bool, is_single_use: bool = False) -> dict[str, Any]:
    """Build the upstream HTTP options. By default an instance receives the protocol that its client uses.

    With `is_single_use`, each request gets a new connection, which the server cannot be closing (decision 0282).
    """
    # The idle timeout would cut off a health check that is waiting for its response.
    limit = "max_connection_duration" if check and check.type in ("http", "grpc") else "idle_timeout"
    options = HttpProtocolOptions(
        **_http_versions(check, http2=http2),
        common_http_protocol_options={
            limit: timedelta(seconds=UPSTREAM_IDLE_TIMEOUT_S),
            "max_headers_count": {"value": MAX_HEADERS},
            "max_requests_per_connection": {"value": 1} if is_single_use else None,
        },
    )
    return {"envoy.extensions.upstreams.http.v3.HttpProtocolOptions": pack_protobuf_any(options)}


def _http_versions(check: HealthCheck | None, *, http2: bool) -> dict[str, Any]:
    if _is_grpc_check(check):  # Envoy allows gRPC health checks only on explicit HTTP/2 clusters
        return {"explicit_http_config": {"http2_protocol_options": {}}}
    if http2:
        return {"use_downstream_protocol_config": {"http_protocol_options": {}, "http2_protocol_options": {}}}
    return {"explicit_http_config": {"http_protocol_options": {}}}


def _is_grpc_check(check: HealthCheck | None) -> bool:
    return check is not None and check.type == "grpc"


@lru_cache(maxsize=2_000)
def build_load_assignment(
    name: str,
    port: int,
    endpoints: tuple[Endpoint, ...],
    ejection: OutlierDetection | None,
    remote: tuple[RemoteAddress, ...] = (),
) -> Any:
    """Build a cluster's load assignment: the address, health status and weight of each endpoint.

    A held endpoint receives no new requests but can finish those in flight. While one is held and no active endpoint
    is healthy, new requests wait: they retry against placeholder addresses at a lower priority, which Envoy uses only
    while the higher priority has no healthy endpoint. If `ejection` is set, connection failures eject nothing, so no
    placeholders are added to account for them. `remote` locates the endpoints on other providers.
    """
    remote_by_instance = {address.instance: address for address in remote}
    by_address: dict[tuple[str, str], Endpoint] = {}
    for endpoint in sorted(endpoints, key=lambda e: (e.state == "active", e.instance)):
        # A reused address belongs to the active endpoint.
        by_address[endpoint.provider_id, endpoint.address] = endpoint
    unique = sorted(by_address.values(), key=lambda e: e.instance)
    queues_requests = any(e.state == "held" for e in endpoints)
    hosts = [_lb_endpoint(e, port, remote_by_instance.get(e.instance)) for e in unique]
    if ejection is None:
        active = [e for e in unique if e.state == "active"]
        queues_requests = queues_requests or (len(active) == 1 and len(unique) > 2)
        hosts += (
            [_unhealthy_placeholder()]
            if len(active) == len(unique) == 2 and active[0].revision == active[1].revision
            else []
        )
    groups: list[dict[str, Any]] = [{"lb_endpoints": hosts}] if hosts else []
    if queues_requests:
        groups.append({"lb_endpoints": build_retry_placeholders(len(hosts) + 1), "priority": 1})
    return ClusterLoadAssignment(cluster_name=name, endpoints=groups, policy=NO_SPILLOVER)


def _unhealthy_placeholder() -> dict[str, Any]:
    """Build a placeholder that counts toward the ejection percentage but receives no traffic."""
    return {**build_retry_placeholders(1)[0], "health_status": "UNHEALTHY"}


def build_retry_placeholders(count: int) -> list[dict[str, Any]]:
    """Build placeholders that refuse connections immediately, so requests retry until an endpoint is active.

    Nothing can listen on port 0. The stopped instance's address is unsuitable: it may have been reassigned, and
    connections to an unassigned address fail only by timeout. Callers ask for one more placeholder than there are
    other endpoints, so that outlier detection, which ejects up to half of all endpoints, always leaves one.
    """
    return [
        {
            "endpoint": {
                "address": build_socket_address(f"127.0.0.{n + 1}", 0),
                "health_check_config": _NO_HEALTH_CHECK,
            },
            "health_status": "HEALTHY",
        }
        for n in range(count)
    ]


def _lb_endpoint(endpoint: Endpoint, port: int, remote: RemoteAddress | None) -> dict[str, Any]:
    """Build an endpoint entry.

    Suspended endpoints are not health-checked, so readmission triggers an immediate check. Remote endpoints are
    checked by their own gateway.
    """
    is_checked = endpoint.state != "suspended" and not remote
    return {
        "endpoint": {
            "address": _remote_address(remote) if remote else build_socket_address(endpoint.address, port),
            "hostname": endpoint.instance,  # only used to identify it in the admin API
            "health_check_config": {"hostname": f"{endpoint.address}:{port}"} if is_checked else _NO_HEALTH_CHECK,
        },
        "metadata": {"filter_metadata": {"envoy.transport_socket_match": _REMOTE_MATCH}} if remote else None,
        "health_status": _HEALTH_STATUS[endpoint.state],
        "load_balancing_weight": {"value": endpoint.weight},
    }


def _remote_address(remote: RemoteAddress) -> dict[str, Any]:
    if remote.udp_ip:
        return build_socket_address(remote.udp_ip, remote.udp_port)
    return build_internal_address(remote.listener)


def build_internal_address(listener: str) -> dict[str, Any]:
    """Build the Envoy `Address` of an internal listener."""
    return {"envoy_internal_address": {"server_listener_name": listener}}


def build_socket_address(address: str, port: int) -> dict[str, Any]:
    """Build the Envoy `Address` of an IP address and a port."""
    return {"socket_address": {"address": address, "port_value": port}}
