"""Parsing of Envoy's stats into traffic statistics. The integration tests cover the stats of a real Envoy."""

import re
from collections import Counter

import pytest

from iarnet.models.traffic import RecentTraffic
from iarnet.traffic.gateway.envoy.stats.parser import (
    TrafficCounters,
    TrafficSampleWindow,
    parse_traffic_counters,
    to_service_traffic,
    traffic_stat_names,
    traffic_stats_regex,
)
from tests.unit.traffic.gateway.backends import service

API = ("shop", "api", "")
STATS = """\
cluster.shop/api/8080/tcp.upstream_cx_active: 2
cluster.shop/api/8080/tcp.upstream_cx_none_healthy: 9
cluster.shop/api/8080/tcp.upstream_rq_2xx: 5
cluster.shop/api/8080/tcp@r2.upstream_rq_2xx: 3
cluster.shop/api/8081/tcp.upstream_rq_5xx: 2
cluster.shop/db/5432/tcp.upstream_cx_connect_attempts_exceeded: 1
cluster.shop/db/5432/tcp.upstream_rq_total: 4
cluster.gone/api/8080/tcp.upstream_rq_2xx: 7
cluster.ads.upstream_rq_2xx: 7
vhost.shop/api.route.new.upstream_rq_4xx: 1
cluster.shop/api/8080/tcp.upstream_rq_time:
  totals=0,0:2, 9,0.1:1, 17,1:1
  intervals=0,0:2
  summary=P0(nan,0)
cluster.shop/api/8080/tcp@r2.upstream_rq_time:
  totals=17,1:4, 1.2e+03,100:2
  intervals=
  summary=P0(nan,0)
"""
SERVICES = [service(port=8080), service(port=8081), service("db", 5432, "tcp")]


def make_counters(*bins: tuple[float, float, int], **counts: int) -> TrafficCounters:
    return TrafficCounters(Counter(counts), Counter({(start, end): count for start, end, count in bins}))


def recent(after: TrafficCounters, before: TrafficCounters | None = None, over_s: float = 10) -> RecentTraffic:
    window = TrafficSampleWindow()
    window.add_sample(0, {API: before} if before else {})
    result = window.recent(over_s, API, after)
    assert result
    return result


def test_combines_ports_and_revisions_but_not_routes() -> None:
    result = {
        key: to_service_traffic(key, counts, None) for key, counts in parse_traffic_counters(STATS, SERVICES).items()
    }
    assert result.keys() == {API, ("shop", "db", ""), ("shop", "api", "new")}
    api, db, new = result[API], result["shop", "db", ""], result["shop", "api", "new"]
    assert (api.requests, api.errors_total, api.connections) == ({"2xx": 8, "5xx": 2}, 2, 2)
    assert (db.requests, db.errors_total) == ({"tcp": 5}, 1)
    assert (new.requests, new.errors_total, new.sent_bytes) == ({"4xx": 1}, 0, None)


def test_reports_cumulative_latency_buckets() -> None:
    api = to_service_traffic(API, parse_traffic_counters(STATS, SERVICES)[API], None)
    expected = {0.001: 2, 0.005: 2, 0.01: 3, 0.025: 8, 1: 8, 2.5: 10, 60: 10}
    assert {bound: api.durations[bound] for bound in expected} == expected
    assert api.durations_total == 10
    assert api.durations_s == pytest.approx((2 * 0.5 + 9.5 + 5 * 17.5 + 2 * 1250) / 1000)


def test_regex_selects_only_app_stats() -> None:
    names = [line.split(":")[0] for line in STATS.splitlines() if not line.startswith(" ")]
    app_stats = [name for name in names if not name.startswith("cluster.ads")]
    assert [name for name in names if re.fullmatch(traffic_stats_regex(), name)] == app_stats
    assert [name for name in names if re.fullmatch(traffic_stats_regex("gone"), name)] == [app_stats[-4]]
    assert not re.fullmatch(traffic_stats_regex(), "cluster.shop/api/8080/tcp.external.upstream_rq_time")


def test_kept_stat_names_match_the_regex() -> None:
    api, db, rpc = (
        set(traffic_stat_names(f"shop/api/{n}/tcp", p)) for n, p in ((80, "http"), (5432, "tcp"), (50051, "grpc"))
    )
    assert all(re.fullmatch(traffic_stats_regex("shop"), name) for name in api | db | rpc)
    assert {"cluster.shop/api/80/tcp.upstream_rq_5xx", "cluster.shop/api/80/tcp.upstream_rq_time"} <= api
    assert "cluster.shop/api/5432/tcp.upstream_cx_none_healthy" in db
    assert "cluster.shop/api/50051/tcp.grpc.14" in rpc


def test_rates_use_increase_since_oldest_sample() -> None:
    before, after = (
        make_counters((1, 2, 50), **{"2xx": 100, "5xx": 3, "errors": 3}),
        {"2xx": 190, "5xx": 13, "errors": 13},
    )
    result = recent(make_counters((1, 2, 50), (10, 11, 100), **after), before)
    assert (result.over_s, result.requests_per_s, result.error_share) == (10, 10, 0.1)
    assert (result.mean_s, result.p50_s, result.p99_s) == pytest.approx((0.0105, 0.0105, 0.01099))


def test_handles_counter_reset_after_envoy_restart() -> None:
    result = recent(make_counters((5, 6, 20), **{"2xx": 20}), make_counters((1, 2, 500), **{"2xx": 500}))
    assert (result.requests_per_s, result.p50_s) == (2, 0.0055)


def test_interpolates_quantiles_within_bin() -> None:
    result = recent(make_counters((10, 11, 90), (100, 1100, 10), **{"2xx": 100}))
    assert (result.p50_s, result.p95_s, result.p99_s) == pytest.approx((0.0105556, 0.6, 1.0), rel=0.0001)
    assert result.mean_s == pytest.approx(0.06945)


def test_reports_no_rates_without_data() -> None:
    assert TrafficSampleWindow().recent(10, API, make_counters(**{"2xx": 5})) is None
    window = TrafficSampleWindow()
    window.add_sample(0, {})
    assert window.recent(1, API, make_counters(**{"2xx": 5})) is None, "the window is too short"
    idle = recent(make_counters((1, 2, 9), **{"2xx": 5}), make_counters(**{"2xx": 5}))
    assert (idle.requests_per_s, idle.error_share, idle.mean_s, idle.p50_s) == (0, None, None, None)


def test_window_keeps_only_recent_samples() -> None:
    window = TrafficSampleWindow()
    for second in range(0, 150, 15):
        window.add_sample(second, {API: make_counters(**{"2xx": second})})
    result = window.recent(140, API, make_counters(**{"2xx": 140}))
    assert result
    assert (result.over_s, result.requests_per_s) == (50, 1)
