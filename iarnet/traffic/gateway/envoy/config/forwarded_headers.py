"""The forwarding headers of requests from outside an application, which only trusted proxies may set. No I/O.

Envoy's connection manager either accepts `X-Forwarded-Proto` from all clients or from none. Connections from trusted
proxies therefore get their own filter chain (decision 0212).

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/configuration/http/http_conn_man/headers
"""

from collections.abc import Iterable
from typing import Any, NamedTuple

from envoy.extensions.filters.http.header_mutation.v3.header_mutation_pb2 import HeaderMutation
from envoy.extensions.http.early_header_mutation.header_mutation.v3.header_mutation_pb2 import (
    HeaderMutation as EarlyHeaderMutation,
)
from envoy.extensions.http.original_ip_detection.xff.v3.xff_pb2 import XffConfig

from iarnet.traffic.gateway.envoy.config.filter_chain_matcher import build_cidr_range
from iarnet.traffic.gateway.envoy.config.typed_config import build_envoy_extension_config

FORWARDED_HTTPS = {"name": "x-forwarded-proto", "string_match": {"exact": "https", "ignore_case": True}}
"""Matches a request that a trusted proxy received over HTTPS. On plain HTTP, no other client can set the header."""

_URL_HEADERS = ("forwarded", *(f"x-forwarded-{name}" for name in ("host", "port", "prefix", "scheme", "ssl")))
_ADDRESS_HEADERS = ("x-forwarded-for", "x-real-ip")
# Envoy removes or sets these itself only if it takes the client's address from the connection.
_EDGE_HEADERS = tuple(
    f"x-envoy-{name}"
    for name in (
        *("external-address", "original-path", "original-host", "decorator-operation"),
        *("downstream-service-cluster", "downstream-service-node"),
    )
)
_CLIENT_ADDRESS = {
    "header": {"key": "x-forwarded-for", "value": "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%"},
    "append_action": "OVERWRITE_IF_EXISTS_OR_ADD",
}
_CLIENT_ADDRESS_FILTER = build_envoy_extension_config(
    "envoy.filters.http.header_mutation",
    HeaderMutation(mutations={"request_mutations": [{"append": _CLIENT_ADDRESS}]}),
)


class ExternalClients(NamedTuple):
    """The clients of one filter chain: the `trusted_proxies` (CIDR blocks) if `are_proxies`, otherwise all others."""

    trusted_proxies: tuple[str, ...] = ()
    are_proxies: bool = False


def build_forwarding_options(clients: ExternalClients) -> dict[str, Any]:
    """Build the fields of a connection manager that determine a request's scheme and client address."""
    if not clients.are_proxies:
        # Without a list, an unknown proxy may be in front, so the client's address is appended to its header.
        removed = (*_URL_HEADERS, *(_ADDRESS_HEADERS if clients.trusted_proxies else ()))
        return {"use_remote_address": {"value": True}, **_remove_headers(removed)}
    # The client is the last address in X-Forwarded-For that is not a trusted proxy.
    detection = XffConfig(xff_trusted_cidrs={"cidrs": [*map(build_cidr_range, clients.trusted_proxies)]})
    return {
        "use_remote_address": {"value": False},
        "original_ip_detection_extensions": [
            build_envoy_extension_config("envoy.http.original_ip_detection.xff", detection)
        ],
        **_remove_headers(_EDGE_HEADERS),
    }


def build_forwarding_filters(clients: ExternalClients) -> list[dict[str, Any]]:
    """Build the HTTP filters that reduce `X-Forwarded-For` to the client, who may have invented earlier entries."""
    return [_CLIENT_ADDRESS_FILTER] if clients.are_proxies else []


def _remove_headers(names: Iterable[str]) -> dict[str, Any]:
    mutation = EarlyHeaderMutation(mutations=[{"remove": name} for name in names])
    extension = build_envoy_extension_config("envoy.http.early_header_mutation.header_mutation", mutation)
    return {"early_header_mutation_extensions": [extension]}
