"""Selection of the stats that Envoy keeps for a cluster or listener.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/configuration/advanced/metadata_configurations
"""

from collections.abc import Iterable
from typing import Any

from envoy.config.metrics.v3.stats_pb2 import StatsMatcher

from iarnet.traffic.gateway.envoy.config.typed_config import pack_protobuf_any


def stats_inclusion_metadata(names: Iterable[str]) -> dict[str, Any]:
    """Return metadata that makes Envoy keep only the named stats and those nested below them.

    Every pattern is a prefix that ends in a dot. With any other kind of pattern, Envoy remembers each excluded stat
    for the lifetime of the cluster or listener.
    """
    patterns = [{"prefix": f"{name}."} for name in names]
    return {
        "typed_filter_metadata": {
            "envoy.stats_matcher": pack_protobuf_any(StatsMatcher(inclusion_list={"patterns": patterns}))
        }
    }
