"""Translation of component health checks into Envoy active health checks."""

from datetime import timedelta
from pathlib import Path

import pytest
from envoy.extensions.health_check.event_sinks.file.v3.file_pb2 import HealthCheckEventFileSink
from envoy.extensions.upstreams.http.v3.http_protocol_options_pb2 import HttpProtocolOptions

from iarnet.models.component import HealthCheck
from iarnet.traffic.gateway.envoy.config.health_checks import UNHEALTHY_INTERVAL_S, build_health_check
from iarnet.traffic.gateway.envoy.config.resources import CLUSTER_TYPE, ENDPOINTS_TYPE, build_xds_resources
from tests.unit.traffic.gateway.backends import endpoint, service

HEALTH_LOG = Path("/gateway/health.log")


def seconds(duration: object) -> float:
    delta = duration.ToTimedelta()  # type: ignore[attr-defined]
    assert isinstance(delta, timedelta)
    return delta.total_seconds()


@pytest.mark.parametrize(
    ("interval_s", "timeout_s", "retry_s"), [(10, 5, 5), (10, 1, 9), (1, 1, 0.5), (2, 30, 1), (0.2, 0.1, 0.1)]
)
def test_uses_component_intervals_and_timeout(interval_s: float, timeout_s: float, retry_s: float) -> None:
    check = HealthCheck(type="tcp", interval_s=interval_s, timeout_s=timeout_s, retries=4)
    built = build_health_check(check, HEALTH_LOG)
    assert (built.unhealthy_threshold.value, built.healthy_threshold.value) == (4, 1)
    assert seconds(built.timeout) == timeout_s
    assert seconds(built.interval) == seconds(built.no_traffic_healthy_interval) == interval_s
    assert seconds(built.unhealthy_edge_interval) == seconds(built.no_traffic_interval) == pytest.approx(retry_s)
    assert seconds(built.unhealthy_interval) == pytest.approx(min(retry_s, UNHEALTHY_INTERVAL_S))
    assert built.HasField("tcp_health_check")


@pytest.mark.parametrize(("path", "limit"), [("/", 500), ("/health", 400)])
def test_accepts_same_statuses_as_readiness_probe(path: str, limit: int) -> None:
    built = build_health_check(HealthCheck(type="http", path=path), HEALTH_LOG).http_health_check
    assert built.path == path
    assert [(r.start, r.end) for r in built.expected_statuses] == [(200, limit)]
    assert [(r.start, r.end) for r in built.retriable_statuses] == [(limit, 600)]


@pytest.mark.parametrize("protocol", ["grpc", "http", "tcp"])
def test_grpc_check_forces_http2_upstream(protocol: str) -> None:
    def versions(check: HealthCheck) -> str:
        resources = build_xds_resources(
            [service("api", 80, protocol, health=check)], [], [], publish_address="0.0.0.0"
        )
        options = HttpProtocolOptions()
        for packed in resources[CLUSTER_TYPE]["shop/api/80/tcp"].typed_extension_protocol_options.values():
            packed.Unpack(options)
        return str(options.WhichOneof("upstream_protocol_options") or "")

    assert versions(HealthCheck(type="grpc")) == "explicit_http_config"
    assert versions(HealthCheck()) == ("use_downstream_protocol_config" if protocol != "tcp" else "")
    built = build_health_check(HealthCheck(type="grpc", service="shop.Api"), HEALTH_LOG)
    assert built.grpc_health_check.service_name == "shop.Api"


def test_events_go_to_health_log() -> None:
    (logger,) = build_health_check(HealthCheck(), HEALTH_LOG).event_logger
    sink = HealthCheckEventFileSink()
    assert logger.typed_config.Unpack(sink)
    assert sink.event_log_path == str(HEALTH_LOG)


def test_checks_only_configured_services_and_unsuspended_endpoints() -> None:
    states = ("active", "draining", "held", "suspended")
    resources = build_xds_resources(
        [service("api", 80, health=HealthCheck()), service("api", 81)],
        [endpoint(address=f"127.0.1.{n}", state=state) for n, state in enumerate(states)],
        [],
        publish_address="0.0.0.0",
        health_log=HEALTH_LOG,
    )
    assert [len(resources[CLUSTER_TYPE][f"shop/api/{port}/tcp"].health_checks) for port in (80, 81)] == [1, 0]
    groups = resources[ENDPOINTS_TYPE]["shop/api/80/tcp"].endpoints
    checks = [[host.endpoint.health_check_config for host in group.lb_endpoints] for group in groups]
    assert [check.disable_active_health_check for check in checks[0]] == [False, False, False, True]
    assert [check.hostname for check in checks[0][:3]] == [f"127.0.1.{n}:80" for n in range(3)]
    assert {check.disable_active_health_check for check in checks[1]} == {True}
