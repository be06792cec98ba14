"""`/metrics`, and its agreement with the alerting rules, the dashboard and the guide."""

import re
from collections import defaultdict

import httpx
import pytest
from prometheus_client.parser import text_string_to_metric_families

from api.context import ApiContext
from iarnet.errors import StoreUnavailable
from tests.support.monitoring.monitoring_files import DASHBOARD, ROOT, RULES, list_dashboard_queries
from tests.support.network.peers import build_peer
from tests.unit.api.recording_gateway import RecordingGateway
from tests.unit.api.test_traffic_stats import WEB

METRIC = re.compile(r"\biarnet_[a-z_]+")


@pytest.fixture
async def text(client: httpx.AsyncClient, shop: ApiContext) -> str:
    assert isinstance(shop.gateway, RecordingGateway)
    shop.gateway.service_traffic = [WEB]
    peers = [build_peer("ann", rtt_s=0.002), build_peer("bob", status="dead"), build_peer("eve", verified=False)]
    await shop.store.peers.record(shop.node, peers)
    return (await client.get("/metrics")).text


def list_labels(text: str) -> dict[str, set[str]]:
    """Return the label names of each metric that has samples."""
    labels: dict[str, set[str]] = defaultdict(set)
    for family in text_string_to_metric_families(text):
        for sample in family.samples:
            labels[sample.name].update(sample.labels)
    return dict(labels)


def test_reports_the_state_of_the_node(text: str) -> None:
    assert set(text.splitlines()) >= {
        "iarnet_store_up 1.0",
        'iarnet_component_desired_replicas{app="shop",component="db"} 1.0',
        'iarnet_component_running_replicas{app="shop",component="db"} 0.0',
        'iarnet_instances{app="shop",component="web",provider="memory",state="running"} 1.0',
        'iarnet_deployments_total{app="shop"} 1.0',
        'iarnet_gossip_peers{status="alive"} 2.0',
        'iarnet_gossip_peer_up{peer="bob",peer_id="id-bob"} 0.0',
        'iarnet_gossip_peer_rtt_seconds{peer="ann",peer_id="id-ann"} 0.002',
    }
    assert "id-eve" not in text


def test_rules_and_dashboard_name_existing_metrics_and_labels(text: str) -> None:
    labels = list_labels(text)
    used = "\n".join((RULES.read_text(), DASHBOARD.read_text()))
    assert len(names := set(METRIC.findall(used))) > 20
    assert names - labels.keys() == set()
    for name, selector in re.findall(
        r"(iarnet_\w+)\{(.*?)\}", "\n".join((RULES.read_text(), *list_dashboard_queries()))
    ):
        assert set(re.findall(r"(\w+)[=!]", selector)) <= labels[name] | {"instance"}, name


def test_guide_lists_every_metric(text: str) -> None:
    guides = (
        ROOT / "docs/how-to" / name
        for name in ("monitor-with-prometheus.md", "monitor-traffic.md", "report-availability.md")
    )
    documented = {name for guide in guides for name in METRIC.findall(guide.read_text())}
    assert {re.sub(r"_(bucket|sum|count)$", "", name) for name in list_labels(text)} - documented == set()


async def test_reports_an_unavailable_store(
    client: httpx.AsyncClient, shop: ApiContext, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def fail(*_: object) -> None:
        raise StoreUnavailable("The database is down.")

    monkeypatch.setattr(shop.store.apps, "list", fail)
    assert {"iarnet_store_up 0.0", "iarnet_gateway_up 1.0"} <= set((await client.get("/metrics")).text.splitlines())
