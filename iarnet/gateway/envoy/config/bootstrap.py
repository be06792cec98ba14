"""What an Envoy is started with: options, and a bootstrap that leads it to us for the rest."""

from pathlib import Path
from typing import Any

from iarnet.gateway.envoy.config.access_log import share
from iarnet.gateway.envoy.process.paths import Place

ENVIRONMENT = "GLIBC_TUNABLES=glibc.pthread.rseq=0"
"""Envoy's allocator keeps free memory by CPU, and only by thread where glibc has registered for the kernel's
restartable sequences before it: https://github.com/google/tcmalloc/issues/144."""

_FLUSH_MS = 200
# A connection to a node that is gone fails at once on a unix socket: this is how soon a new one is found.
_BACK_OFF = {"base_interval": "0.05s", "max_interval": "0.5s"}
# Many small answers in a row are a flood to the guard against hostile servers; this one is ours.
_NO_FLOOD = dict.fromkeys(
    (
        "max_inbound_window_update_frames_per_data_frame_sent",
        "max_consecutive_inbound_frames_with_empty_payload",
        "max_outbound_frames",
        "max_outbound_control_frames",
    ),
    1 << 30,
)

# By default a route with six hosts, or a cookie of 73 characters, is too much.
_LONG_PATTERNS = dict.fromkeys(("re2.max_program_size.error_level", "re2.max_program_size.warn_level"), 1 << 20)


def options(concurrency: int) -> list[str]:
    return [
        *(("--concurrency", str(concurrency)) if concurrency else ("--cpuset-threads",)),
        *("--disable-hot-restart", "--log-level", "warn", "--component-log-level", "config:error"),
        *("--file-flush-interval-msec", str(_FLUSH_MS)),
        # By default it looks through all that we send for fields that it does not know, a sixth of the time it takes.
        "--ignore-unknown-dynamic-fields",
    ]


def bootstrap(where: Place, access_log: float) -> dict[str, Any]:
    """With which an Envoy starts whose sockets are there."""
    ads = {
        "api_type": "DELTA_GRPC",
        "transport_api_version": "V3",
        "set_node_on_first_message_only": True,
        "grpc_services": [{"envoy_grpc": {"cluster_name": "ads", "retry_policy": {"retry_back_off": _BACK_OFF}}}],
    }
    from_ads = {"ads": {}, "resource_api_version": "V3"}
    return {
        "node": {"id": "gateway", "cluster": "iarnet"},
        "admin": {"address": {"pipe": {"path": str(where.admin), "mode": 0o600}}},
        "dynamic_resources": {"ads_config": ads, "cds_config": from_ads, "lds_config": from_ads},
        "static_resources": {"clusters": [_ads_cluster(where.ads)]},
        "stats_config": {"stats_matcher": {"inclusion_list": {"patterns": _STATS}}},
        "layered_runtime": {
            "layers": [
                {"name": "bootstrap", "static_layer": {**share(access_log), **_LONG_PATTERNS}},
                {"name": "admin", "admin_layer": {}},
            ]
        },
        # A cluster that has no traffic yet needs no counters of it, and is nothing to the threads that carry traffic.
        "deferred_stat_options": {"enable_deferred_creation_stats": True},
        "cluster_manager": {"enable_deferred_cluster_creation": True},
    }


# Clusters and listeners of apps say themselves what is kept of theirs. The counters of each endpoint are none in this
# sense: they are always there.
_STATS = [{"prefix": f"{prefix}."} for prefix in ("server", "cluster_manager", "listener_manager", "cluster.ads")]


def _ads_cluster(path: Path) -> dict[str, Any]:
    endpoint = {"endpoint": {"address": {"pipe": {"path": str(path)}}}}
    options = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions"
    return {
        "name": "ads",
        "type": "STATIC",
        "connect_timeout": "1s",
        "load_assignment": {"cluster_name": "ads", "endpoints": [{"lb_endpoints": [endpoint]}]},
        "typed_extension_protocol_options": {
            options: {
                "@type": f"type.googleapis.com/{options}",
                "explicit_http_config": {"http2_protocol_options": _NO_FLOOD},
            }
        },
    }
