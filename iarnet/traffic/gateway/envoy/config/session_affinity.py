"""Session affinity: routing that keeps a client on one instance (decision 0213). No I/O.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/configuration/http/http_filters/stateful_session_filter
"""

from collections.abc import Sequence
from typing import Any

from envoy.config.route.v3.route_pb2 import RouteConfiguration
from envoy.extensions.filters.http.stateful_session.v3.stateful_session_pb2 import (
    StatefulSession,
    StatefulSessionPerRoute,
)
from envoy.extensions.http.stateful_session.cookie.v3.cookie_pb2 import CookieBasedSessionState

from iarnet.models.traffic import Service
from iarnet.traffic.gateway.envoy.config.typed_config import build_envoy_extension_config, pack_protobuf_any

_FILTER_NAME = "envoy.filters.http.stateful_session"

SESSION_FILTER = {**build_envoy_extension_config(_FILTER_NAME, StatefulSession()), "disabled": True}
"""The HTTP filter. It runs only for the routes that configure it."""


def add_session_affinity(configuration: Any, services: Sequence[Service]) -> Any:
    """Return a route configuration in which each route has the affinity of its targets. The argument is not changed.

    `services` are all those of the application.
    """
    sticky = {service.name: service for service in services if service.session_affinity}
    if not sticky:
        return configuration
    copy = RouteConfiguration()
    copy.CopyFrom(configuration)
    for route in copy.virtual_hosts[0].routes:
        action = route.route
        named = [(each.name, each) for each in action.weighted_clusters.clusters] or [(action.cluster, route)]
        # A cluster is named after its service, up to an `@`.
        targets = [(service, entry) for name, entry in named if (service := sticky.get(name.partition("@")[0]))]
        if targets:
            action.hash_policy.add(connection_properties={"source_ip": True})
        if targets and action.weighted_clusters.clusters:
            # A random choice of the backend would end the session, because its instance is in only one of them.
            action.weighted_clusters.use_hash_policy.value = True
        for service, entry in targets:
            if service.session_affinity == "cookie":
                entry.typed_per_filter_config[_FILTER_NAME].CopyFrom(pack_protobuf_any(_build_cookie(service)))
    return copy


def build_connection_hash_policy(service: Service) -> list[dict[str, Any]]:
    """Build the hash policy of a service's TCP proxy."""
    return [{"source_ip": {}}] if service.session_affinity == "client-ip" else []


def _build_cookie(service: Service) -> Any:
    # Browsers share cookies between the ports of a host. Without a lifetime, this is a session cookie.
    cookie = {"name": f"iarnet.{service.app}.{service.component}.{service.port}", "path": "/"}
    state = build_envoy_extension_config("envoy.http.stateful_session.cookie", CookieBasedSessionState(cookie=cookie))
    return StatefulSessionPerRoute(stateful_session={"session_state": state})
