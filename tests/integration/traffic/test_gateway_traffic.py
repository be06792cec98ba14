"""Request routing while instances are admitted, suspended and drained."""

import asyncio
import os
import re
from collections.abc import AsyncIterator
from contextlib import suppress
from pathlib import Path

import httpx
import psutil
import pytest

from api.schemas.requests import CreateRouteBody
from iarnet.models.traffic import Route, RouteBackend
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


async def test_requests_reach_an_admitted_instance(harness: GatewayHarness) -> None:
    published = find_free_port()
    await harness.serve(harness.service(host_port=published))
    first = await harness.replica()
    assert await http_get(harness.url) == first.name
    assert await http_get(f"http://127.0.0.1:{published}") == first.name
    [load] = await harness.gateway.endpoint_loads()
    assert (load.instance, load.requests_total, load.requests, load.healthy) == (first.name, 2, 0, True)


async def test_balances_connections_across_threads(harness: GatewayHarness) -> None:
    await harness.serve()
    writers: list[asyncio.StreamWriter] = []

    async def connect() -> None:
        writers.append((await asyncio.open_connection("127.0.0.1", harness.port))[1])

    async def both_threads_accept() -> bool:
        await connect()
        return len(connections_of_threads(harness)) == 2

    # The port accepts connections as soon as one thread has added the listener, and that thread keeps them.
    await eventually(both_threads_accept)
    half = len(writers) + 10
    while len(writers) < 2 * half:
        await connect()
    # A connection that only probed the port may have been counted too.
    await eventually(lambda: sorted(connections_of_threads(harness)) in ([half, half], [half - 1, half + 1]))
    for writer in writers:
        writer.close()


async def test_a_swap_under_load_loses_nothing(harness: GatewayHarness) -> None:
    await harness.serve()
    first = await harness.replica()
    async with ContinuousLoad(harness.url) as load:
        await load.wait_for_more()
        second = await harness.replica(1)
        await load.wait_for_more()
        await harness.gateway.drain_endpoint(first.name, WITHIN_S)
        await first.stop()
        await load.wait_for_more()
    assert load.failed == []
    assert load.responses[first.name] > 0
    assert load.responses[second.name] > 0
    assert [e.instance for e in await harness.store.traffic.list_endpoints("shop")] == [second.name]


async def test_suspended_instance_gets_no_requests_until_readmitted(harness: GatewayHarness) -> None:
    await harness.serve()
    first, second = await harness.replica(), await harness.replica(1)
    async with ContinuousLoad(harness.url) as load:
        await load.wait_for_more()
        await harness.gateway.suspend_endpoint(first.name)
        before = first.request_count
        await load.wait_for_more()
        assert first.request_count <= before + 8  # requests that were already in flight
        await harness.gateway.admit_endpoint(instance(first))
        await eventually(lambda: first.request_count > before + 20)
    assert load.failed == []
    assert load.responses[second.name] > 0


async def test_weight_survives_address_change(harness: GatewayHarness) -> None:
    await harness.serve()
    first, second = await harness.replica(), await harness.replica(1, admitted=False)
    [endpoint] = await harness.store.traffic.list_endpoints("shop")
    await harness.store.traffic.put_endpoint(endpoint.model_copy(update={"weight": 7}))
    await harness.gateway.refresh("shop")
    await harness.gateway.admit_endpoint(instance(first, address=second.address))
    [endpoint] = await harness.store.traffic.list_endpoints("shop")
    assert (endpoint.weight, endpoint.address) == (7, second.address)
    assert await http_get(harness.url) == second.name


async def test_a_route_may_be_as_long_as_the_api_allows(harness: GatewayHarness) -> None:
    await harness.serve()
    await harness.replica()
    hosts = tuple(f"{'.'.join(['a' * 60] * 4)}.h{n}.org" for n in range(20))
    cookies = {f"cookie-{n}-{'c' * 110}": "(" * 255 for n in range(20)}
    body = CreateRouteBody(
        app="shop", component="api", to=(RouteBackend(component="api"),), hosts=hosts, cookies=cookies
    )
    await harness.store.traffic.put_route(Route(**body.model_dump() | {"id": "long"}))
    await harness.gateway.refresh("shop")


async def test_draining_waits_for_a_slow_request(harness: GatewayHarness) -> None:
    await harness.serve()
    first = await harness.replica()
    slow = asyncio.create_task(http_get(f"{harness.url}/slow"))
    await first.busy.wait()
    second = await harness.replica(1)
    draining = asyncio.create_task(harness.gateway.drain_endpoint(first.name, WITHIN_S))
    await eventually_draining(harness, first.name)
    assert {await http_get(harness.url) for _ in range(10)} == {second.name}
    assert not draining.done()
    first.release.set()
    await draining
    assert await slow == first.name


async def test_draining_waits_for_upgraded_connection_until_timeout(harness: GatewayHarness) -> None:
    await harness.serve()
    first = await harness.replica()
    reader, writer = await asyncio.open_connection("127.0.0.1", harness.port)
    writer.write(b"GET / HTTP/1.1\r\nhost: api\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n")
    assert b" 101 " in await reader.readuntil(b"\r\n\r\n")
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(harness.gateway.drain_endpoint(first.name, WITHIN_S), 0.5)
    writer.write(b"still here")
    assert await reader.readexactly(10) == b"still here"
    await harness.gateway.drain_endpoint(first.name, 0.2)
    assert await harness.store.traffic.list_endpoints("shop") == []
    writer.close()


async def test_draining_ends_with_the_last_tcp_connection(harness: GatewayHarness) -> None:
    await harness.serve(harness.service(protocol="tcp"))
    first = await harness.replica()
    _, writer = await asyncio.open_connection("127.0.0.1", harness.port)
    await eventually_busy(harness, first.name)
    draining = asyncio.create_task(harness.gateway.drain_endpoint(first.name, WITHIN_S))
    await eventually_draining(harness, first.name)
    assert not draining.done()
    writer.close()
    await draining


async def test_requests_wait_for_replacement_of_held_instance(harness: GatewayHarness) -> None:
    await harness.serve()
    first = await harness.replica()
    async with ContinuousLoad(harness.url) as load:
        await load.wait_for_more()
        await harness.gateway.drain_endpoint(first.name, WITHIN_S, hold=True)
        await first.stop()
        await eventually_retried(harness, 40)
        second = await harness.replica(1)
        await load.wait_for_more()
    assert load.failed == []
    assert [e.instance for e in await harness.store.traffic.list_endpoints("shop")] == [second.name]


async def test_route_overrides_retry_count(harness: GatewayHarness) -> None:
    await harness.serve()
    first = await harness.replica()
    for path, retries in (("none", 0), ("few", 3), ("all", None)):
        to = (RouteBackend(component="api"),)
        route = Route(id=path, app="shop", component="api", path=f"/{path}", to=to, retries=retries)
        await harness.store.traffic.put_route(route)
    await harness.gateway.refresh("shop")
    await harness.gateway.drain_endpoint(first.name, WITHIN_S, hold=True)
    await first.stop()
    for path, times in (("none", 1), ("few", 4)):
        before = await harness.retry_count()
        assert await http_get(f"{harness.url}/{path}") == "503"
        assert await harness.retry_count() - before == times
    waiting = asyncio.create_task(http_get(f"{harness.url}/all"))
    await eventually_retried(harness, await harness.retry_count() + 10)
    second = await harness.replica(1)
    assert await waiting == second.name


async def test_ignores_unserved_unaddressed_and_unknown_instances(harness: GatewayHarness) -> None:
    await harness.serve()
    first = await harness.replica(admitted=False)
    await harness.gateway.admit_endpoint(instance(first, component="web"))
    await harness.gateway.admit_endpoint(instance(first, address=None))
    await harness.gateway.admit_endpoint(instance(first, provider_id="elsewhere"))
    await harness.gateway.suspend_endpoint("iarnet-shop-nothing-r1-0")
    await harness.gateway.drain_endpoint("iarnet-shop-nothing-r1-0", WITHIN_S)
    assert await harness.store.traffic.list_endpoints() == []
    assert await http_get(harness.url) == "503"


async def test_refresh_applies_route_stored_by_another_process(harness: GatewayHarness) -> None:
    await harness.serve()
    first, second = await harness.replica(), await harness.replica(1)
    to = (RouteBackend(component="api", revision=2),)
    await harness.store.traffic.put_route(Route(id="new", app="shop", component="api", path="/new", to=to))
    await harness.gateway.refresh("shop")
    assert {await http_get(f"{harness.url}/new") for _ in range(10)} == {second.name}
    assert {await http_get(harness.url) for _ in range(20)} == {first.name, second.name}
    await harness.store.traffic.delete_route("new")
    await harness.gateway.refresh("shop")
    assert {await http_get(f"{harness.url}/new") for _ in range(20)} == {first.name, second.name}


async def test_route_changes_under_load_lose_no_requests(harness: GatewayHarness) -> None:
    await harness.serve()
    await harness.replica()
    to = (RouteBackend(component="api", revision=1),)
    async with ContinuousLoad(harness.url) as load:
        for _ in range(3):
            await harness.store.traffic.put_route(Route(id="new", app="shop", component="api", path="/new", to=to))
            await harness.gateway.refresh("shop")
            await load.wait_for_more(100)
            await harness.store.traffic.delete_route("new")
            await harness.gateway.refresh("shop")
            await load.wait_for_more(100)
    assert load.failed == []


async def test_omits_route_to_removed_component(harness: GatewayHarness) -> None:
    web = harness.service("web", port=find_free_port())
    await harness.serve(harness.service(), web)
    first, other = await harness.replica(), Replica("iarnet-shop-web-r1-0", "127.0.0.9", web.port)
    await other.start()
    await harness.gateway.admit_endpoint(instance(other, component="web"))
    route = Route(id="web", app="shop", component="api", path="/web", to=(RouteBackend(component="web"),))
    await harness.store.traffic.put_route(route)
    await harness.gateway.refresh("shop")
    assert await http_get(f"{harness.url}/web") == other.name
    async with ContinuousLoad(f"{harness.url}/web") as load:
        await load.wait_for_more()
        await harness.gateway.drain_endpoint(other.name, WITHIN_S)
        await other.stop()
        await load.wait_for_more()
        await harness.serve(harness.service())
        await load.wait_for_more()
    assert (load.failed, set(load.responses)) == ([], {first.name, other.name})
    assert await http_get(f"{harness.url}/web") == await http_get(harness.url) == first.name
    await harness.stop_node()
    await harness.start_node()
    assert await http_get(f"{harness.url}/web") == first.name


@pytest.mark.parametrize("hold", [False, True])
async def test_draining_weighted_revision_loses_no_requests(harness: GatewayHarness, hold: bool) -> None:
    await harness.serve()
    first, second = await harness.replica(), await harness.replica(1)
    to = (RouteBackend(component="api", revision=1, weight=50), RouteBackend(component="api", revision=2, weight=50))
    await harness.store.traffic.put_route(Route(id="canary", app="shop", component="api", to=to))
    await harness.gateway.refresh("shop")
    slow: set[asyncio.Task[str]] = set()
    while not second.busy.is_set():
        slow.add(asyncio.create_task(http_get(f"{harness.url}/slow")))
        await asyncio.wait(slow, timeout=0.02)
    async with ContinuousLoad(harness.url) as load:
        await load.wait_for_more()
        draining = asyncio.create_task(harness.gateway.drain_endpoint(second.name, WITHIN_S, hold=hold))
        await eventually_draining(harness, second.name)
        await load.wait_for_more()
        assert not draining.done(), "a request is still in flight"
        second.release.set()
        await draining
        await second.stop()
        await load.wait_for_more()
        first.release.set()
    assert load.failed == []
    assert {await task for task in slow} <= {first.name, second.name}
    assert {await http_get(harness.url) for _ in range(20)} == {first.name}


async def test_removing_all_services_closes_ports(harness: GatewayHarness) -> None:
    await harness.serve()
    await harness.replica()
    await harness.gateway.serve("shop", PROVIDER, [])
    await eventually_closed(harness.port)


def connections_of_threads(harness: GatewayHarness) -> list[int]:
    """Count the client connections of each Envoy worker thread, using its epoll instance."""
    envoy = psutil.Process(harness.envoy.pid)
    client_fds = {str(c.fd) for c in envoy.net_connections("tcp") if c.laddr.port == harness.port and c.raddr}
    files = Path(f"/proc/{envoy.pid}/fd")
    polls = [file.name for file in files.iterdir() if link_target(file).endswith("[eventpoll]")]
    waited_for = [re.findall(r"tfd:\s+(\d+)", Path(f"/proc/{envoy.pid}/fdinfo/{poll}").read_text()) for poll in polls]
    return [count for fds in waited_for if (count := len(client_fds.intersection(fds)))]


def link_target(link: Path) -> str:
    """Return the link's target, or "" if the link is gone."""
    try:
        return os.readlink(link)
    except FileNotFoundError:
        return ""


async def eventually_draining(harness: GatewayHarness, name: str) -> None:
    async def draining() -> bool:
        return not (await harness.loads())[name].healthy

    await eventually(draining)


async def eventually_busy(harness: GatewayHarness, name: str) -> None:
    async def busy() -> bool:
        return (await harness.loads())[name].requests > 0

    await eventually(busy)


async def eventually_retried(harness: GatewayHarness, count: int) -> None:
    async def tried() -> bool:
        return await harness.retry_count() >= count

    await eventually(tried)


@pytest.mark.parametrize("client_connections", [0, 8], ids=["new connections", "reused connections"])
async def test_a_server_may_close_its_connections_unannounced(
    harness: GatewayHarness, client_connections: int
) -> None:
    received: list[bytes] = []

    async def respond_once(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            received.append((await reader.readline()).removesuffix(b" HTTP/1.1\r\n"))
            await reader.readuntil(b"\r\n\r\n")
            writer.write(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok")
            await reader.read(1)  # the worst time to close: when the next request has been sent
        writer.close()

    await harness.serve()
    await harness.gateway.admit_endpoint(instance(Replica("iarnet-shop-api-r1-0", "127.0.0.2", harness.port)))
    requests = [(method, f"/{number}") for number in range(200) for method in ("GET", "POST")]
    limits = httpx.Limits(max_keepalive_connections=client_connections)
    async with (
        await asyncio.start_server(respond_once, "127.0.0.2", harness.port),
        httpx.AsyncClient(base_url=harness.url, limits=limits, timeout=WITHIN_S) as http,
    ):
        assert {(await http.request(*request)).status_code for request in requests} == {200}
    assert received == [" ".join(request).encode() for request in requests]


@pytest.mark.parametrize("keep_alive", [False, True])
async def test_requests_do_not_use_up_the_ports_of_the_gateway(harness: GatewayHarness, keep_alive: bool) -> None:
    await harness.serve(harness.service(keep_alive=keep_alive))
    replica = await harness.replica()
    async with httpx.AsyncClient(timeout=WITHIN_S) as http:
        for _ in range(100):
            (await http.get(harness.url)).raise_for_status()
    assert replica.connection_count < 10 if keep_alive else replica.connection_count == 100
    held = [each for each in psutil.net_connections("tcp4") if each.raddr == (replica.address, replica.port)]
    assert len(held) < 10
