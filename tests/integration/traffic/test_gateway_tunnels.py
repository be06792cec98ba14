"""Tunnels between real Envoys on separate hosts."""

import asyncio
import os
import signal
import socket
import ssl
from collections import Counter
from collections.abc import AsyncIterator, Awaitable
from contextlib import closing, suppress
from dataclasses import replace
from pathlib import Path

import grpc
import pytest

from iarnet.errors import GatewayRefused
from iarnet.models.component import HealthCheck
from iarnet.models.traffic import ServedPort, Service
from iarnet.models.tunnels import AppTunnels, Participant, TunnelAddress, TunnelGateway
from iarnet.traffic.gateway.envoy.config import bootstrap
from iarnet.traffic.gateway.envoy.config.tunnel_protocol import endpoint_key, server_name
from iarnet.traffic.gateway.envoy.process import local
from tests.support.traffic.gateway_harness import eventually
from tests.support.traffic.tunnel_sites import (
    INSTANCE_IP,
    WITHIN_S,
    App,
    Connection,
    Handler,
    Site,
    Sites,
    deploy,
    open_sites,
    run_on,
)

pytestmark = pytest.mark.needs("root")

HTTP = ServedPort(component="api", port=8000)
TCP = ServedPort(component="db", port=5000, protocol="tcp")
UDP = ServedPort(component="dns", port=5300, protocol="udp")


@pytest.fixture
async def sites(tmp_path: Path) -> AsyncIterator[Sites]:
    async with open_sites(tmp_path) as opened:
        yield opened


@pytest.fixture(params=["direct", "relayed"])
async def pair(sites: Sites, request: pytest.FixtureRequest) -> tuple[Site, Site]:
    """Two sites. The second is reached directly, or is behind NAT and reached through a third host."""
    a = await sites.add("a")
    if request.param == "direct":
        return a, await sites.add("b")
    return a, await add_relayed_site(sites, "b", Site("hub", sites.internet.add_host(), sites.directory, sites.stack))


async def add_relayed_site(sites: Sites, name: str, hub: Site) -> Site:
    """Add a site behind NAT, for which the hub's host relays."""
    site = await sites.add(name, sites.internet.add_host_behind_nat())
    gateway = await site.tunnels.describe()
    relay, dialer = hub.create_relay(), site.create_relay()
    await run_on(hub.host, lambda: relay.set_clients({name: gateway.key_hash}))
    site.relayed.append(TunnelAddress(ip=hub.host.ip, port=relay.state.port))
    relays = {hub.name: TunnelGateway(key_hash=relay.key_hash, addresses=tuple(site.relayed))}
    await run_on(site.host, lambda: dialer.set_relays(gateway.addresses[0].port, relays))
    return site


async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    writer.write(b"hello\n")
    while data := await reader.read(1 << 16):
        writer.write(data)
        await writer.drain()
    writer.write(b"bye\n")


def http_server(name: str, release: asyncio.Event | None = None) -> Handler:
    async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = await reader.readuntil(b"\r\n\r\n")
        if b"upgrade: websocket" in head.lower():
            writer.write(b"HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n")
            await echo(reader, writer)
            return
        if release and b"/slow" in head:
            await release.wait()
        writer.write(b"HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: %d\r\n\r\n" % len(name))
        writer.write(name.encode())

    return handle


async def post(site: Site, path: str = "/", port: int = HTTP.port) -> str:
    """Send a request that is not idempotent. Return the body of a 200 response, else the whole response."""
    reader, writer = await site.connect(port)
    writer.write(b"POST %b HTTP/1.1\r\nhost: api\r\nconnection: close\r\ncontent-length: 0\r\n\r\n" % path.encode())
    with closing(writer):
        response = (await asyncio.wait_for(reader.read(), WITHIN_S)).decode()
    return response.partition("\r\n\r\n")[2] if response.startswith("HTTP/1.1 200") else response


async def count_responses(site: Site, count: int = 40) -> Counter[str]:
    return Counter(await asyncio.gather(*(post(site) for _ in range(count))))


async def open_echo(site: Site, port: int = TCP.port) -> Connection:
    reader, writer = await site.connect(port)
    assert await asyncio.wait_for(reader.readline(), WITHIN_S) == b"hello\n"
    return reader, writer


async def open_websocket(site: Site) -> Connection:
    reader, writer = await site.connect(HTTP.port)
    writer.write(b"GET / HTTP/1.1\r\nhost: api\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n")
    assert (await asyncio.wait_for(reader.readuntil(b"hello\n"), WITHIN_S)).startswith(b"HTTP/1.1 101")
    return reader, writer


async def is_echoed(connection: Connection) -> bool:
    reader, writer = connection
    writer.write(b"ping\n")
    with suppress(ConnectionError):
        return await asyncio.wait_for(reader.readline(), WITHIN_S) == b"ping\n"
    return False


async def exchange_datagram(client: Site, server: Site, payload: bytes) -> bytes:
    loop = asyncio.get_running_loop()
    with server.open_socket(socket.SOCK_DGRAM) as instance, client.open_socket(socket.SOCK_DGRAM) as sender:
        instance.bind((INSTANCE_IP, UDP.port))
        async with asyncio.timeout(WITHIN_S):
            await loop.sock_sendto(sender, payload, ("127.0.0.1", UDP.port))
            received, source = await loop.sock_recvfrom(instance, 1 << 16)
            await loop.sock_sendto(instance, received[::-1], source)
            return (await loop.sock_recv(sender, 1 << 16))[::-1]


async def assert_refused(site: Site, app: str, port: int) -> None:
    """Check that an HTTP service fails to connect for a new request, which therefore keeps waiting."""

    async def count_refusals() -> int:
        return sum(load.errors_total for load in (await site.admin.endpoint_loads(app, "api")).values())

    before, response = await count_refusals(), asyncio.create_task(post(site, port=port))

    async def is_decided() -> bool:
        return response.done() or await count_refusals() >= before + 5

    await eventually(is_decided, WITHIN_S)
    assert not response.done(), response.result()
    response.cancel()


def with_participants(app: App, *participants: Participant) -> App:
    assert app.tunnels
    return replace(app, tunnels=AppTunnels(id=app.tunnels.id, participants=participants))


async def test_every_protocol_reaches_a_remote_endpoint(pair: tuple[Site, Site]) -> None:
    a, b = pair
    await b.serve(HTTP.port, http_server("b"))
    await b.serve(TCP.port, echo)
    await deploy("shop", [HTTP, TCP, UDP], [a, b], [b])

    assert await post(a) == "b"

    assert await is_echoed(await open_websocket(a))

    reader, writer = await open_echo(a)
    writer.write(payload := os.urandom(5 << 20))
    writer.write_eof()
    assert await asyncio.wait_for(reader.read(), WITHIN_S) == payload + b"bye\n"

    async def has_udp_tunnel() -> bool:
        return await a.tunnels.list_reachable("shop") == {"b": {"tcp", "udp"}}

    await eventually(has_udp_tunnel, WITHIN_S)  # as a deployment does: unlike connections, datagrams are not retried
    assert await exchange_datagram(a, b, payload[:1400]) == payload[:1400]


@pytest.mark.parametrize("port", [TCP, HTTP], ids=["tcp", "http"])
async def test_a_slow_client_receives_all_that_a_server_sent_before_closing(
    pair: tuple[Site, Site], port: ServedPort
) -> None:
    a, b = pair
    payload = os.urandom(20_000_000)

    async def send(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.0 200 OK\r\n\r\n" + payload)  # only the close marks the end

    await b.serve(port.port, send)
    await deploy("shop", [port], [a, b], [b])

    reader, writer = await a.connect(port.port)
    writer.write(b"GET / HTTP/1.0\r\n\r\n")
    await asyncio.wait_for(reader.readuntil(b"\r\n\r\n"), WITHIN_S)
    received = bytearray()
    while data := await asyncio.wait_for(reader.read(1 << 16), WITHIN_S):
        received += data
        await asyncio.sleep(0.002)  # keeps every buffer on the way full
    assert (len(received), received == payload) == (len(payload), True)


@pytest.mark.parametrize("port", [TCP, HTTP], ids=["tcp", "http"])
async def test_a_server_that_has_finished_sending_still_receives(pair: tuple[Site, Site], port: ServedPort) -> None:
    a, b = pair
    received = asyncio.get_running_loop().create_future()

    async def send_then_read(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"hello")
        writer.write_eof()
        received.set_result(await reader.read())

    await b.serve(port.port, send_then_read)
    await deploy("shop", [port], [a, b], [b])

    reader, writer = await a.connect(port.port)
    writer.write(b"\0")  # not HTTP
    assert await asyncio.wait_for(reader.read(), WITHIN_S) == b"hello"
    writer.write(b"thanks")
    writer.write_eof()
    assert await asyncio.wait_for(received, WITHIN_S) == b"\0thanks"


async def test_requests_are_balanced_retried_and_drained_per_endpoint(sites: Sites) -> None:
    a, b = await sites.add("a"), await sites.add("b")
    release = asyncio.Event()
    await a.serve(HTTP.port, http_server("a"))
    remote = await b.serve(HTTP.port, http_server("b", release))
    app = await deploy("shop", [HTTP], [a, b], [a, b])
    await eventually(lambda: is_served_by(a, "a", "b"), WITHIN_S)

    remote.close()
    assert (await count_responses(a)).keys() == {"a"}
    assert (await a.admin.endpoint_loads())["api-b"].errors_total

    await b.serve(HTTP.port, http_server("b", release))
    local_endpoint, remote_endpoint = app.endpoints
    await a.apply(replace(app, endpoints=[remote_endpoint]))
    await eventually(lambda: is_served_by(a, "b"), WITHIN_S)
    slow = asyncio.create_task(post(a, "/slow"))
    await eventually(lambda: has_requests(a, "api-b"))
    await a.apply(replace(app, endpoints=[local_endpoint, remote_endpoint.model_copy(update={"state": "draining"})]))
    await eventually(lambda: is_served_by(a, "a"), WITHIN_S)
    assert await has_requests(a, "api-b")
    release.set()
    assert await slow == "b"


async def is_served_by(site: Site, *names: str) -> bool:
    return (await count_responses(site, 10)).keys() == {*names}


async def has_requests(site: Site, instance: str) -> bool:
    return (await site.admin.endpoint_loads())[instance].requests > 0


@pytest.mark.parametrize("failure", ["killed", "silent"])
async def test_a_dead_gateway_is_ejected_and_no_new_request_fails(sites: Sites, failure: str) -> None:
    a, b = await sites.add("a"), await sites.add("b")
    for site in (a, b):
        await site.serve(HTTP.port, http_server(site.name))
    await deploy("shop", [HTTP], [a, b], [a, b])
    await eventually(lambda: is_served_by(a, "a", "b"), WITHIN_S)

    if failure == "killed":
        os.kill(b.envoy.pid, signal.SIGKILL)
    else:
        b.host.drop_packets_from(a.host)

    async def is_ejected() -> bool:
        assert await is_served_by(a, "a")
        return (await a.admin.endpoint_loads())["api-b"].ejected

    async def is_unreachable() -> bool:
        return await a.tunnels.list_reachable("shop") == {}

    await eventually(is_ejected, WITHIN_S)
    await eventually(is_unreachable, WITHIN_S)

    b.host.accept_all_packets()
    await b.start_envoy()
    await eventually(lambda: is_served_by(a, "a", "b"), WITHIN_S)
    assert await a.tunnels.list_reachable("shop") == {"b": {"tcp"}}


async def test_connections_to_a_silent_host_are_closed(sites: Sites) -> None:
    a, b = await sites.add("a"), await sites.add("b")
    await b.serve(HTTP.port, http_server("b"))
    await b.serve(TCP.port, echo)
    await deploy("shop", [HTTP, TCP], [a, b], [b])
    connections = await open_websocket(a), await open_echo(a)

    b.host.drop_packets_from(a.host)

    assert [await is_echoed(connection) for connection in connections] == [False, False]


async def test_a_plain_tcp_connection_reaches_only_the_endpoints_of_its_app(sites: Sites) -> None:
    a, b, intruder = await sites.add("a"), await sites.add("b"), await sites.add("intruder")
    accepted: list[object] = []

    async def record(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        accepted.append(writer)
        await echo(reader, writer)

    own_port = ServedPort(component="db", port=5001, protocol="tcp")
    await b.serve(TCP.port, record)
    await b.serve(own_port.port, echo)
    shop = await deploy("shop", [TCP], [a, b], [b])
    blog = await deploy("blog", [own_port], [intruder, b], [b])
    await intruder.apply(replace(blog, ports=[own_port, TCP]))
    assert await is_echoed(await open_echo(intruder, own_port.port))
    reader, _ = await intruder.connect(TCP.port)
    with suppress(ConnectionError):
        assert await asyncio.wait_for(reader.read(1), WITHIN_S) == b""

    # The server name of a participant, which is visible on the network, with another key.
    assert shop.tunnels
    client, server = (each.gateway for each in shop.tunnels.participants)
    service = Service(**dict(TCP), app="shop", provider_id="b", address="", subnet="")
    name = server_name(shop.tunnels.id, client=client.key_hash, server=server.key_hash)

    async def greet(site: Site) -> bytes:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.load_cert_chain(site.paths.directory / "tunnel.pem")
        tls = {"ssl": context, "server_hostname": f"{endpoint_key(service, shop.endpoints[0])}.{name}"}
        with suppress(OSError):
            reader, _ = await site.connect(server.addresses[0].port, b.host.ip, **tls)
            return await asyncio.wait_for(reader.readline(), WITHIN_S)
        return b""

    assert (await greet(intruder), await greet(a)) == (b"", b"hello\n")
    assert len(accepted) == 1


async def test_grpc_calls_and_health_checks_cross_a_tunnel(sites: Sites) -> None:
    a, b = await sites.add("a"), await sites.add("b")

    status = serving = b"\x08\x01"

    async def check(request: bytes, _: object) -> bytes:
        return status

    # gRPC creates its sockets on threads of its own, so it reaches the hosts through Unix sockets.
    server = grpc.aio.server()
    methods = {"Check": grpc.unary_unary_rpc_method_handler(check)}
    server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("grpc.health.v1.Health", methods),))
    server.add_insecure_port(f"unix:{b.paths.sockets}/grpc")
    await server.start()
    sites.stack.push_async_callback(server.stop, None)
    await b.serve(9000, lambda *client: forward(client, asyncio.open_unix_connection(b.paths.sockets / "grpc")))
    entrance = await asyncio.start_unix_server(lambda *c: forward(c, a.connect(9000)), a.paths.sockets / "grpc")
    sites.stack.callback(entrance.close)
    port = ServedPort(component="api", port=9000, protocol="grpc", health=HealthCheck(type="grpc", interval_s=1))
    await deploy("shop", [port], [a, b], [b])

    async with grpc.aio.insecure_channel(f"unix:{a.paths.sockets}/grpc") as channel:
        call = channel.unary_unary("/grpc.health.v1.Health/Check")
        assert await call(b"", timeout=WITHIN_S) == serving

        status = b"\x08\x02"  # NOT_SERVING

        async def is_out_of_service() -> bool:
            with suppress(grpc.aio.AioRpcError):
                await call(b"", timeout=1)
                return False
            return (await a.admin.endpoint_loads())["api-b"].errors_total > 0

        await eventually(is_out_of_service, WITHIN_S)


async def forward(client: Connection, opening: Awaitable[Connection]) -> None:
    async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            while data := await reader.read(1 << 16):
                writer.write(data)
        writer.close()

    server = await opening
    await asyncio.gather(copy(client[0], server[1]), copy(server[0], client[1]))


async def test_a_participant_reaches_only_the_endpoints_of_its_app(sites: Sites) -> None:
    a, b, intruder = await sites.add("a"), await sites.add("b"), await sites.add("intruder")
    own_port = ServedPort(component="api", port=8001)
    unlisted_port = ServedPort(component="api", port=8002)
    for port in (HTTP, own_port, unlisted_port):
        await b.serve(port.port, http_server("b"))
    shop = await deploy("shop", [HTTP], [a, b], [b])
    blog = await deploy("blog", [own_port], [intruder, b], [b])
    assert await post(a) == await post(intruder, port=own_port.port) == "b"

    # Through the tunnel of its own app: another app's endpoint, and a port that no app serves.
    await intruder.apply(replace(blog, ports=[own_port, HTTP]))
    await assert_refused(intruder, "blog", HTTP.port)
    await intruder.apply(replace(blog, ports=[own_port, unlisted_port]))
    await assert_refused(intruder, "blog", unlisted_port.port)

    # Through the other app's tunnel: with its own key hash, and with that of a participant.
    own = await intruder.participant()
    for gateway in (own.gateway, (await a.participant()).gateway):
        await intruder.apply(
            with_participants(shop, own.model_copy(update={"gateway": gateway}), await b.participant())
        )
        await assert_refused(intruder, "shop", HTTP.port)

    with pytest.raises(GatewayRefused, match="already uses the tunnels"):
        await b.tunnels.apply_app("blog", shop.tunnels)


async def test_a_gateway_with_another_key_receives_nothing(sites: Sites) -> None:
    a, b = await sites.add("a"), await sites.add("b")
    await b.serve(HTTP.port, http_server("b"))
    app = await deploy("shop", [HTTP], [a, b], [b])
    assert await post(a) == "b"

    (b.paths.directory / "tunnel.pem").unlink()
    pid = b.envoy.pid
    replaced = await b.participant()
    assert app.tunnels
    assert replaced not in app.tunnels.participants
    await a.restart_envoy()
    await a.wait_for_port(HTTP.port)
    await assert_refused(a, "shop", HTTP.port)

    await deploy("shop", [HTTP], [a, b], [b])
    assert await post(a) == "b"
    assert (await local.find_envoy(b.paths)).pid == pid  # type: ignore[union-attr]


@pytest.mark.parametrize("cause", ["removed", "revoked"])
async def test_a_participant_that_is_cut_off_loses_its_open_connections(sites: Sites, cause: str) -> None:
    a, b, c = await sites.add("a"), await sites.add("b"), await sites.add("c")
    await b.serve(TCP.port, echo)
    await b.serve(HTTP.port, http_server("b"))
    app = await deploy("shop", [HTTP, TCP], [a, b, c], [b])
    doomed, other = await open_echo(a), await open_echo(c)

    if cause == "removed":
        await b.apply(with_participants(app, await b.participant(), await c.participant()))
    else:
        b.revoked.add("a")

    async def is_closed() -> bool:
        return not await is_echoed(doomed)

    await eventually(is_closed, WITHIN_S)
    assert await is_echoed(other)
    await assert_refused(a, "shop", HTTP.port)

    b.revoked.clear()
    await b.apply(app)
    assert await post(a) == "b"


async def test_connections_that_nobody_reads_do_not_block_others(pair: tuple[Site, Site]) -> None:
    a, b = pair
    blocked: list[asyncio.StreamWriter] = []

    async def flood(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(TimeoutError):
            for _count in range(100):
                writer.write(bytes(1 << 20))
                await asyncio.wait_for(writer.drain(), 0.5)
        if writer.transport.get_write_buffer_size():
            blocked.append(writer)
        await writer.drain()

    await b.serve(TCP.port, echo)
    await b.serve(5001, flood)
    await deploy("shop", [TCP, ServedPort(component="feed", port=5001, protocol="tcp")], [a, b], [b])
    unread = [await a.connect(5001) for _ in range(8)]
    await eventually(lambda: len(blocked) == len(unread), WITHIN_S)

    for _ in range(4):  # reaches both worker threads
        reader, writer = await open_echo(a)
        writer.write(bytes(2 << 20))
        await asyncio.wait_for(reader.readexactly(2 << 20), WITHIN_S)


@pytest.fixture
def connection_limit(monkeypatch: pytest.MonkeyPatch) -> int:
    monkeypatch.setattr(bootstrap, "MAX_TUNNEL_CONNECTIONS", 30)
    return 30


async def test_silent_strangers_get_a_limited_number_of_connections(
    connection_limit: int, pair: tuple[Site, Site]
) -> None:
    a, b = pair
    await b.serve(TCP.port, echo)
    await deploy("shop", [TCP], [a, b], [b])
    established = await open_echo(a)
    address = (await b.tunnels.describe()).addresses[-1]

    silent = [await a.connect(address.port, address.ip) for _ in range(2 * connection_limit)]

    # The last one is refused. Without a limit, it would be the last to time out.
    assert await asyncio.wait_for(silent[-1][0].read(), WITHIN_S) == b""
    assert await is_echoed(established)
    assert 0 < sum(not reader.at_eof() for reader, _ in silent) <= connection_limit


async def test_traffic_continues_while_the_nodes_restart(sites: Sites) -> None:
    a, b = await sites.add("a"), await sites.add("b")
    await b.serve(TCP.port, echo)
    await deploy("shop", [TCP], [a, b], [b])
    connection = await open_echo(a)

    for site in (a, b):
        await site.stop_node()
    assert await is_echoed(await open_echo(a))
    for site in (a, b):
        await site.start_node()
        await site.ads.wait_until_applied("shop", WITHIN_S)
    assert await is_echoed(connection)

    for site in (a, b):
        await site.restart_envoy()
        await site.wait_for_port(TCP.port)
    assert await is_echoed(await open_echo(a))


async def test_gateways_of_one_machine_get_different_ports_and_close_them_when_unused(sites: Sites) -> None:
    a = await sites.add("a")
    b = await sites.add("b", a.host)
    assert ":7443" not in a.host.run("ss", "-ltn")
    assert not (a.paths.directory / "tunnel.pem").exists()

    app = await deploy("shop", [], [a, b], [])
    assert app.tunnels
    assert [each.gateway.addresses[0].port for each in app.tunnels.participants] == [7443, 7444]

    await a.apply(replace(app, tunnels=None))
    await eventually(lambda: ":7443" not in a.host.run("ss", "-ltn"))
    await b.stop_node()
    await b.start_node()
    assert await b.participant() == app.tunnels.participants[1]
