"""Builder for Envoy route configurations (RDS), which select the cluster for each request.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/api-v3/config/route/v3/route_components.proto
"""

import re
from collections.abc import Iterable, Sequence
from datetime import timedelta
from functools import lru_cache
from typing import Any

from envoy.config.route.v3.route_pb2 import RouteConfiguration
from envoy.extensions.retry.host.previous_hosts.v3.previous_hosts_pb2 import PreviousHostsPredicate

from iarnet.models.traffic import Route, RouteBackend, Service
from iarnet.planning.route_resolution import ResolvedRoute
from iarnet.traffic.gateway.envoy.config.clusters import cluster_name
from iarnet.traffic.gateway.envoy.config.typed_config import build_envoy_extension_config

DEFAULT_RETRIES = 240
RETRY_BASE_INTERVAL = timedelta(milliseconds=5)
RETRY_MAX_INTERVAL = timedelta(milliseconds=250)
"""Each retry delay is random, below a bound that doubles from the base interval up to this maximum.

All retries take about 30 s, which is how long a request waits for the replacement of a held endpoint.
"""

_NO_TIMEOUT = timedelta(0)


@lru_cache(maxsize=32)  # small, because an entry can hold thousands of routes
def build_route_configuration(name: str, service: Service, routes: tuple[ResolvedRoute[Service], ...]) -> Any:
    """Build a listener's route configuration. `service` gets every request that none of its `routes` matches."""
    return RouteConfiguration(
        name=name,
        virtual_hosts=[
            {
                "name": f"{service.app}/{service.component}",
                "domains": ["*"],
                "routes": [
                    *(_route(resolved) for resolved in _by_precedence(routes) if resolved.backends),
                    {"match": {"prefix": "/"}, "route": {"cluster": cluster_name(service), "timeout": _NO_TIMEOUT}},
                ],
                "retry_policy": _retry_policy(DEFAULT_RETRIES),
            }
        ],
        validate_clusters={"value": False},
    )


def _by_precedence(routes: Iterable[ResolvedRoute[Service]]) -> list[ResolvedRoute[Service]]:
    """Sort routes most specific first, because Envoy uses the first match."""
    return sorted(routes, key=lambda x: (-_count_conditions(x.route), -len(x.route.path), x.route.id))


def _count_conditions(route: Route) -> int:
    return len(route.headers) + len(route.cookies) + bool(route.hosts) + (route.path != "/")


def _route(resolved: ResolvedRoute[Service]) -> dict[str, Any]:
    route = resolved.route
    action: dict[str, Any] = {
        **_destination(resolved.backends),
        "timeout": _NO_TIMEOUT if route.timeout_s is None else timedelta(seconds=route.timeout_s),
    }
    if resolved.mirror is not None:
        action["request_mirror_policies"] = [
            {"cluster": cluster_name(resolved.mirror), "disable_shadow_host_suffix_append": True}
        ]
    if route.retries is not None:
        action["retry_policy"] = _retry_policy(route.retries)
    return {"name": route.id, "stat_prefix": route.id, "match": _match(route), "route": action}


def _retry_policy(retries: int) -> dict[str, Any]:
    return {
        # Retry only requests that certainly did not reach the application.
        "retry_on": "connect-failure,refused-stream,reset-before-request",
        "num_retries": {"value": retries},
        "retry_back_off": {"base_interval": RETRY_BASE_INTERVAL, "max_interval": RETRY_MAX_INTERVAL},
        "retry_host_predicate": [
            build_envoy_extension_config("envoy.retry_host_predicates.previous_hosts", PreviousHostsPredicate())
        ],
        "host_selection_retry_max_attempts": 3,
    }


def _destination(backends: Sequence[tuple[Service, RouteBackend]]) -> dict[str, Any]:
    weighted = [(cluster_name(service, backend.revision), backend.weight) for service, backend in backends]
    if len(weighted) == 1:
        return {"cluster": weighted[0][0]}
    return {"weighted_clusters": {"clusters": [{"name": n, "weight": {"value": w}} for n, w in weighted]}}


def _match(route: Route) -> dict[str, Any]:
    # Match whole path segments: `/api` matches `/api` and `/api/x`, but not `/apix`.
    path = route.path.rstrip("/")
    return {
        **({"path_separated_prefix": path} if path else {"prefix": "/"}),
        "headers": [
            *([_header(":authority", safe_regex=_authority_regex(route.hosts))] if route.hosts else []),
            *(_header(name, exact=value) for name, value in sorted(route.headers.items())),
            *(
                _header("cookie", safe_regex=_cookie_regex(name, value))
                for name, value in sorted(route.cookies.items())
            ),
        ],
    }


def _header(name: str, *, exact: str | None = None, safe_regex: str = "") -> dict[str, Any]:
    value = {"safe_regex": {"regex": safe_regex}} if exact is None else {"exact": exact}
    return {"name": name, "string_match": value}


def _authority_regex(hosts: Iterable[str]) -> str:
    """Return a regex that matches the hosts on any port, ignoring case (RFC 9110, section 4.2.3).

    `*.` matches one or more labels, as in Envoy's virtual host domains.
    """
    names = (r"[^:]+\." + re.escape(h[2:]) if h.startswith("*.") else re.escape(h) for h in hosts)
    return rf"(?i)({'|'.join(names)})(:\d+)?"


def _cookie_regex(name: str, value: str) -> str:
    """Return a regex that finds one cookie pair (RFC 6265, section 4.2.1). Envoy matches the whole header value."""
    return rf"(.*;\s*)?{re.escape(name)}={re.escape(value)}(\s*;.*)?"
