"""Statistics by revision, and totals that outlast a revision's cluster."""

from iarnet.models.traffic import Service, ServiceTraffic
from iarnet.traffic.gateway.envoy.stats.parser import parse_traffic_counters, to_service_traffic
from iarnet.traffic.gateway.envoy.stats.retired_counters import RetiredCounters

WEB = Service(app="shop", component="web", port=80, provider_id="here", address="10.0.0.2", subnet="10.0.0.0/24")
KEY = ("shop", "web", "")


def read(retired: RetiredCounters, responses: dict[str, int]) -> ServiceTraffic:
    text = "".join(f"cluster.{WEB.name}{suffix}.upstream_rq_2xx: {n}\n" for suffix, n in responses.items())
    return to_service_traffic(KEY, retired.add_to(parse_traffic_counters(text, [WEB]), {KEY}, "")[KEY], None)


def test_total_drops_only_when_envoy_restarts() -> None:
    retired = RetiredCounters()
    during = read(retired, {"": 100, "@r1": 20, "@r2": 3, "@r2@h1": 4})
    assert {number: counts.requests for number, counts in during.revisions.items()} == {1: 20, 2: 7}
    totals = [read(retired, {"": n}).requests_total for n in (100, 110, 5)]
    assert [during.requests_total, *totals] == [127, 127, 137, 5]
