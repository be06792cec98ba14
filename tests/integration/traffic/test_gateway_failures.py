"""Gateway behavior when Envoy dies, the node is down, or a configuration is rejected."""

import asyncio
import os
import signal
import time
from collections.abc import AsyncIterator
from pathlib import Path

import psutil
import pytest

from iarnet.errors import GatewayRefused, GatewayUnavailable
from iarnet.models.source import GitSource
from iarnet.models.traffic import Route, RouteBackend, Service
from iarnet.traffic.gateway.envoy.config.resources import build_xds_resources
from iarnet.traffic.gateway.envoy.process import local
from tests.support.ports import find_free_port
from tests.support.traffic.gateway_harness import (
    PROVIDER,
    WITHIN_S,
    ContinuousLoad,
    GatewayHarness,
    Replica,
    eventually,
    eventually_closed,
    http_get,
    instance,
    run_gateway_harness,
)


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[GatewayHarness]:
    async with run_gateway_harness(tmp_path) as running:
        yield running


async def test_killed_envoy_restarts_with_same_configuration(harness: GatewayHarness) -> None:
    await harness.serve()
    first = await harness.replica()
    supervisor = asyncio.create_task(local.supervise_envoy(harness.paths, harness.envoy, concurrency=2))
    try:
        os.kill(harness.envoy.pid, signal.SIGKILL)
        killed = time.perf_counter()
        await eventually_served_by(harness.url, first.name)
        print(f"\nEnvoy killed: next response after {time.perf_counter() - killed:.2f} s")
        await harness.gateway.drain_endpoint(first.name, 1.0)
        assert await http_get(harness.url) == "503"
    finally:
        supervisor.cancel()


async def test_ejects_dead_instance_without_node_involvement(harness: GatewayHarness) -> None:
    await harness.serve()
    first, second = await harness.replica(), await harness.replica(1, admitted=False)
    await harness.gateway.admit_endpoint(instance(second, revision=1))

    async def is_ejected() -> bool:
        return (await harness.loads())[first.name].ejected

    async with ContinuousLoad(harness.url) as load:
        await load.wait_for_more()
        assert set(load.responses) == {first.name, second.name}
        await first.stop()
        await eventually(is_ejected)
        await load.wait_for_more()
        assert len(load.failed) <= load.clients, "only in-flight requests may fail"
        assert not (await harness.loads())[second.name].ejected
    await first.start()
    await eventually(lambda: _is_served_by(harness, first))


async def test_traffic_continues_while_node_is_down(harness: GatewayHarness) -> None:
    await harness.serve()
    first = await harness.replica()
    async with ContinuousLoad(harness.url) as load:
        await load.wait_for_more()
        await harness.stop_node()
        await load.wait_for_more()
        accepted = await harness.counter("listener_manager.listener_modified")
        await harness.start_node()
        second = await harness.replica(1)
        await harness.gateway.drain_endpoint(first.name, WITHIN_S)
        await first.stop()
        await load.wait_for_more()
    assert load.failed == []
    assert load.responses[second.name] > 0
    assert await harness.counter("listener_manager.listener_modified") == accepted


async def test_xds_reconnect_during_large_push_loses_nothing(harness: GatewayHarness) -> None:
    apps = [f"app{n}" for n in range(200)]
    for n, app in enumerate(apps):
        harness.ads.put(
            app, build_xds_resources(_three_services(harness, n, app), (), (), publish_address="127.0.0.1")
        )

    async def has_started() -> bool:
        """Also true if the push has already finished because this process was not scheduled for a while."""
        return await harness.counter("cluster_manager.cluster_added") > 1

    await eventually(has_started)
    await harness.ads.stop()
    await harness.ads.start(harness.paths.ads)
    for app in apps:
        await harness.ads.wait_until_applied(app, WITHIN_S)


async def test_applies_removals_made_while_node_was_down(harness: GatewayHarness) -> None:
    await harness.serve()
    await harness.replica()
    await harness.stop_node()
    await harness.store.traffic.set_services("shop", PROVIDER, [])
    await harness.start_node()
    await eventually_closed(harness.port)


async def test_a_change_without_envoy_is_unavailable(
    harness: GatewayHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("iarnet.traffic.gateway.stored_gateway.APPLY_TIMEOUT_S", 0.2)
    await local.stop_envoy(harness.paths)
    with pytest.raises(GatewayUnavailable, match="Envoy is not connected"):
        await harness.serve()


async def test_rejected_change_reports_reason_and_keeps_serving(harness: GatewayHarness) -> None:
    await harness.serve()
    first = await harness.replica()
    blocker = await asyncio.start_server(lambda reader, writer: writer.close(), "127.0.0.1", 0)
    port = blocker.sockets[0].getsockname()[1]
    other = harness.service("web", port=find_free_port())
    with pytest.raises(GatewayRefused, match="Address already in use") as raised:
        await harness.serve(harness.service(host_port=port), other)
    assert raised.value.where == f"shop/127.0.0.1:{port}/tcp"
    assert await harness.store.traffic.list_services("shop") == [harness.service()]
    assert await http_get(harness.url) == first.name

    second = await harness.replica(1)
    await harness.gateway.suspend_endpoint(first.name)
    assert await http_get(harness.url) == second.name

    blocker.close()
    await blocker.wait_closed()
    await harness.serve(harness.service(host_port=port), other)
    assert await http_get(f"http://127.0.0.1:{port}") == second.name


async def test_rejection_message_contains_only_the_cause(harness: GatewayHarness) -> None:
    """Envoy's error detail starts with a dump of the rejected resource, which must be dropped."""
    await harness.serve()
    to = (RouteBackend(component="api"),)
    await harness.store.traffic.put_route(
        Route(id="r", app="shop", component="api", to=to, headers={"not\na name": "x"})
    )
    with pytest.raises(GatewayRefused) as raised:
        await harness.gateway.refresh("shop")
    reason = r'HeaderMatcherValidationError.Name: value does not match regex pattern "^[^\x00\n\r]*$"'
    assert raised.value.message == f"Envoy rejected shop/127.0.0.1:{harness.port}/tcp: {reason}"


async def test_published_and_internal_listener_can_share_port(
    harness: GatewayHarness,
) -> None:
    """Covers `ports: ["8080:8080"]`. Envoy crashes if it can bind a socket but not listen on it."""
    await harness.stop_node()
    harness.publish_address = "0.0.0.0"
    await harness.start_node()
    port = find_free_port()
    await harness.serve(harness.service(), harness.service("web", port=port, host_port=port))
    first = await harness.replica()
    for _ in range(2):
        assert await http_get(harness.url) == first.name
        for address in ("127.0.0.1", "127.0.0.9"):
            _, client = await asyncio.open_connection(address, port)
            client.close()
        await local.stop_envoy(harness.paths)
        harness.envoy = await local.start_envoy(harness.paths)
        await eventually_served_by(harness.url, first.name)


async def test_rejected_new_app_leaves_no_listener(harness: GatewayHarness) -> None:
    blocker = await asyncio.start_server(lambda reader, writer: writer.close(), "127.0.0.1", 0)
    with pytest.raises(GatewayRefused):
        await harness.serve(harness.service(host_port=blocker.sockets[0].getsockname()[1]))
    await eventually_closed(harness.port)
    blocker.close()


async def test_port_taken_during_downtime_affects_only_its_listener(
    harness: GatewayHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("iarnet.traffic.gateway.envoy.xds.server._RETRY_INTERVAL_S", 0.2)
    published = find_free_port()
    await harness.serve(harness.service(host_port=published))
    first = await harness.replica()
    await harness.stop_node()
    await local.stop_envoy(harness.paths)
    blocker = await asyncio.start_server(lambda reader, writer: writer.close(), "127.0.0.1", published)
    harness.envoy = await local.start_envoy(harness.paths)
    await harness.start_node()
    await eventually_served_by(harness.url, first.name)

    second = await harness.replica(1)
    await harness.gateway.suspend_endpoint(first.name)
    assert await http_get(harness.url) == second.name
    reason = f"cannot open port {published}: cannot bind '127.0.0.1:{published}': Address already in use"
    for app in ("shop", ""):
        assert await harness.gateway.service_bind_errors(app) == {harness.service().name: reason}

    blocker.close()
    await blocker.wait_closed()
    await eventually_served_by(f"http://127.0.0.1:{published}", second.name)
    assert await harness.gateway.service_bind_errors() == {}


async def test_protocol_change_keeps_endpoints(harness: GatewayHarness) -> None:
    await harness.serve()
    first = await harness.replica()
    for protocol in ("tcp", "http", "grpc", "http"):
        await harness.serve(harness.service(protocol=protocol))
        assert await http_get(harness.url) == first.name


async def test_a_thousand_services(harness: GatewayHarness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("iarnet.traffic.gateway.stored_gateway.APPLY_TIMEOUT_S", 120.0)
    apps = [f"app{n}" for n in range(350)]
    for app in apps:
        await harness.store.apps.create(app, GitSource(url="https://example.org/app.git"))
    started_at = time.perf_counter()
    await asyncio.gather(
        *(harness.gateway.serve(app, PROVIDER, _three_services(harness, n, app)) for n, app in enumerate(apps))
    )
    print(f"\n{len(apps)} apps with 3 services each: served after {time.perf_counter() - started_at:.1f} s")
    print(f"Envoy: {psutil.Process(harness.envoy.pid).memory_info().rss / 2**20:.0f} MiB")

    started_at = time.perf_counter()
    await harness.serve()
    first = await harness.replica()
    assert await http_get(harness.url) == first.name
    print(f"one more app, its instance and a first response: {(time.perf_counter() - started_at) * 1000:.0f} ms")
    await harness.gateway.endpoint_loads()


def _three_services(harness: GatewayHarness, number: int, app: str) -> list[Service]:
    """Return three services on the app's own address, as on its own network."""
    address = f"127.1.{number // 250}.{number % 250 + 1}"
    return [harness.service(c, app=app, address=address, port=20000 + n) for n, c in enumerate(("api", "web", "db"))]


async def _is_served_by(harness: GatewayHarness, replica: Replica) -> bool:
    return await http_get(harness.url) == replica.name


async def eventually_served_by(url: str, name: str) -> None:
    async def responds() -> bool:
        return await http_get(url) == name

    await eventually(responds)
