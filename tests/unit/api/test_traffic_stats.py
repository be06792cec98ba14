"""Traffic statistics in application views and in Prometheus metrics."""

import re
from typing import Any

import httpx
import pytest

from api.context import ApiContext
from api.views.prometheus import render_metrics
from iarnet.errors import GatewayUnavailable
from iarnet.models.traffic import RecentTraffic, Route, RouteBackend, ServiceTraffic
from tests.unit.api.recording_gateway import RecordingGateway

RECENT = RecentTraffic(
    over_s=50, requests_per_s=12.5, error_share=0.004, mean_s=0.0082, p50_s=0.005, p95_s=0.02, p99_s=0.05
)
WEB = ServiceTraffic(
    app="shop",
    component="web",
    requests={"2xx": 1_234_567_890_123, "5xx": 3},
    errors_total=3,
    received_bytes=10,
    sent_bytes=20,
    connections=2,
    connections_total=7,
    durations={0.001: 1, 60.0: 3},
    durations_total=4,
    durations_s=0.25,
    recent=RECENT,
)
DB = ServiceTraffic(
    app="shop", component="db", requests={"tcp": 4}, recent=RecentTraffic(over_s=50, requests_per_s=1)
)
NEW = ServiceTraffic(app="shop", component="web", route="new", requests={"2xx": 1}, recent=RECENT)


@pytest.fixture
def gateway(shop: ApiContext) -> RecordingGateway:
    assert isinstance(shop.gateway, RecordingGateway)
    shop.gateway.service_traffic = [WEB, DB, NEW, WEB.model_copy(update={"app": "other"})]
    return shop.gateway


async def get_json(client: httpx.AsyncClient, path: str) -> Any:
    response = await client.get(path)
    assert response.status_code == 200, response.text
    return response.json()


async def test_app_traffic_covers_published_components(client: httpx.AsyncClient, gateway: RecordingGateway) -> None:
    found = await get_json(client, "/api/v1/apps/shop")
    assert {c["name"]: c["traffic"] for c in found["components"]} == {
        "web": RECENT.model_dump(),
        "db": DB.recent and DB.recent.model_dump(),
    }
    assert found["traffic"] == {"requests_per_s": 12.5, "mean_s": 0.0082, "error_share": 0.004}
    assert (await get_json(client, "/api/v1/apps"))["apps"] == [found]
    assert (await get_json(client, "/api/v1/apps/shop/components"))["components"] == found["components"]


async def test_compat_metrics_use_milliseconds_and_percent(
    client: httpx.AsyncClient, gateway: RecordingGateway
) -> None:
    found = await get_json(client, "/application/apps/shop")
    assert found["metrics"] == {"requestsPerSecond": 12.5, "responseTime": 8.2, "errorRate": 0.4}


async def test_unknown_metrics_are_null(client: httpx.AsyncClient, gateway: RecordingGateway) -> None:
    quiet = RecentTraffic(over_s=50, requests_per_s=0)
    gateway.service_traffic = [WEB.model_copy(update={"recent": quiet})]
    nothing = {"responseTime": None, "errorRate": None}
    assert (await get_json(client, "/application/apps/shop"))["metrics"] == {"requestsPerSecond": 0} | nothing
    for gateway.service_traffic in ([WEB.model_copy(update={"recent": None})], []):
        assert (await get_json(client, "/application/apps/shop"))["metrics"] == {"requestsPerSecond": None} | nothing
        assert (await get_json(client, "/api/v1/apps/shop"))["traffic"] is None


async def test_app_is_readable_when_gateway_is_unavailable(
    client: httpx.AsyncClient, gateway: RecordingGateway
) -> None:
    gateway.outage = GatewayUnavailable("it is being started")
    assert (await get_json(client, "/api/v1/apps/shop"))["traffic"] is None
    assert (await client.get("/metrics")).text.splitlines()[-1] == "iarnet_gateway_up 0.0"


async def test_metrics_require_token(
    client: httpx.AsyncClient, anonymous_client: httpx.AsyncClient, gateway: RecordingGateway
) -> None:
    assert (await anonymous_client.get("/metrics")).status_code == 401
    response = await client.get("/metrics")
    assert response.headers["content-type"] == "text/plain; version=0.0.4; charset=utf-8"
    assert response.text.endswith(render_metrics(gateway.service_traffic, up=True))


def test_renders_prometheus_text_format() -> None:
    text = render_metrics([WEB, DB, NEW], up=True)
    assert text.endswith("\n")
    lines = text.splitlines()
    web_labels = 'app="shop",component="web"'
    for line in (
        "iarnet_gateway_up 1.0",
        'iarnet_requests_total{app="shop",code_class="2xx",component="web"} 1.234567890123e+12',
        'iarnet_requests_total{app="shop",code_class="tcp",component="db"} 4.0',
        f"iarnet_errors_total{{{web_labels}}} 3.0",
        f'iarnet_request_duration_seconds_bucket{{{web_labels},le="0.001"}} 1.0',
        f'iarnet_request_duration_seconds_bucket{{{web_labels},le="+Inf"}} 4.0',
        f"iarnet_request_duration_seconds_sum{{{web_labels}}} 0.25",
        f"iarnet_request_duration_seconds_count{{{web_labels}}} 4.0",
        f"iarnet_open_connections{{{web_labels}}} 2.0",
        'iarnet_route_requests_total{app="shop",code_class="2xx",component="web",route="new"} 1.0',
    ):
        assert line in lines
    assert "iarnet_route_open_connections" not in text, "unknown values are omitted"
    assert 'duration_seconds_bucket{app="shop",component="db"' not in text
    families = [line.split()[2] for line in lines if line.startswith("# TYPE")]
    assert len(families) == len(set(families)), "each family appears once"
    for line in lines:
        family = re.sub(r"(_bucket|_sum|_count)?(\{.*)? .*", "", line)
        assert line.startswith("# ") or family in families, line


async def test_status_warns_about_gateway_problems(client: httpx.AsyncClient, gateway: RecordingGateway) -> None:
    gateway.outage = GatewayUnavailable("there is no Envoy")
    *_, warning = (await get_json(client, "/api/v1/apps/shop"))["warnings"]
    assert warning["message"] == "Traffic is not being routed: there is no Envoy"
    gateway.outage, gateway.bind_errors = None, {"shop/web/80/tcp": "cannot open port 20000"}
    *_, warning = (await get_json(client, "/api/v1/apps/shop"))["warnings"]
    assert warning["message"] == "shop/web/80/tcp: cannot open port 20000"


async def test_route_reports_its_own_traffic(
    client: httpx.AsyncClient, shop: ApiContext, gateway: RecordingGateway
) -> None:
    route = Route(id="new", app="shop", component="web", path="/new", to=(RouteBackend(component="web"),))
    await shop.store.traffic.put_route(route)
    found = (await get_json(client, "/api/v1/communication/routes"))["routes"]
    assert {r["id"]: r["traffic"] for r in found if r["traffic"]} == {"new": RECENT.model_dump()}
