"""Envoy matchers that decide which clients may connect to a listener and which filter chain handles them.

Per-chain `filter_chain_match` rules would also work, but cost Envoy 3 kB more per listener.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/xds/type/matcher/v3/matcher.proto and the network inputs.
"""

from collections.abc import Sequence
from ipaddress import ip_network
from typing import Any

from envoy.extensions.matching.common_inputs.network.v3.network_inputs_pb2 import (
    ApplicationProtocolInput,
    SourceIPInput,
)
from google.protobuf.wrappers_pb2 import StringValue
from xds.type.matcher.v3.ip_pb2 import IPMatcher  # type: ignore[import-untyped]

from iarnet.traffic.gateway.envoy.config.typed_config import build_envoy_extension_config

OnMatch = dict[str, Any]
"""The result of a match: an action or a nested matcher."""

_QUOTE = "'"
_CHAIN = "filter-chain-name"


def select_filter_chain(name: str) -> OnMatch:
    """Return the action that selects the named filter chain."""
    return {"action": build_envoy_extension_config(_CHAIN, StringValue(value=name))}


def build_http_protocol_matcher(http: OnMatch, other: OnMatch | None) -> OnMatch:
    """Return a matcher that applies `http` to HTTP connections and `other` to the rest; None rejects the rest.

    The HTTP inspector must be the listener's only inspector. It detects only HTTP and reports protocol names in
    quotes, so the matcher tests for the opening quote.
    """
    tree = {
        "input": build_envoy_extension_config("protocol", ApplicationProtocolInput()),
        "prefix_match_map": {"map": {_QUOTE: http}},
    }
    return {"matcher": {"matcher_tree": tree, **({"on_no_match": other} if other else {})}}


def build_cidr_range(cidr: str) -> dict[str, Any]:
    """Convert a CIDR block to Envoy's `CidrRange`."""
    network = ip_network(cidr)
    return {"address_prefix": str(network.network_address), "prefix_len": {"value": network.prefixlen}}


def build_source_subnet_matcher(subnets: Sequence[str], then: OnMatch, other: OnMatch | None = None) -> OnMatch:
    """Return a matcher that applies `then` to clients in `subnets` and `other` to the rest; None rejects the rest.

    Without any subnet, all clients match.
    """
    if not subnets:
        return then
    ranges = IPMatcher(range_matchers=[{"ranges": [*map(build_cidr_range, subnets)], "on_match": then}])
    tree = {
        "input": build_envoy_extension_config("source", SourceIPInput()),
        "custom_match": build_envoy_extension_config("ip", ranges),
    }
    return {"matcher": {"matcher_tree": tree, **({"on_no_match": other} if other else {})}}


def to_root_matcher(on_match: OnMatch) -> dict[str, Any]:
    """Convert an action or nested matcher into a top-level matcher."""
    wrapped: dict[str, Any] = on_match.get("matcher") or {"on_no_match": on_match}
    return wrapped
