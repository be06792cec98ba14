"""The gateway's traffic statistics and access log, with a real Envoy."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any
from uuid import UUID

import grpc
import httpx
import psutil
import pytest

from iarnet.models.traffic import Route, RouteBackend, Service, ServiceTraffic
from iarnet.traffic.gateway.envoy.config import access_log
from iarnet.traffic.gateway.envoy.process import local
from iarnet.traffic.gateway.envoy.process.admin import EnvoyAdminClient
from iarnet.traffic.gateway.envoy.stats import parser, sampler
from tests.support.ports import find_free_port
from tests.support.traffic.gateway_harness import (
    WITHIN_S,
    ContinuousLoad,
    GatewayHarness,
    Replica,
    eventually,
    http_get,
    instance,
    run_gateway_harness,
)

HISTOGRAM_TIMEOUT_S = 20.0
"""Envoy merges its threads' histograms only every five seconds."""


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[GatewayHarness]:
    async with run_gateway_harness(tmp_path) as running:
        yield running


@pytest.fixture
async def admin(harness: GatewayHarness) -> AsyncIterator[EnvoyAdminClient]:
    client = EnvoyAdminClient(harness.paths.admin)
    yield client
    await client.aclose()


@pytest.fixture
async def sampling(harness: GatewayHarness, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[None]:
    """Run the traffic sampler with a shorter interval."""
    monkeypatch.setattr(sampler, "SAMPLE_INTERVAL_S", 2.0)
    monkeypatch.setattr(parser, "_MIN_WINDOW_S", 0.5)
    task = asyncio.create_task(harness.gateway.run_traffic_sampler())
    yield
    task.cancel()


async def stats_of(harness: GatewayHarness, component: str = "api", route: str = "") -> ServiceTraffic:
    result = [t for t in await harness.gateway.traffic_stats("shop") if (t.component, t.route) == (component, route)]
    return result[0] if result else ServiceTraffic(app="shop", component=component, route=route)


async def admit_instance(harness: GatewayHarness, service: Service) -> None:
    """Admit an instance of the service at 127.0.0.9; the test must run its server."""
    replica = Replica(f"iarnet-shop-{service.component}-r1-0", "127.0.0.9", service.port)
    await harness.gateway.admit_endpoint(instance(replica, component=service.component))


async def test_counts_requests_by_status_and_route(harness: GatewayHarness) -> None:
    published = find_free_port()
    await harness.serve(harness.service(host_port=published))
    first = await harness.replica()
    first.failing = True
    to = (RouteBackend(component="api"),)
    await harness.store.traffic.put_route(Route(id="new", app="shop", component="api", path="/new", to=to))
    await harness.gateway.refresh("shop")
    for path in ("", "/new", "/new", "/fail"):
        await http_get(f"{harness.url}{path}")
    await http_get(f"http://127.0.0.1:{published}/new")
    await harness.gateway.drain_endpoint(first.name, WITHIN_S)
    assert await http_get(harness.url) == "503"
    result = await stats_of(harness)
    assert (result.requests, result.requests_total, result.errors_total) == ({"2xx": 4, "5xx": 2}, 6, 2)
    assert result.sent_bytes
    assert result.sent_bytes >= 5 * len(first.name)
    assert result.received_bytes
    assert result.connections_total
    assert result.recent is None, "no sample has been taken yet"
    new = await stats_of(harness, route="new")
    assert (new.requests, new.errors_total, new.connections) == ({"2xx": 3}, 0, None)
    assert [t.app for t in await harness.gateway.traffic_stats()] == ["shop", "shop"]
    assert await harness.gateway.traffic_stats("sho") == []


async def test_rates_and_latencies_cover_recent_traffic(harness: GatewayHarness, sampling: None) -> None:
    await harness.serve()
    slow = await harness.replica()
    async with ContinuousLoad(harness.url) as load:
        await load.wait_for_more(50)
        held = asyncio.create_task(http_get(f"{harness.url}/slow"))
        await slow.busy.wait()
        await load.wait_for_more(50)
        slow.release.set()
        await held

        async def has_rates() -> bool:
            recent = (await stats_of(harness)).recent
            return bool(recent and recent.requests_per_s and recent.p99_s)

        await eventually(has_rates, HISTOGRAM_TIMEOUT_S)
        result = await stats_of(harness)
    assert load.failed == []
    assert result.recent
    assert result.recent.error_share == 0
    assert result.recent.mean_s
    assert result.recent.p50_s
    assert result.recent.p95_s
    assert 0 < result.recent.p50_s <= result.recent.p95_s <= (result.recent.p99_s or 0)
    counts = [*result.durations.values(), result.durations_total]
    assert counts == sorted(counts)
    assert counts[-1] > 0

    async def is_idle() -> bool:
        recent = (await stats_of(harness)).recent
        return recent is not None and recent.requests_per_s == 0

    await eventually(is_idle, HISTOGRAM_TIMEOUT_S)
    recent = (await stats_of(harness)).recent
    assert recent
    assert (recent.error_share, recent.mean_s, recent.p99_s) == (None, None, None)
    assert (await stats_of(harness)).requests_total == load.total + 1


async def test_counters_survive_node_restart_and_reset_with_envoy(harness: GatewayHarness) -> None:
    await harness.serve()
    await harness.replica()
    for _ in range(3):
        await http_get(harness.url)
    await harness.stop_node()
    await harness.start_node()
    await http_get(harness.url)
    assert (await stats_of(harness)).requests_total == 4
    psutil.Process(harness.envoy.pid).kill()
    await eventually(lambda: local._live_process(harness.envoy) is None)
    await local.start_envoy(harness.paths, concurrency=2)

    async def responds() -> bool:
        return await http_get(harness.url) == "iarnet-shop-api-r1-0"

    await eventually(responds)
    assert (await stats_of(harness)).requests == {"2xx": 1}


async def test_counts_tcp_and_udp_traffic_and_connection_errors(
    harness: GatewayHarness,
) -> None:
    tcp, udp, gone = (
        harness.service(name, port=find_free_port(), protocol=protocol)
        for name, protocol in (("db", "tcp"), ("dns", "udp"), ("gone", "tcp"))
    )
    await harness.serve(tcp, udp, gone)
    for service in (tcp, udp):
        await admit_instance(harness, service)

    async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(await reader.read(100))
        writer.close()

    listening = await asyncio.start_server(echo, "127.0.0.9", tcp.port)
    for port, payload in ((tcp.port, b"hello"), (gone.port, b"")):
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(payload)
        assert await reader.read() == payload
        writer.close()
    listening.close()
    transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(
        asyncio.DatagramProtocol, remote_addr=("127.0.0.1", udp.port)
    )
    transport.sendto(b"abc")

    async def sent() -> bool:
        return (await stats_of(harness, "dns")).received_bytes == 3

    await eventually(sent)
    transport.close()
    result = await stats_of(harness, "db")
    assert (result.requests, result.errors_total, result.durations_total) == ({"tcp": 1}, 0, 0)
    assert (result.received_bytes, result.sent_bytes, result.connections_total) == (5, 5, 1)
    result = await stats_of(harness, "gone")
    assert (result.requests, result.errors_total) == ({"tcp": 1}, 1)
    assert (await stats_of(harness, "dns")).requests == {}


async def test_failed_grpc_call_counts_as_error(harness: GatewayHarness) -> None:
    service = harness.service("rpc", port=find_free_port(), protocol="grpc")
    await harness.serve(service)
    await admit_instance(harness, service)

    async def handle(request: bytes, context: grpc.aio.ServicerContext[Any, Any]) -> bytes:
        if request != b"ok":
            await context.abort(getattr(grpc.StatusCode, request.decode()), "no")
        return request

    server = grpc.aio.server()
    handler = grpc.unary_unary_rpc_method_handler(handle)
    server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("shop.Api", {"Ask": handler}),))
    server.add_insecure_port(f"127.0.0.9:{service.port}")
    await server.start()
    async with grpc.aio.insecure_channel(f"127.0.0.1:{service.port}") as channel:
        call = channel.unary_unary("/shop.Api/Ask")
        assert await call(b"ok") == b"ok"
        for code in ("INTERNAL", "UNAVAILABLE", "NOT_FOUND"):
            with pytest.raises(grpc.aio.AioRpcError, match=code):
                await call(code.encode())
        await server.stop(None)
        await harness.gateway.drain_endpoint("iarnet-shop-rpc-r1-0", WITHIN_S)
        with pytest.raises(grpc.aio.AioRpcError, match="UNAVAILABLE"):
            await call(b"ok")
    result = await stats_of(harness, "rpc")
    assert (result.requests_total, result.errors_total) == (5, 3)
    lines = await wait_for_access_log(harness, lambda result: len(result) >= 3)
    assert [(line["grpc_status"], line["instance"]) for line in lines] == [
        ("Internal", "iarnet-shop-rpc-r1-0"),
        ("Unavailable", "iarnet-shop-rpc-r1-0"),
        ("Unavailable", None),
    ]


async def test_logs_all_failures_and_samples_the_rest(harness: GatewayHarness, admin: EnvoyAdminClient) -> None:
    await harness.serve()
    first = await harness.replica()
    first.failing = True
    assert await http_get(f"{harness.url}/fine") == first.name
    assert await http_get(f"{harness.url}/fail?token=secret") == "500"
    [line] = await wait_for_access_log(harness, lambda result: len(result) > 0)
    assert line.pop("time")
    assert line.pop("request_id")
    assert line.pop("ms") >= 0
    assert line == {
        "app": "shop",
        "component": "api",
        "route": None,
        "method": "GET",
        "path": "/fail",
        "status": 500,
        "flags": "-",
        "received_bytes": 0,
        "sent_bytes": len(first.name),
        "instance": first.name,
        "upstream": f"{first.address}:{harness.port}",
    }
    await access_log.set_access_log_sample_rate(admin, 1.0)
    assert await http_get(f"{harness.url}/fine?token=secret") == first.name
    lines = await wait_for_access_log(harness, lambda result: len(result) > 1)
    assert [result["path"] for result in lines] == ["/fail", "/fine"]
    assert "secret" not in harness.paths.access_log.read_text()
    await access_log.set_access_log_sample_rate(admin, 0.0)
    assert await http_get(f"{harness.url}/fine") == first.name
    assert await http_get(f"{harness.url}/fail") == "500"
    lines = await wait_for_access_log(harness, lambda result: len(result) > 2)
    assert [result["path"] for result in lines] == ["/fail", "/fine", "/fail"]


async def test_sampling_is_consistent_per_request_id(harness: GatewayHarness, admin: EnvoyAdminClient) -> None:
    await access_log.set_access_log_sample_rate(admin, 0.5)
    await harness.serve()
    await harness.replica()
    ids = [str(UUID(int=number * 0x9E3779B97F4A7C15F39CC0605CEDC835 % 2**128, version=4)) for number in range(1, 31)]
    async with httpx.AsyncClient() as http:
        for id in ids * 2:
            await http.get(harness.url, headers={"x-request-id": id})
    await access_log.set_access_log_sample_rate(admin, 1.0)
    await http_get(f"{harness.url}/last")
    lines = await wait_for_access_log(harness, lambda result: bool(result) and result[-1]["path"] == "/last")
    counts = Counter(line["request_id"] for line in lines[:-1])
    assert set(counts.values()) == {2}
    assert 5 < len(counts) < 25


async def test_logs_the_component_of_each_address(harness: GatewayHarness, admin: EnvoyAdminClient) -> None:
    await access_log.set_access_log_sample_rate(admin, 1.0)
    await harness.serve(harness.service(), harness.service("web", address="127.0.0.3"))
    for address in ("127.0.0.1", "127.0.0.3"):
        reader, writer = await asyncio.open_connection(address, harness.port)
        writer.write(b"GET / HTTP/1.1\r\nhost: other\r\n\r\n")
        assert b" 503 " in await reader.readuntil(b"\r\n\r\n")
        writer.close()
    lines = await wait_for_access_log(harness, lambda result: len(result) > 1)
    assert sorted(line["component"] for line in lines) == ["api", "web"]


async def test_rotation_loses_no_lines(
    harness: GatewayHarness, admin: EnvoyAdminClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(access_log, "_MAX_BYTES", 20_000)
    monkeypatch.setattr(access_log, "_BACKUP_COUNT", 1000)
    monkeypatch.setattr(access_log, "_POLL_INTERVAL_S", 0.1)
    path = harness.paths.access_log
    await access_log.set_access_log_sample_rate(admin, 1.0)
    await harness.serve()
    await harness.replica()
    rotation = asyncio.create_task(access_log.run_log_rotation(path, admin))
    try:
        async with ContinuousLoad(harness.url) as load:
            await eventually(lambda: path.with_name("access.log.1").exists())
            await load.wait_for_more(50)

        def count() -> int:
            files = path.parent.glob("access.log*")
            return sum(len(file.read_text().splitlines()) for file in files)

        await eventually(lambda: count() == load.total)
    finally:
        rotation.cancel()
    assert load.failed == []
    path.unlink(missing_ok=True)
    rotation = asyncio.create_task(access_log.run_log_rotation(path, admin))
    try:
        await eventually(path.exists)
    finally:
        rotation.cancel()


def test_rotation_drops_oldest_file(tmp_path: Path) -> None:
    path = tmp_path / "access.log"
    for text in "abcdef":
        path.write_text(text)
        access_log._rotate(path)
    assert {file.name: file.read_text() for file in tmp_path.iterdir()} == {
        "access.log.1": "f",
        "access.log.2": "e",
        "access.log.3": "d",
    }


async def wait_for_access_log(harness: GatewayHarness, enough: Callable[[list[Any]], bool]) -> list[Any]:
    """Wait until the access log satisfies `enough`, and return its entries. Envoy flushes with a delay."""
    await eventually(lambda: enough(harness.access_log_entries()))
    return harness.access_log_entries()
