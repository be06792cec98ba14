"""Both ends of a TCP connection to an instance on a peer.

The owner first replies whether it has connected. Every later message, in either direction, is data.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from iarnet.network.base import PeerStream
from iarnet.providers.base import ByteStream
from iarnet.providers.capabilities import require_port_forwarding
from iarnet.providers.peer.base import ProviderScope
from iarnet.providers.peer.codec import encode_result
from iarnet.providers.peer.connection import PeerConnection
from iarnet.providers.peer.methods import CONNECT, ConnectArguments
from iarnet.providers.port_relay import relay_connection


async def serve_connection(scope: ProviderScope, arguments: ConnectArguments, stream: PeerStream) -> None:
    """Connect to a port of one of the borrower's instances, and relay the data until either side closes."""
    async with require_port_forwarding(scope.provider).connect(arguments.name, arguments.port) as instance:
        await stream.send(encode_result(None))
        await relay_connection(stream, instance)


@asynccontextmanager
async def open_peer_connection(connection: PeerConnection, name: str, port: int) -> AsyncIterator[ByteStream]:
    """Let the owner connect to an instance's port. Raises like `PortForwarding.connect`."""
    async with connection.open_stream(CONNECT, ConnectArguments(name=name, port=port)) as stream:
        await stream.receive_reply(None)
        yield stream
