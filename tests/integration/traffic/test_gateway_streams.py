"""Long-lived streams and UDP traffic while instances are replaced."""

import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path

import pytest

from iarnet.models.component import OutlierDetection
from iarnet.traffic.gateway import endpoint_waits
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

UPGRADE = b"GET / HTTP/1.1\r\nHost: api\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n"


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[GatewayHarness]:
    async with run_gateway_harness(tmp_path) as running:
        yield running


async def open_websocket(harness: GatewayHarness) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    reader, writer = await asyncio.open_connection("127.0.0.1", harness.port)
    writer.write(UPGRADE)
    assert b" 101 " in await reader.readuntil(b"\r\n\r\n")
    return reader, writer


async def is_only_backend(harness: GatewayHarness, replica: Replica) -> bool:
    """Check the loads too: instances with open streams get fewer requests even while they are still eligible."""
    others = [load for name, load in (await harness.loads()).items() if name != replica.name]
    return not any(load.healthy for load in others) and {await http_get(harness.url) for _ in range(5)} == {
        replica.name
    }


@pytest.mark.parametrize("ejection", [None, OutlierDetection(after=3)])
async def test_closing_streams_does_not_eject_only_active_instance(
    harness: GatewayHarness, ejection: OutlierDetection | None
) -> None:
    """While the other instance drains, this is the only one that can take requests."""
    await harness.serve(harness.service(ejection=ejection))
    first = await harness.replica(0)
    _, last_client = await open_websocket(harness)
    second = await harness.replica(1)
    draining = asyncio.create_task(harness.gateway.drain_endpoint(first.name, WITHIN_S))
    await eventually(lambda: is_only_backend(harness, second))
    streams = [await open_websocket(harness) for _ in range(5)]
    second.close_connections()
    assert [await reader.read() for reader, _ in streams] == [b""] * 5
    assert [await http_get(harness.url) for _ in range(20)] == [second.name] * 20
    last_client.close()
    await draining


@pytest.mark.parametrize("revision", [1, 2])
async def test_drain_waits_for_ejected_peer(harness: GatewayHarness, revision: int) -> None:
    """With two instances of one revision either may be ejected, so draining one waits for the other to return."""
    await harness.serve()
    first = await harness.replica(0)
    second = await harness.replica(1, admitted=False)
    await harness.gateway.admit_endpoint(instance(second, revision=revision))
    streams = [await open_websocket(harness) for _ in range(20)]
    second.close_connections()

    async def is_ejected() -> bool:
        return (await harness.loads())[second.name].ejected

    if revision == 1:
        await eventually(is_ejected)
    else:
        await eventually(lambda: any(reader.at_eof() for reader, _ in streams))
    async with ContinuousLoad(harness.url) as load:
        draining = asyncio.create_task(harness.gateway.drain_endpoint(first.name, WITHIN_S))
        await eventually(lambda: is_only_backend(harness, second))
        await load.wait_for_more()
    assert load.failed == []
    for _, client in streams:
        client.close()
    await draining


async def test_requests_wait_while_only_active_instance_is_ejected(harness: GatewayHarness) -> None:
    """With two draining instances, the only active one can be ejected."""
    await harness.serve()
    old = [await harness.replica(number) for number in (0, 1)]
    clients = [(await open_websocket(harness))[1] for _ in range(8)]
    last = await harness.replica(2)
    draining = [asyncio.create_task(harness.gateway.drain_endpoint(each.name, WITHIN_S)) for each in old]
    await eventually(lambda: is_only_backend(harness, last))
    streams = [await open_websocket(harness) for _ in range(5)]
    last.close_connections()
    assert [await reader.read() for reader, _ in streams] == [b""] * 5
    assert [await http_get(harness.url) for _ in range(20)] == [last.name] * 20
    for client in clients:
        client.close()
    await asyncio.gather(*draining)


class UdpBackend(asyncio.DatagramProtocol):
    """Replies to each datagram with its name. The reply to `later` is deferred until `send_deferred`."""

    def __init__(self, replica: Replica) -> None:
        self._name = replica.name.encode()
        self._waiting: list[tuple[str, int]] = []

    def connection_made(self, transport: asyncio.DatagramTransport) -> None:
        self._transport = transport

    def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
        if data == b"later":
            self._waiting.append(addr)
        else:
            self._transport.sendto(self._name, addr)

    def send_deferred(self) -> bool:
        """Send the deferred replies, and return whether there were any."""
        for addr in self._waiting:
            self._transport.sendto(self._name, addr)
        return bool(self._waiting)


async def start_udp_backend(harness: GatewayHarness, number: int) -> UdpBackend:
    """Start and admit a UDP instance of revision `number + 1`."""
    replica = Replica(f"iarnet-shop-api-r{number + 1}-0", f"127.0.0.{number + 2}", harness.port)
    _, backend = await asyncio.get_running_loop().create_datagram_endpoint(
        lambda: UdpBackend(replica), local_addr=(replica.address, replica.port)
    )
    await harness.gateway.admit_endpoint(instance(replica))
    return backend


def udp_client(harness: GatewayHarness) -> "closing[socket.socket]":
    sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    sock.setblocking(False)
    sock.connect(("127.0.0.1", harness.port))
    return closing(sock)


async def received(sock: socket.socket) -> str:
    async with asyncio.timeout(WITHIN_S):
        return (await asyncio.get_running_loop().sock_recv(sock, 100)).decode()


async def test_draining_udp_instance_can_reply_while_new_datagrams_are_rerouted(
    harness: GatewayHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(endpoint_waits, "_UDP_REPLY_GRACE_S", WITHIN_S)
    await harness.serve(harness.service(protocol="udp"))
    first = await start_udp_backend(harness, 0)
    with udp_client(harness) as deferred, udp_client(harness) as other:
        deferred.send(b"later")
        other.send(b"now")
        assert await received(other) == "iarnet-shop-api-r1-0"
        await start_udp_backend(harness, 1)
        draining = asyncio.create_task(harness.gateway.drain_endpoint("iarnet-shop-api-r1-0", 2 * WITHIN_S))

        async def is_rerouted() -> bool:
            other.send(b"now")
            return await received(other) == "iarnet-shop-api-r2-0"

        await eventually(is_rerouted)
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(draining, 0.5)
        await eventually(first.send_deferred)
        assert await received(deferred) == "iarnet-shop-api-r1-0"
