"""Envoy's command-line options and bootstrap configuration, which points it at the node's xDS server."""

from pathlib import Path
from typing import Any

from iarnet.traffic.gateway.envoy.config.access_log import access_log_runtime_value
from iarnet.traffic.gateway.envoy.process.paths import EnvoyPaths

GLIBC_TUNABLES_ENV = "GLIBC_TUNABLES=glibc.pthread.rseq=0"
"""Stops glibc from registering restartable sequences.

Otherwise Envoy's allocator can't use them and caches free memory per thread instead of per CPU:
https://github.com/google/tcmalloc/issues/144.
"""

INTERNAL_LISTENERS = {
    "name": "envoy.bootstrap.internal_listener",
    "typed_config": {
        "@type": "type.googleapis.com/envoy.extensions.bootstrap.internal_listener.v3.InternalListener",
        "buffer_size_kb": 1500,  # not a multiple of the 1 MiB that Envoy reads at once; see `tunnel_protocol`
    },
}
"""The bootstrap extension that tunnels need."""

TUNNEL_LISTENER = "@tunnel/inbound/tcp"
MAX_TUNNEL_CONNECTIONS = 8192
"""Open connections on the tunnel port, and on the relay port. Those that have not authenticated count too."""

_FLUSH_MS = 200
# Connecting to a stopped node's Unix socket fails immediately, so the back-off decides how soon Envoy finds a
# restarted node.
_BACK_OFF = {"base_interval": "0.05s", "max_interval": "0.5s"}
# Bursts of small xDS responses trip Envoy's HTTP/2 flood protection. The xDS server is trusted, so lift the limits.
_RELAXED_FLOOD_LIMITS = dict.fromkeys(
    (
        "max_inbound_window_update_frames_per_data_frame_sent",
        "max_consecutive_inbound_frames_with_empty_payload",
        "max_outbound_frames",
        "max_outbound_control_frames",
    ),
    1 << 30,
)

# The default regex size limit rejects a route with six hosts or a 73-character cookie.
_RELAXED_REGEX_LIMITS = dict.fromkeys(
    ("re2.max_program_size.error_level", "re2.max_program_size.warn_level"), 1 << 20
)


def envoy_command_line_options(concurrency: int) -> list[str]:
    """Return Envoy's command-line options. `concurrency` is the number of worker threads; 0 means one per core."""
    return [
        *(("--concurrency", str(concurrency)) if concurrency else ("--cpuset-threads",)),
        *("--disable-hot-restart", "--log-level", "warn", "--component-log-level", "config:error"),
        *("--file-flush-interval-msec", str(_FLUSH_MS)),
        # By default Envoy scans every xDS resource for unknown fields, which is a sixth of its processing time.
        "--ignore-unknown-dynamic-fields",
    ]


def build_envoy_bootstrap(paths: EnvoyPaths, access_log: float) -> dict[str, Any]:
    """Build Envoy's bootstrap configuration for the given socket paths and access log sample rate (0 to 1)."""
    ads = {
        "api_type": "DELTA_GRPC",
        "transport_api_version": "V3",
        "set_node_on_first_message_only": True,
        "grpc_services": [{"envoy_grpc": {"cluster_name": "ads", "retry_policy": {"retry_back_off": _BACK_OFF}}}],
    }
    from_ads = {"ads": {}, "resource_api_version": "V3"}
    return {
        "node": {"id": "gateway", "cluster": "iarnet"},
        "admin": {"address": {"pipe": {"path": str(paths.admin), "mode": 0o600}}},
        "bootstrap_extensions": [INTERNAL_LISTENERS],
        "dynamic_resources": {"ads_config": ads, "cds_config": from_ads, "lds_config": from_ads},
        "static_resources": {"clusters": [_ads_cluster(paths.ads)]},
        "stats_config": {"stats_matcher": {"inclusion_list": {"patterns": _GLOBAL_STATS}}},
        "layered_runtime": {
            "layers": [
                {
                    "name": "bootstrap",
                    "static_layer": {
                        **access_log_runtime_value(access_log),
                        **_RELAXED_REGEX_LIMITS,
                        **build_connection_limit(TUNNEL_LISTENER),
                    },
                },
                {"name": "admin", "admin_layer": {}},
            ]
        },
        # Don't allocate stats or per-worker state for a cluster until it receives traffic.
        "deferred_stat_options": {"enable_deferred_creation_stats": True},
        "cluster_manager": {"enable_deferred_cluster_creation": True},
    }


def build_connection_limit(listener: str) -> dict[str, int]:
    """Return the runtime value that limits a listener. Unlike a filter, it counts connections that send nothing.

    See https://www.envoyproxy.io/docs/envoy/v1.40.0/configuration/listeners/runtime.
    """
    return {f"envoy.resource_limits.listener.{listener}.connection_limit": MAX_TUNNEL_CONNECTIONS}


# App clusters and listeners carry their own stats matchers. Per-endpoint counters are not subject to matchers and
# always exist.
_GLOBAL_STATS = [
    {"prefix": f"{prefix}."} for prefix in ("server", "cluster_manager", "listener_manager", "cluster.ads")
]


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
                "explicit_http_config": {"http2_protocol_options": _RELAXED_FLOOD_LIMITS},
            }
        },
    }
