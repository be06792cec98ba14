"""Relays a TCP connection between two `ByteStream`s."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass

from iarnet.errors import IarnetError, NotReady
from iarnet.providers.base import ByteStream

_CHUNK_BYTES = 256 * 1024


@dataclass(frozen=True)
class SocketStream:
    """A `ByteStream` over a socket or a pair of pipes."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter

    async def send(self, data: bytes) -> None:
        """Write, and wait while the other end does not read."""
        self.writer.write(data)
        await self.writer.drain()

    async def close_send(self) -> None:
        """Half-close the connection."""
        self.writer.write_eof()

    async def receive(self) -> bytes | None:
        """Read up to 256 KiB."""
        return await self.reader.read(_CHUNK_BYTES) or None


async def relay_connection(client: ByteStream, server: ByteStream) -> NotReady | None:
    """Copy both directions until the server has sent everything, or either side has failed. Never raises.

    A client that has finished sending still gets the response.

    Returns:
        The error of a server that turned out to refuse the connection.
    """
    download, upload = asyncio.create_task(_download(server, client)), asyncio.create_task(_upload(client, server))
    try:
        await asyncio.wait([download, upload], return_when=asyncio.FIRST_EXCEPTION)
    finally:
        download.cancel()
        upload.cancel()
        ending, _ = await asyncio.gather(download, upload, return_exceptions=True)
    return ending if isinstance(ending, NotReady) else None


async def _download(server: ByteStream, client: ByteStream) -> None:
    while (data := await server.receive()) is not None:
        await client.send(data)
    raise EOFError  # ends the upload too


async def _upload(client: ByteStream, server: ByteStream) -> None:
    # A server may respond and close before it has read everything, and its response must still be delivered.
    while (data := await client.receive()) is not None:
        try:
            await server.send(data)
        except (OSError, IarnetError):
            return
    with suppress(OSError, IarnetError):
        await server.close_send()
