"""Lets a follower pass the connections of other members on to the leader, so that one address reaches the node.

TLS is not terminated here. See decision 0344.
"""

import asyncio
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager, closing, suppress
from functools import partial

from iarnet.config.sections import SocketAddress, parse_address
from iarnet.config.settings import Settings
from iarnet.errors import PortTaken
from iarnet.models.node_process import NodeProcess, ProcessTable

_WILDCARDS = ("", "0.0.0.0", "::")
_CONNECT_TIMEOUT_S = 5.0
_MAX_CONNECTIONS = 1024
_CHUNK_BYTES = 1 << 16


def list_member_addresses(settings: Settings) -> list[SocketAddress]:
    """Return the peer and join addresses, if they can be the same in every process: a fixed port and no host."""
    if (peer := settings.member_peer_address) is None or peer.host not in _WILDCARDS:
        return []
    join = settings.network.join_listen_addr
    addresses = [peer] if join == "none" else [peer, parse_address(join)]
    return [each._replace(host=each.host or peer.host) for each in addresses if each.host in _WILDCARDS and each.port]


def owns_peer_port(own: NodeProcess, table: ProcessTable) -> bool:
    """Return whether a follower may listen on its peer port, which other processes on its machine may also have.

    Of those, the leader gets the port, or else one with an API. A worker listens only while it leads.
    """
    port = parse_address(own.address).host, own.peer_port
    listeners = (each for each in table.running if each.role != "worker" or each.id == table.lease.holder)
    others = (each for each in listeners if each.id != own.id and each.address and each.peer_port)
    rivals = [each for each in others if (parse_address(each.address).host, each.peer_port) == port]
    return max([own, *rivals], key=lambda each: (each.id == table.lease.holder, each.role != "api", each.id)) is own


def find_forwarding_host(own: NodeProcess, table: ProcessTable) -> str:
    """Return the leader's host, or "" if there is none or another process may need the ports of this machine."""
    others = (each for each in table.running if each.id != own.id and each.role != "api")
    hosts = {each.id: parse_address(each.address).host for each in others if each.address}
    return "" if parse_address(own.address).host in hosts.values() else hosts.get(table.lease.holder, "")


@asynccontextmanager
async def forward_ports(addresses: list[SocketAddress], host: str) -> AsyncIterator[None]:
    """Forward each address to the same port of `host` during the block, and end all connections afterward.

    Raises:
        PortTaken: An address cannot be bound.
    """
    connections: set[asyncio.Task[None]] = set()
    try:
        with ExitStack() as servers:
            for address in addresses:
                accept = partial(_accept, address._replace(host=host), connections)
                try:
                    servers.enter_context(closing(await asyncio.start_server(accept, *address)))
                except OSError as error:
                    message = f"Cannot listen on {address} to forward members to the leader: {error.strerror}."
                    raise PortTaken(message, where=str(address), hint="Free the port.") from error
            yield
    finally:
        for task in connections:
            task.cancel()
        await asyncio.gather(*connections, return_exceptions=True)


def _accept(
    target: SocketAddress,
    connections: set[asyncio.Task[None]],
    reader: asyncio.StreamReader,
    writer: asyncio.StreamWriter,
) -> None:
    if len(connections) >= _MAX_CONNECTIONS:
        writer.close()
        return
    connections.add(task := asyncio.create_task(_forward(target, reader, writer)))
    task.add_done_callback(connections.discard)
    task.add_done_callback(lambda _: writer.close())


async def _forward(target: SocketAddress, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        async with asyncio.timeout(_CONNECT_TIMEOUT_S):
            answers, requests = await asyncio.open_connection(*target)
        sending = asyncio.create_task(_copy(reader, requests))
        try:
            await _copy(answers, writer)
        finally:
            sending.cancel()
            requests.close()


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with suppress(OSError), closing(writer):
        while data := await reader.read(_CHUNK_BYTES):
            writer.write(data)
            await writer.drain()
