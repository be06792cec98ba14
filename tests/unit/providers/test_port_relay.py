"""Relaying TCP connections, over real sockets."""

import asyncio
import socket
from collections.abc import AsyncIterator
from contextlib import closing

import pytest

from iarnet.providers.port_relay import SocketStream, relay_connection

Relayed = tuple[SocketStream, SocketStream, asyncio.Task[None]]


@pytest.fixture
async def relayed() -> AsyncIterator[Relayed]:
    """Yield a client, a server, and the relay between them."""
    sockets = (*socket.socketpair(), *socket.socketpair())
    ends = [SocketStream(*await asyncio.open_connection(sock=each)) for each in sockets]
    relay = asyncio.create_task(relay_connection(ends[1], ends[2]))
    with closing(ends[0].writer), closing(ends[1].writer), closing(ends[2].writer), closing(ends[3].writer):
        yield ends[0], ends[3], relay
        relay.cancel()
        await asyncio.wait([relay])


async def test_client_that_has_finished_sending_gets_the_whole_response(relayed: Relayed) -> None:
    (client, server, relay), data = relayed, bytes(range(256)) * 20_000

    async def exchange(sender: SocketStream, receiver: SocketStream) -> bytes:
        return (await asyncio.gather(sender.send(data), receiver.reader.readexactly(len(data))))[1]

    assert await exchange(client, server) == data
    await client.close_send()
    assert await server.receive() is None
    assert await exchange(server, client) == data
    assert not relay.done()


async def test_relay_ends_with_the_server_although_the_client_stays(relayed: Relayed) -> None:
    client, server, relay = relayed
    await server.send(b"bye")
    server.writer.close()
    await relay
    assert await client.receive() == b"bye"
