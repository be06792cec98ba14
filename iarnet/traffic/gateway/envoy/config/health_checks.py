"""Translation of a component's health check into an Envoy active health check.

Reference: https://www.envoyproxy.io/docs/envoy/v1.40.0/api-v3/config/core/v3/health_check.proto
"""

from datetime import timedelta
from pathlib import Path
from typing import Any

from envoy.config.core.v3.health_check_pb2 import HealthCheck as ActiveCheck
from envoy.extensions.health_check.event_sinks.file.v3.file_pb2 import HealthCheckEventFileSink

from iarnet.models.component import HEALTH_CHECK_HOST, HealthCheck
from iarnet.traffic.gateway.envoy.config.typed_config import build_envoy_extension_config

UNHEALTHY_INTERVAL_S = 0.25
"""Check interval of an unhealthy endpoint, which bounds how long a recovered one waits for traffic."""

ROLE_CHECK_TIMEOUT_S = 2.0

_ROLE_CHECK_INTERVAL = timedelta(seconds=1)
_ROLE_CHECK_ATTEMPTS = 3
_JITTER_PERCENT = 10
_STATUS_RANGE_END = 600
_PROBE_HEADERS = [
    {"header": {"key": key, "value": value}, "append_action": "OVERWRITE_IF_EXISTS_OR_ADD"}
    for key, value in (("user-agent", "iarnet"), ("accept", "*/*"))
]


def build_health_check(check: HealthCheck, health_log: Path | None) -> Any:
    """Build an Envoy HTTP, gRPC or TCP health check that writes its events to `health_log`.

    The requests match those of the provider's readiness probe, so an instance that is ready also passes this check.
    After a failure the interval shrinks, so that `retries` timed-out attempts take about `retries` intervals.
    """
    interval = timedelta(seconds=check.interval_s)
    retry_interval = timedelta(seconds=max(check.interval_s - check.timeout_s, check.interval_s / 2))
    return ActiveCheck(
        timeout=timedelta(seconds=check.timeout_s),
        interval=interval,
        # By default an endpoint without traffic is checked only once a minute.
        no_traffic_healthy_interval=interval,
        no_traffic_interval=retry_interval,
        unhealthy_edge_interval=retry_interval,
        unhealthy_interval=min(retry_interval, timedelta(seconds=UNHEALTHY_INTERVAL_S)),
        interval_jitter_percent=_JITTER_PERCENT,
        unhealthy_threshold={"value": check.retries},
        healthy_threshold={"value": 1},
        # A persistent check connection would block a server that handles one connection at a time.
        reuse_connection={"value": False},
        event_logger=[_event_sink(health_log)] if health_log else [],
        **_checker(check),
    )


def build_role_check(path: str) -> Any:
    """Build the check of an instance's role. Any status but 200 fails it at once, and silence after three attempts.

    Most instances fail it all the time, so they are checked no more often than the others, and it logs no events.
    """
    return ActiveCheck(
        timeout=timedelta(seconds=ROLE_CHECK_TIMEOUT_S),
        interval=_ROLE_CHECK_INTERVAL,
        no_traffic_interval=_ROLE_CHECK_INTERVAL,
        unhealthy_edge_interval=timedelta(seconds=UNHEALTHY_INTERVAL_S),
        unhealthy_threshold={"value": _ROLE_CHECK_ATTEMPTS},
        healthy_threshold={"value": 1},
        reuse_connection={"value": False},
        http_health_check={"path": path, "host": HEALTH_CHECK_HOST, "request_headers_to_add": _PROBE_HEADERS},
    )


def _checker(check: HealthCheck) -> dict[str, Any]:
    if check.type == "grpc":
        return {"grpc_health_check": {"service_name": check.service or ""}}
    return {"http_health_check": _http_checker(check)} if check.type == "http" else {"tcp_health_check": {}}


def _http_checker(check: HealthCheck) -> dict[str, Any]:
    return {
        "path": check.path,
        "host": HEALTH_CHECK_HOST,
        "expected_statuses": [{"start": 200, "end": check.min_failure_status}],
        # Count these statuses toward the threshold. By default one of them marks the endpoint unhealthy at once.
        "retriable_statuses": [{"start": check.min_failure_status, "end": _STATUS_RANGE_END}],
        "request_headers_to_add": _PROBE_HEADERS,
    }


def _event_sink(health_log: Path) -> dict[str, Any]:
    name = "envoy.health_check.event_sink.file"
    return build_envoy_extension_config(name, HealthCheckEventFileSink(event_log_path=str(health_log)))
