"""Request tracing with a real Envoy, as an OTLP receiver sees it."""

import ssl
from collections.abc import AsyncIterator, Iterator
from contextlib import aclosing
from dataclasses import replace
from pathlib import Path

import httpx
import pytest
from opentelemetry.proto.trace.v1.trace_pb2 import Span

from iarnet.models.domains import Domain
from iarnet.traffic.gateway.envoy.config.access_log import set_access_log_sample_rate
from iarnet.traffic.gateway.envoy.config.request_tracing import TRACING, RequestTracing
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from tests.support.monitoring.otlp_receiver import Collector, read_attributes, run_collector
from tests.support.ports import find_free_port
from tests.support.providers.remote_engine import CertificateAuthority
from tests.support.traffic.gateway_harness import GatewayHarness, Replica, eventually, run_gateway_harness

TRACE, PARENT = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
EXPORT_TIMEOUT_S = 60


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[GatewayHarness]:
    async with run_gateway_harness(tmp_path) as running:
        await running.serve()
        yield running


@pytest.fixture
def collector() -> Iterator[Collector]:
    with run_collector() as made:
        yield made


async def restart_with(harness: GatewayHarness, tracing: RequestTracing | None) -> None:
    """Restart the node with other settings. Envoy keeps running."""
    await harness.stop_node()
    harness.ingress = replace(harness.ingress, tracing=tracing)
    await harness.start_node()
    await harness.gateway.rebuild_app("shop")


async def send(url: str, replica: Replica, **headers: str) -> str:
    """Send a request, and return the `traceparent` with which it reached the instance."""
    async with httpx.AsyncClient(timeout=EXPORT_TIMEOUT_S) as client:
        (await client.get(url, headers=headers)).raise_for_status()
    received = dict(line.split(": ", 1) for line in replica.last_request.decode().splitlines() if ": " in line)
    return received.get("traceparent", "")


async def wait_for_span(collector: Collector, traceparent: str) -> Span:
    _, trace, span_id, _ = traceparent.split("-")
    await eventually(lambda: any(s.span_id.hex() == span_id for s in collector.trace(trace)), EXPORT_TIMEOUT_S)
    return next(span for span in collector.trace(trace) if span.span_id.hex() == span_id)


async def test_requests_to_ports_and_domains_have_spans(harness: GatewayHarness, collector: Collector) -> None:
    replica = await harness.replica()
    assert await send(harness.url, replica) == ""
    await restart_with(harness, RequestTracing(f"{collector.url}/v1/traces", 1))
    await harness.store.domains.put(Domain(host="shop.test", app="shop", component="api", certificate="none"))
    await harness.gateway.refresh("shop")
    for url in (harness.url, f"http://127.0.0.1:{harness.ingress.http}"):
        headers = {"host": "shop.test", "x-request-id": "not-a-uuid"}
        span = await wait_for_span(collector, await send(f"{url}/orders?token=hunter2", replica, **headers))
        assert (span.name, span.parent_span_id) == ("GET shop/api", b"")
        expected = {"iarnet.app": "shop", "iarnet.component": "api", "iarnet.instance": replica.name}
        expected |= {"http.url": "http://shop.test/orders", "http.status_code": "200"}
        assert read_attributes(span).items() >= expected.items()
        assert b"hunter2" not in span.SerializeToString()
    await restart_with(harness, None)
    assert await send(harness.url, replica) == ""


async def test_caller_decides_about_sampling(harness: GatewayHarness, collector: Collector) -> None:
    replica = await harness.replica()
    await restart_with(harness, RequestTracing(f"{collector.url}/v1/traces", 1e-6))
    assert (await send(harness.url, replica)).endswith("-00")
    assert (await send(harness.url, replica, traceparent=f"00-{'1' * 32}-{PARENT}-00")).endswith("-00")
    await send(harness.url, replica, traceparent="malformed")
    span = await wait_for_span(collector, await send(harness.url, replica, traceparent=f"00-{TRACE}-{PARENT}-01"))
    assert (span.trace_id.hex(), span.parent_span_id.hex()) == (TRACE, PARENT)
    assert collector.spans == [span]


async def test_access_log_links_only_recorded_traces(harness: GatewayHarness, collector: Collector) -> None:
    replica, viewer = await harness.replica(), "https://viewer.test/explore?q=%22{trace_id}%22"
    await restart_with(harness, RequestTracing(f"{collector.url}/v1/traces", 1, viewer_url=viewer))
    async with aclosing(EnvoyAdminClient(harness.paths.admin)) as admin:
        await set_access_log_sample_rate(admin, 1)
    await send(f"{harness.url}/dropped", replica, traceparent=f"00-{TRACE}-{PARENT}-00")
    span = await wait_for_span(collector, await send(f"{harness.url}/recorded", replica))
    await eventually(lambda: len(harness.access_log_entries()) >= 2, EXPORT_TIMEOUT_S)
    links = sorted((entry["path"], entry.get("trace_url")) for entry in harness.access_log_entries())
    assert links == [("/dropped", None), ("/recorded", viewer.format(trace_id=span.trace_id.hex()))]


async def test_collector_is_verified_and_gets_its_headers(harness: GatewayHarness, tmp_path: Path) -> None:
    authority, context = CertificateAuthority(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    (pair := tmp_path / "collector.pem").write_text("".join(authority.issue("collector")))
    context.load_cert_chain(pair)
    replica = await harness.replica()
    with run_collector(context) as collector:
        headers = (("authorization", "Bearer 100%REQ(X)%"),)
        tracing = RequestTracing(f"{collector.url}/v1/traces", 1, headers, CertificateAuthority().pem)
        await restart_with(harness, tracing)
        await send(harness.url, replica)

        async def has_refused() -> bool:
            return await count_failed_exports(harness) > 0

        await eventually(has_refused, EXPORT_TIMEOUT_S)
        assert collector.spans == []
        await restart_with(harness, replace(tracing, trusted_certificates=authority.pem))
        await wait_for_span(collector, await send(harness.url, replica))
        assert collector.headers["authorization"] == "Bearer 100%REQ(X)%"


async def test_unreachable_collector_fails_no_request(harness: GatewayHarness) -> None:
    replica = await harness.replica()
    await restart_with(harness, RequestTracing(f"http://localhost:{find_free_port()}/v1/traces", 1))

    async def has_failed_to_export() -> bool:
        assert (await send(harness.url, replica)).endswith("-01")
        return await count_failed_exports(harness) > 0

    await eventually(has_failed_to_export, EXPORT_TIMEOUT_S)
    assert await send(harness.url, replica)


async def count_failed_exports(harness: GatewayHarness) -> int:
    admin = EnvoyAdminClient(harness.paths.admin)
    try:
        stats = [stat for _, host in await admin.host_statuses(TRACING) for stat in host["stats"]]
    finally:
        await admin.aclose()
    return sum(int(stat.get("value", 0)) for stat in stats if stat["name"] == "cx_connect_fail")
