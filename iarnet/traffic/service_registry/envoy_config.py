"""The configuration of the service gateway, which Envoy reads from files. No I/O.

The node calls services through a private Unix socket, and selects one by the `Host` header. Direct callers use a TCP
listener, and select one by a path prefix together with its key.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/api-v3/config/cluster/v3/cluster.proto
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from iarnet.models.service_registry import Origin, ServiceId
from iarnet.traffic.gateway.envoy.process.paths import EnvoyPaths
from iarnet.traffic.service_registry.targets import KEY_HEADER, Target, Upstream

Json = dict[str, Any]

ERROR_HEADER = "x-iarnet-gateway-error"
"""Set on the responses that Envoy generates, to its response flags, such as `UH`."""
DIRECT_LISTENER = "direct"
CONNECT_TIMEOUT_S = 3.0

_TYPE_PREFIX = "type.googleapis.com/envoy."
_HEALTH_TIMEOUT_S = 3.0
_UNHEALTHY_THRESHOLD = 2
_MAX_DIRECT_CONNECTIONS = 8192
_UNLIMITED = 1_000_000
_KEEPALIVE_S = 1
"""Shorter than the keep-alive timeout of application servers: a request on a closing connection is lost."""


class DirectListener(NamedTuple):
    """The address for direct calls, and the files of its certificate and key if it uses TLS."""

    host: str
    port: int
    tls_files: tuple[Path, Path] | None = None


def get_call_socket(paths: EnvoyPaths) -> Path:
    """Return the socket through which the node calls services."""
    return paths.sockets / "calls.sock"


def get_resource_file(paths: EnvoyPaths, name: str) -> Path:
    """Return the file of one of the results of `build_resources`. Envoy reloads it when it is replaced."""
    return paths.directory / f"{name}.json"


def format_call_host(service: ServiceId) -> str:
    """Return the `Host` header that selects a service. A path prefix could be left with `..`."""
    return f"{service.name}.{service.project}"


def build_bootstrap(paths: EnvoyPaths) -> Json:
    """Build the bootstrap configuration. It needs no xDS server, so direct calls work while the node is down."""
    calls = {
        "name": "calls",
        "address": {"pipe": {"path": str(get_call_socket(paths)), "mode": 0o600}},
        "filter_chains": [{"filters": [_connection_manager(paths, "calls")]}],
    }
    return {
        "node": {"id": "services", "cluster": "iarnet"},
        "admin": {"address": {"pipe": {"path": str(paths.admin), "mode": 0o600}}},
        "static_resources": {"listeners": [calls]},
        "dynamic_resources": {"cds_config": _source(paths, "clusters"), "lds_config": _source(paths, "listeners")},
    }


def build_resources(
    paths: EnvoyPaths, upstreams: Sequence[Upstream], listener: DirectListener, ca_file: str
) -> dict[str, list[Json]]:
    """Build the contents of each file, in the order in which to write them. `ca_file` verifies HTTPS servers."""
    exposed = [each for each in upstreams if each.key]
    calls = [
        {"name": str(each.service), "domains": [format_call_host(each.service)], "routes": [_route(each, "/")]}
        for each in upstreams
    ]
    # A missing service and a wrong key get the same response.
    refusal = {"status": 401, "body": {"inline_string": "Unknown service or wrong X-IARNet-Key.\n"}}
    routes = [*map(_direct_route, exposed), {"match": {"prefix": ""}, "direct_response": refusal}]
    return {
        "clusters": [_cluster(each, ca_file) for each in upstreams],
        "calls": [_route_configuration("calls", calls)],
        "direct": [_route_configuration("direct", [{"name": "direct", "domains": ["*"], "routes": routes}])],
        "listeners": [_direct_listener(paths, listener)] if exposed else [],
    }


def _cluster(upstream: Upstream, ca_file: str) -> Json:
    target, name = upstream.target, str(upstream.service)
    breaker = target.circuit_breaker
    limits = dict.fromkeys(("max_pending_requests", "max_requests", "max_retries"), breaker.max_requests)
    # At the limit of connections, Envoy would queue a request instead of refusing it.
    limits["max_connections"] = _UNLIMITED
    # An idle timeout would cut off a health check that is waiting for its response.
    keepalive = "max_connection_duration" if target.health_path else "idle_timeout"
    options = _typed(
        "extensions.upstreams.http.v3.HttpProtocolOptions",
        explicit_http_config={"http_protocol_options": {}},
        common_http_protocol_options={keepalive: _duration(_KEEPALIVE_S)},
    )
    tls_hosts = sorted({origin.host for origin, _ in upstream.addresses if origin.scheme == "https"})
    endpoints = [_endpoint(origin, address) for origin, address in upstream.addresses]
    return _typed(
        "config.cluster.v3.Cluster",
        name=name,
        type="STATIC",
        connect_timeout=_duration(CONNECT_TIMEOUT_S),
        lb_policy="LEAST_REQUEST",
        # Without panic mode, a service whose endpoints all fail gets no calls.
        common_lb_config={"healthy_panic_threshold": {"value": 0}, "update_merge_window": "0s"},
        circuit_breakers={"thresholds": [limits]},
        load_assignment={"cluster_name": name, "endpoints": [{"lb_endpoints": endpoints}]},
        transport_socket_matches=[_match_tls(host, ca_file) for host in tls_hosts],
        typed_extension_protocol_options={"envoy.extensions.upstreams.http.v3.HttpProtocolOptions": options},
        **_build_checks(target),
    )


def _build_checks(target: Target) -> Json:
    interval, open_time = _duration(target.health_interval_s), _duration(target.circuit_breaker.open_s)
    http = {
        "path": target.health_path,
        "expected_statuses": [{"start": 200, "end": 400}],
        "retriable_statuses": [{"start": 400, "end": 600}],
    }
    check = {
        "timeout": _duration(_HEALTH_TIMEOUT_S),
        "interval": interval,
        # By default an endpoint without traffic is checked only once a minute.
        "no_traffic_interval": interval,
        "unhealthy_threshold": _UNHEALTHY_THRESHOLD,
        "healthy_threshold": 1,
        "reuse_connection": False,
        **({"http_health_check": http} if target.health_path else {"tcp_health_check": {}}),
    }
    ejection = {
        "consecutive_gateway_failure": target.circuit_breaker.failures,
        "enforcing_consecutive_gateway_failure": 100,
        # One caller's bad requests may cause a 500, and must not cut off the others.
        "enforcing_consecutive_5xx": 0,
        "enforcing_success_rate": 0,
        "interval": "0.5s",
        "base_ejection_time": open_time,
        "max_ejection_time": open_time,
        "max_ejection_percent": 100,
        "successful_active_health_check_uneject_host": False,
    }
    return {"health_checks": [check], "outlier_detection": ejection}


def _endpoint(origin: Origin, address: str) -> Json:
    match = {"tls": origin.host} if origin.scheme == "https" else {}
    return {
        "endpoint": {
            "address": {"socket_address": {"address": address, "port_value": origin.port}},
            "hostname": origin.authority,
            "health_check_config": {"hostname": origin.authority},
        },
        "metadata": {"filter_metadata": {"envoy.transport_socket_match": match}},
    }


def _match_tls(host: str, ca_file: str) -> Json:
    is_address = ":" in host or host.replace(".", "").isdecimal()
    name = {"san_type": "IP_ADDRESS" if is_address else "DNS", "matcher": {"exact": host.removesuffix(".")}}
    context = _typed(
        "extensions.transport_sockets.tls.v3.UpstreamTlsContext",
        sni="" if is_address else host.removesuffix("."),
        common_tls_context={
            # Envoy's clients stop at TLS 1.2 by default.
            "tls_params": {"tls_maximum_protocol_version": "TLSv1_3"},
            "validation_context": {"trusted_ca": {"filename": ca_file}, "match_typed_subject_alt_names": [name]},
        },
    )
    return {
        "name": f"tls-{host}",
        "match": {"tls": host},
        "transport_socket": {"name": "tls", "typed_config": context},
    }


def _route(upstream: Upstream, prefix: str) -> Json:
    target = upstream.target
    other_host = _typed("extensions.retry.host.previous_hosts.v3.PreviousHostsPredicate")
    action = {
        "cluster": str(upstream.service),
        "prefix_rewrite": "/",
        "timeout": _duration(target.timeout_s),
        **({"host_rewrite_literal": target.host_header} if target.host_header else {"auto_host_rewrite": True}),
        "retry_policy": {
            # Retry only requests that certainly did not reach the server.
            "retry_on": "connect-failure,reset-before-request",
            "num_retries": 2,
            "retry_host_predicate": [{"name": "previous_hosts", "typed_config": other_host}],
            "host_selection_retry_max_attempts": 10,
        },
    }
    return {
        "match": {"prefix": prefix},
        "route": action,
        "request_headers_to_remove": [KEY_HEADER, "x-envoy-external-address"],
        # The node repeats a call because of this header. Envoy adds its own after the removal.
        "response_headers_to_remove": [ERROR_HEADER],
    }


def _direct_route(upstream: Upstream) -> Json:
    route = _route(upstream, f"/{upstream.service}/")
    route["match"]["headers"] = [{"name": KEY_HEADER, "string_match": {"exact": upstream.key}}]
    return route


def _route_configuration(name: str, hosts: list[Json]) -> Json:
    return _typed("config.route.v3.RouteConfiguration", name=name, virtual_hosts=hosts)


def _direct_listener(paths: EnvoyPaths, listener: DirectListener) -> Json:
    limit = _typed(
        "extensions.filters.network.connection_limit.v3.ConnectionLimit",
        stat_prefix="direct",
        max_connections=_MAX_DIRECT_CONNECTIONS,
    )
    chain: Json = {"filters": [{"name": "limit", "typed_config": limit}, _connection_manager(paths, "direct")]}
    if listener.tls_files:
        certificate, key = ({"filename": str(path)} for path in listener.tls_files)
        context = _typed(
            "extensions.transport_sockets.tls.v3.DownstreamTlsContext",
            common_tls_context={"tls_certificates": [{"certificate_chain": certificate, "private_key": key}]},
        )
        chain["transport_socket_connect_timeout"] = "10s"
        chain["transport_socket"] = {"name": "tls", "typed_config": context}
    return _typed(
        "config.listener.v3.Listener",
        name=DIRECT_LISTENER,
        address={"socket_address": {"address": listener.host, "port_value": listener.port}},
        # With SO_REUSEPORT, two nodes could bind the same port and each receive some of the calls.
        enable_reuse_port=False,
        connection_balance_config={"exact_balance": {}},
        filter_chains=[chain],
    )


def _connection_manager(paths: EnvoyPaths, name: str) -> Json:
    router = _typed("extensions.filters.http.router.v3.Router", suppress_envoy_headers=True)
    flags = {"header": {"key": ERROR_HEADER, "value": "%RESPONSE_FLAGS%"}}
    manager = _typed(
        "extensions.filters.network.http_connection_manager.v3.HttpConnectionManager",
        stat_prefix=name,
        rds={"route_config_name": name, "config_source": _source(paths, name)},
        http_filters=[{"name": "router", "typed_config": router}],
        # Every caller counts as external, so none can change timeouts and retries with `x-envoy-` headers.
        use_remote_address=True,
        skip_xff_append=name == "calls",
        request_headers_timeout="60s",
        common_http_protocol_options={"idle_timeout": "300s"},
        # A route's timeout starts only at the end of the request, and may be longer than the default of 5 minutes.
        stream_idle_timeout="3600s",
        server_header_transformation="PASS_THROUGH",
        local_reply_config={"mappers": [{"filter": {"response_flag_filter": {}}, "headers_to_add": [flags]}]},
    )
    return {"name": "http", "typed_config": manager}


def _source(paths: EnvoyPaths, name: str) -> Json:
    return {"path_config_source": {"path": str(get_resource_file(paths, name))}}


def _typed(kind: str, /, **fields: Any) -> Json:
    return {"@type": _TYPE_PREFIX + kind, **fields}


def _duration(seconds: float) -> str:
    return f"{seconds:.3f}s"
