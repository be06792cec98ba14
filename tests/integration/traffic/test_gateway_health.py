"""Routing by Envoy's active health checks, and reporting of their results to the node."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import grpc
import pytest

from iarnet.errors import GatewayUnavailable
from iarnet.models.component import HealthCheck
from iarnet.traffic.gateway.envoy.config.clusters import UPSTREAM_IDLE_TIMEOUT_S
from iarnet.traffic.gateway.envoy.process import local
from tests.support.health_server import NOT_SERVING, SERVING, HealthServer
from tests.support.traffic.gateway_harness import (
    GIT,
    PROVIDER,
    WITHIN_S,
    ContinuousLoad,
    GatewayHarness,
    Replica,
    eventually,
    http_get,
    instance,
    run_gateway_harness,
)

TCP = HealthCheck(type="tcp", interval_s=0.4, timeout_s=WITHIN_S, retries=2)


def http(path: str, timeout_s: float = WITHIN_S) -> HealthCheck:
    return HealthCheck(type="http", path=path, interval_s=0.4, timeout_s=timeout_s, retries=2)


HANG_CHECK = http("/slow", timeout_s=1.0)
"""A timeout that detects a hang quickly, but is not triggered by a busy machine."""


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[GatewayHarness]:
    async with run_gateway_harness(tmp_path) as running:
        yield running


async def healthy_replica(harness: GatewayHarness, number: int = 0, *, admitted: bool = True) -> Replica:
    """Start a replica whose `/slow` responds immediately until `release` is cleared."""
    replica = await harness.replica(number, admitted=False)
    replica.release.set()
    if admitted:
        await harness.gateway.admit_endpoint(instance(replica))
    return replica


async def eventually_check_fails(harness: GatewayHarness, replica: Replica, *, failing: bool = True) -> None:
    """Wait until the gateway reports the replica as failing, or as passing if `failing` is false."""

    async def matches() -> bool:
        return (await harness.gateway.health_check_results()).get(replica.name) is not failing

    await eventually(matches)


async def test_hung_instance_is_removed_and_restored(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(health=HANG_CHECK))
    first, second = await healthy_replica(harness), await healthy_replica(harness, 1)
    async with ContinuousLoad(harness.url) as load:
        await load.wait_for_more()
        first.release.clear()
        await eventually_check_fails(harness, first)
        assert not (await harness.loads())[first.name].healthy
        before = first.request_count
        await load.wait_for_more()
        assert first.request_count == before
        first.release.set()
        await eventually_check_fails(harness, first, failing=False)
        assert (await harness.loads())[first.name].healthy
        await load.wait_for_more()
        assert first.request_count > before
    assert load.failed == []
    assert load.responses[second.name] > 0


async def test_failing_instance_is_removed_and_restored(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(health=http("/fail")))
    first, second = await harness.replica(), await harness.replica(1)
    first.failing = True
    await eventually_check_fails(harness, first)
    assert {await http_get(harness.url) for _ in range(10)} == {second.name}
    first.failing = False
    await eventually_check_fails(harness, first, failing=False)
    assert {await http_get(harness.url) for _ in range(40)} == {first.name, second.name}


async def test_failures_below_threshold_keep_instance(harness: GatewayHarness) -> None:
    """This includes a 500 response, which by default makes Envoy fail the endpoint at once."""
    check = http("/fail").model_copy(update={"retries": 1000})
    await harness.serve(harness.service(health=check))
    first = await harness.replica()
    first.failing = True
    check_count = len(first.health_checks)
    await eventually(lambda: len(first.health_checks) > check_count + 3)
    assert await http_get(harness.url) == first.name


async def test_tcp_check_follows_connectivity(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(protocol="tcp", health=TCP))
    first, second = await harness.replica(), await harness.replica(1)
    await first.stop()
    await eventually_check_fails(harness, first)
    assert (await harness.gateway.health_check_results())[second.name]
    await first.start()
    await eventually_check_fails(harness, first, failing=False)


async def test_grpc_not_serving_instance_is_removed_and_restored(harness: GatewayHarness) -> None:
    check = HealthCheck(type="grpc", service="shop.Api", interval_s=0.4, timeout_s=WITHIN_S, retries=2)
    await harness.serve(harness.service(protocol="grpc", health=check))
    servers = [HealthServer(f"127.0.0.{n + 2}", harness.port) for n in range(2)]
    replicas = [Replica(f"iarnet-shop-api-r{n + 1}-0", f"127.0.0.{n + 2}", harness.port) for n in range(2)]
    for server, replica in zip(servers, replicas, strict=True):
        server.states = {"shop.Api": SERVING}
        await server.start()
        await harness.gateway.admit_endpoint(instance(replica))
    both = {replica.address for replica in replicas}
    assert await _grpc_backends(harness.port) == both
    servers[0].states["shop.Api"] = NOT_SERVING
    await eventually_healthy(harness, replicas[0], healthy=False)
    assert await _grpc_backends(harness.port) == {replicas[1].address}
    assert await harness.gateway.health_check_results() == {}, "the node's own probe decides about restarts"
    servers[0].states["shop.Api"] = SERVING
    await eventually_healthy(harness, replicas[0], healthy=True)
    assert await _grpc_backends(harness.port) == both
    assert {service for server in servers for service in server.check_counts} == {"shop.Api"}
    for server in servers:
        await server.stop()


async def test_returns_503_when_no_instance_is_healthy(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(health=HANG_CHECK))
    first = await healthy_replica(harness)
    first.release.clear()
    await eventually_check_fails(harness, first)
    before = first.request_count
    assert await http_get(harness.url) == "503"
    assert first.request_count == before


async def test_check_request_matches_readiness_probe(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(health=http("/health?deep=1")))
    first = await harness.replica()
    head = first.health_checks[0].decode().lower()
    assert head.startswith("get /health?deep=1 http/1.1\r\n")
    assert f"\r\nhost: {first.address}:{first.port}\r\n" in head
    assert "envoy" not in head


async def test_check_may_outlast_idle_timeout(harness: GatewayHarness) -> None:
    slow = await asyncio.start_server(_respond_slowly, "127.0.0.2", harness.port)
    await harness.serve(harness.service(health=http("/")))
    await harness.gateway.admit_endpoint(instance(Replica("iarnet-shop-api-r1-0", "127.0.0.2", harness.port)))
    assert await http_get(harness.url) == "late"
    slow.close()


async def test_replacement_under_load_loses_no_requests(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(health=http("/")))
    replica = await harness.replica()
    assert await http_get(harness.url) == replica.name
    async with ContinuousLoad(harness.url) as load:
        for number in range(1, 6):
            await load.wait_for_more(50)
            successor = await harness.replica(number)
            await harness.gateway.drain_endpoint(replica.name, WITHIN_S)
            await replica.stop()
            replica = successor
        await load.wait_for_more(50)
    assert load.failed == []
    assert load.responses[replica.name] > 0


async def test_changing_check_under_load_loses_no_requests(harness: GatewayHarness) -> None:
    await harness.serve()
    first, second = await healthy_replica(harness), await healthy_replica(harness, 1)
    async with ContinuousLoad(harness.url) as load:
        for check in (http("/"), HANG_CHECK, TCP, None, HANG_CHECK):
            await harness.serve(harness.service(health=check))
            await load.wait_for_more(50)
        first.release.clear()
        await eventually_check_fails(harness, first)
        before = first.request_count
        await load.wait_for_more(50)
        assert first.request_count == before
    assert load.failed == []
    assert load.responses[second.name] > 0


async def test_requests_wait_until_a_successor_has_passed_its_check(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(health=http("/slow")))
    first = await healthy_replica(harness)
    second = await harness.replica(1, admitted=False)
    async with ContinuousLoad(harness.url) as load:
        await load.wait_for_more(50)
        await harness.gateway.drain_endpoint(first.name, WITHIN_S, hold=True)
        await first.stop()
        admission = asyncio.create_task(harness.gateway.admit_endpoint(instance(second)))
        await eventually(lambda: len(second.health_checks) > 0)
        completed = load.total
        await eventually(lambda: has_retried(harness, 40))
        assert not admission.done()
        assert load.total == completed
        second.release.set()
        await admission
        await load.wait_for_more(50)
    assert load.failed == []
    assert [e.instance for e in await harness.store.traffic.list_endpoints("shop")] == [second.name]


async def test_suspend_does_not_affect_held_endpoint(harness: GatewayHarness) -> None:
    """The provider reports that the held instance died, and requests still wait for its replacement."""
    await harness.serve(harness.service(health=TCP))
    first, other = await harness.replica(), await harness.replica(1)
    await harness.gateway.drain_endpoint(other.name, 0.2, hold=True)
    await harness.gateway.drain_endpoint(first.name, WITHIN_S, hold=True)
    await harness.gateway.suspend_endpoint(first.name)
    assert {e.state for e in await harness.store.traffic.list_endpoints("shop")} == {"held"}
    async with ContinuousLoad(harness.url) as load:
        await eventually(lambda: has_retried(harness, 20))
        await harness.gateway.admit_endpoint(instance(first))
        await load.wait_for_more(50)
    assert load.failed == []


async def test_suspend_does_not_affect_draining_endpoint(harness: GatewayHarness) -> None:
    await harness.serve()
    first = await harness.replica()
    slow = asyncio.create_task(http_get(f"{harness.url}/slow"))
    await first.busy.wait()
    draining = asyncio.create_task(harness.gateway.drain_endpoint(first.name, WITHIN_S))
    await eventually(lambda: state_is(harness, "draining"))
    await harness.gateway.suspend_endpoint(first.name)
    assert await state_is(harness, "draining")
    first.release.set()
    await draining
    assert await slow == first.name
    assert await harness.store.traffic.list_endpoints("shop") == []


async def test_connection_survives_suspension(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(protocol="tcp", health=TCP))
    first = await harness.replica()
    reader, writer = await asyncio.open_connection("127.0.0.1", harness.port)
    writer.write(b"GET / HTTP/1.1\r\nhost: api\r\nupgrade: websocket\r\n\r\n")
    assert b" 101 " in await reader.readuntil(b"\r\n\r\n")
    await harness.gateway.suspend_endpoint(first.name)
    await harness.gateway.admit_endpoint(instance(first))
    writer.write(b"still here")
    assert await reader.readexactly(10) == b"still here"
    writer.close()


async def test_admit_fails_if_check_does_not_pass(harness: GatewayHarness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("iarnet.traffic.gateway.stored_gateway.APPLY_TIMEOUT_S", 0.5)
    await harness.serve(harness.service(health=http("/fail", timeout_s=0.2)))
    first = await harness.replica(admitted=False)
    first.failing = True
    with pytest.raises(GatewayUnavailable, match="did not pass the gateway's health check") as raised:
        await harness.gateway.admit_endpoint(instance(first))
    assert raised.value.where == first.name
    first.failing = False
    await harness.gateway.admit_endpoint(instance(first))
    assert await http_get(harness.url) == first.name


async def test_instance_suspended_during_admission_keeps_held_endpoint(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(health=http("/slow")))
    first, second = await healthy_replica(harness), await harness.replica(1, admitted=False)
    await harness.gateway.drain_endpoint(first.name, WITHIN_S, hold=True)
    admission = asyncio.create_task(harness.gateway.admit_endpoint(instance(second)))
    await eventually(lambda: len(second.health_checks) > 0)
    await harness.gateway.suspend_endpoint(second.name)
    await asyncio.wait_for(admission, WITHIN_S / 2)
    assert await harness.gateway.health_check_results() == {}
    states = {e.instance: e.state for e in await harness.store.traffic.list_endpoints("shop")}
    assert states == {first.name: "held", second.name: "suspended"}


async def test_restarted_envoy_does_not_wait_for_hung_instance(harness: GatewayHarness) -> None:
    apps = [f"app{n}" for n in range(4)]
    for n, app in enumerate(apps):
        await harness.store.apps.create(app, GIT)
        service = harness.service(app=app, address=f"127.3.0.{n + 1}", health=http("/slow", timeout_s=60.0))
        await harness.gateway.serve(app, PROVIDER, [service])
    hung = Replica("iarnet-app0-api-r1-0", "127.0.0.9", harness.port)
    await hung.start()
    hung.release.set()
    await harness.gateway.admit_endpoint(instance(hung, app="app0"))
    hung.release.clear()
    await local.stop_envoy(harness.paths)
    harness.envoy = await local.start_envoy(harness.paths)

    async def all_are_back() -> bool:
        return {await http_get(f"http://127.3.0.{n + 1}:{harness.port}") for n in range(4)} == {hung.name, "503"}

    await eventually(all_are_back)
    assert await harness.gateway.health_check_results() == {hung.name: True}, "it has not failed yet"
    await hung.stop()


async def test_unchecked_instance_is_not_reported_as_failing(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(health=http("/slow")))
    first, second = await healthy_replica(harness), await harness.replica(1, admitted=False)
    admission = asyncio.create_task(harness.gateway.admit_endpoint(instance(second)))
    await eventually(lambda: len(second.health_checks) > 0)
    assert await harness.gateway.health_check_results() == {first.name: True, second.name: True}
    second.release.set()
    await admission


async def test_restarted_node_reports_failing_instance(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(health=HANG_CHECK))
    first, second = await healthy_replica(harness), await healthy_replica(harness, 1)
    first.release.clear()
    await eventually_check_fails(harness, first)
    await harness.stop_node()
    await harness.start_node()
    assert await harness.gateway.health_check_results() == {first.name: False, second.name: True}
    first.release.set()
    await eventually_check_fails(harness, first, failing=False)


async def test_restarted_envoy_reports_failing_instance(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(health=HANG_CHECK))
    first, second = await healthy_replica(harness), await healthy_replica(harness, 1)
    await local.stop_envoy(harness.paths)
    first.release.clear()
    harness.envoy = await local.start_envoy(harness.paths)
    await eventually_check_fails(harness, first)
    assert (await harness.gateway.health_check_results())[second.name]


async def test_health_log_truncation_loses_no_results(
    harness: GatewayHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("iarnet.traffic.gateway.envoy.stats.health_events._MAX_LOG_BYTES", 1)
    await harness.serve(harness.service(health=HANG_CHECK))
    first, second = await healthy_replica(harness), await healthy_replica(harness, 1)
    for _ in range(2):
        first.release.clear()
        await eventually_check_fails(harness, first)
        assert (await harness.gateway.health_check_results())[second.name]
        first.release.set()
        await eventually_check_fails(harness, first, failing=False)
    await eventually(lambda: harness.paths.health_log.stat().st_size == 0)


async def has_retried(harness: GatewayHarness, times: int) -> bool:
    return await harness.retry_count() >= times


async def state_is(harness: GatewayHarness, state: str) -> bool:
    return {e.state for e in await harness.store.traffic.list_endpoints("shop")} == {state}


async def _respond_slowly(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    await reader.readuntil(b"\r\n\r\n")
    await asyncio.sleep(UPSTREAM_IDLE_TIMEOUT_S + 0.3)
    writer.write(b"HTTP/1.1 200 OK\r\ncontent-length: 4\r\nconnection: close\r\n\r\nlate")
    await writer.drain()
    writer.close()


async def eventually_healthy(harness: GatewayHarness, replica: Replica, *, healthy: bool) -> None:
    async def matches() -> bool:
        return (await harness.loads())[replica.name].healthy is healthy

    await eventually(matches)


async def _grpc_backends(port: int) -> set[str]:
    """Return the names of the servers that handle gRPC calls."""
    async with grpc.aio.insecure_channel(f"127.0.0.1:{port}") as channel:
        call = channel.unary_unary("/shop.Api/Name")
        return {(await call(b"", timeout=WITHIN_S)).decode() for _ in range(40)}
