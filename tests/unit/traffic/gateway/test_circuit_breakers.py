"""Parsing of circuit breaker states from Envoy's stats."""

import re

from iarnet.models.component import CircuitBreakerLimits
from iarnet.models.traffic import CircuitBreakerStatus
from iarnet.traffic.gateway.envoy.stats.circuit_breakers import (
    breaker_stat_names,
    breaker_stats_regex,
    parse_circuit_breakers,
)
from tests.unit.traffic.gateway.backends import service

API = service("api", 80, limits=CircuitBreakerLimits(requests=2))
WEB = service("web", 80)
STATS = """\
cluster.shop/api/80/tcp.circuit_breakers.default.cx_open: 0
cluster.shop/api/80/tcp.circuit_breakers.default.rq_open: 1
cluster.shop/api/80/tcp@r2.circuit_breakers.default.rq_pending_open: 1
cluster.shop/api/80/tcp.upstream_cx_overflow: 9
cluster.shop/api/80/tcp.upstream_rq_active_overflow: 1
cluster.shop/api/80/tcp@r2.upstream_rq_pending_overflow: 4
cluster.shop/db/5432/tcp.upstream_cx_overflow: 2
cluster.shop/web/80/tcp.upstream_rq_pending_overflow: 4
"""


def test_combines_revisions_of_services_with_limits() -> None:
    expected = CircuitBreakerStatus(service=API.name, full=("pending", "requests"), refused_total=5)
    assert parse_circuit_breakers(STATS, [API, WEB]) == [expected]
    database = service("db", 5432, "tcp", limits=CircuitBreakerLimits(connections=2))
    assert parse_circuit_breakers(STATS, [database]) == [CircuitBreakerStatus(service=database.name, refused_total=2)]
    assert parse_circuit_breakers("", [API]) == [CircuitBreakerStatus(service=API.name)]
    assert parse_circuit_breakers(STATS, [WEB]) == []


def test_stat_names_match_the_regex() -> None:
    names = [line.partition(":")[0] for line in STATS.splitlines()]
    assert all(re.search(breaker_stats_regex(), name) for name in (*names, *breaker_stat_names("shop/api/80/tcp")))
    assert all(re.search(breaker_stats_regex("shop"), name) for name in names)
    assert not any(re.search(breaker_stats_regex("sho"), name) for name in names)
    assert {name for name in names if name.startswith("cluster.shop/api/80/tcp.")} <= set(
        breaker_stat_names("shop/api/80/tcp")
    )
    for other in ("cluster.ads.upstream_cx_overflow", "cluster.shop/api/80/tcp.circuit_breakers.high.rq_open"):
        assert not re.search(breaker_stats_regex(), other)
