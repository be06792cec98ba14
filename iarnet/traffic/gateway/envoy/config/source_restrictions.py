"""Source restrictions of HTTP requests from outside an application. No I/O.

A listener's own matcher is not enough: domains share their listeners, and a route can send a request to another port
than the one at which it arrived. The filter checks the address of the connection, never a forwarded header.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/configuration/http/http_filters/rbac_filter
"""

from collections.abc import Iterable, Sequence
from typing import Any

from envoy.config.route.v3.route_pb2 import RouteConfiguration
from envoy.extensions.filters.http.rbac.v3.rbac_pb2 import RBAC, RBACPerRoute

from iarnet.models.traffic import Service
from iarnet.traffic.gateway.envoy.config.filter_chain_matcher import build_cidr_range
from iarnet.traffic.gateway.envoy.config.typed_config import build_envoy_extension_config, pack_protobuf_any

_FILTER_NAME = "envoy.filters.http.rbac"

RBAC_FILTER = build_envoy_extension_config(_FILTER_NAME, RBAC())
"""The HTTP filter. It has no rules of its own, so it allows every request whose route has none."""


def restrict_route_configuration(configuration: Any, service: Service, services: Sequence[Service]) -> Any:
    """Return the route configuration of a published port with its restrictions. The argument is not changed."""
    if not any(each.allowed_sources for each in services):
        return configuration
    restricted = RouteConfiguration()
    restricted.CopyFrom(configuration)
    restrict_virtual_host(restricted.virtual_hosts[0], service, services)
    return restricted


def restrict_virtual_host(virtual_host: Any, service: Service, services: Sequence[Service]) -> None:
    """Make each route respond with 403 unless `service` and all of the route's targets allow the client.

    `services` are all those of the application.
    """
    sources = {each.name: each.allowed_sources for each in services}
    for route in virtual_host.routes:
        targets = (sources.get(cluster.partition("@")[0], ()) for cluster in _list_clusters(route.route))
        if required := sorted({service.allowed_sources, *targets} - {()}):
            route.typed_per_filter_config[_FILTER_NAME].CopyFrom(pack_protobuf_any(_build_rules(required)))


def _list_clusters(action: Any) -> list[str]:
    """Return the clusters that a route action sends to. Each is named after its service, up to an `@`."""
    weighted, mirrors = action.weighted_clusters.clusters, action.request_mirror_policies
    return [action.cluster, *(each.name for each in weighted), *(each.cluster for each in mirrors)]


def _build_rules(required: Iterable[Sequence[str]]) -> Any:
    """Build the rules that allow a client only if it is in one CIDR block of every list."""
    lists = [{"or_ids": {"ids": [{"direct_remote_ip": build_cidr_range(c)} for c in cidrs]}} for cidrs in required]
    policy = {"permissions": [{"any": True}], "principals": [{"and_ids": {"ids": lists}}]}
    return RBACPerRoute(rbac={"rules": {"action": "ALLOW", "policies": {"sources": policy}}})
