"""A program in a container, with its input and output.

Protocol: https://docs.docker.com/reference/api/engine/version/v1.41/#tag/Exec (as `attach`)
"""

import asyncio
import json
import ssl
import struct
from collections.abc import Sequence
from contextlib import suppress

from iarnet.errors import ProviderError
from iarnet.providers.docker.client import Engine
from iarnet.providers.docker.connection import ALERT, Connection
from iarnet.providers.docker.errors import unreachable

_HEADER = struct.Struct(">B3xL")
OUTPUT = 1
_READ = 1 << 16
_OPEN_S = 10.0
_SENT_S = 0.01
_KEPT = 500


class Channel:
    """It is open until either side ends it; the program sees the end of its input then.

    `wire`: the transport of `writer`, or with TLS the one beneath it.
    """

    def __init__(
        self,
        id: str,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        wire: asyncio.WriteTransport,
        *,
        plain: bool,
    ) -> None:
        self.id = id
        """By which the engine knows the program."""
        self._reader = reader
        self._wire = wire
        self._plain = plain
        self.writer = writer
        self._source, self._left = 0, 0
        self.complaint = ""
        """The last that the program has said besides its output."""

    async def read(self) -> bytes:
        """Some of its output; nothing when that has ended, or the connection has."""
        while True:
            source, data = await self.receive()
            if source == OUTPUT or not data:
                return data
            self.complaint = (self.complaint + data.decode(errors="replace"))[-_KEPT:]

    async def receive(self) -> tuple[int, bytes]:
        """As `read`, but all that it says, with the number of the stream. A terminal has only the output."""
        with suppress(asyncio.IncompleteReadError, OSError):
            if self._plain:
                return OUTPUT, await self._reader.read(_READ)
            while not self._left:
                self._source, self._left = _HEADER.unpack(await self._reader.readexactly(_HEADER.size))
            data = await self._reader.read(min(self._left, _READ))
            self._left -= len(data)
            return self._source, data
        return OUTPUT, b""

    async def write(self, data: bytes) -> None:
        """Raises `OSError` when the connection has ended."""
        self.writer.write(data)
        await self.writer.drain()

    async def end_input(self) -> None:
        """Its output goes on. Python's TLS would end both ways, so the connection beneath it is half closed, which
        an engine takes for the same."""
        if self.writer.transport is not self._wire:
            if not await self._sent():
                return
            self._wire.get_protocol().pause_writing()  # TLS would take its leave there, fail, and drop what is unread
        self._wire.write_eof()

    def close(self) -> None:
        self.writer.close()

    async def _sent(self) -> bool:
        """Once all that was written is; False when the connection ends before."""
        while not self._wire.is_closing():
            if not (self.writer.transport.get_write_buffer_size() or self._wire.get_write_buffer_size()):
                return True
            await asyncio.sleep(_SENT_S)
        return False


async def run(
    engine: Engine, container: str, command: Sequence[str], *, reads: bool = True, terminal: bool = False
) -> Channel:
    """Raises `NotFound`, `Conflict` when the container does not run, `ProviderUnavailable`."""
    made = await engine.ask(lambda c: c.exec_create(container, list(command), stdin=reads, tty=terminal))
    version = await engine.ask(lambda c: str(c.api_version))
    try:
        async with asyncio.timeout(_OPEN_S):
            reader, writer = await _connected(engine.connection)
            wire = writer.transport
            try:
                await _secured(writer, engine.connection)
                await _upgraded(reader, writer, f"/v{version}/exec/{made['Id']}/start", terminal=terminal)
            except BaseException:
                writer.close()
                raise
    except (OSError, asyncio.IncompleteReadError, TimeoutError) as error:
        raise unreachable(str(error) or "no answer", engine.connection.url) from error
    return Channel(made["Id"], reader, writer, wire, plain=terminal)


async def _connected(connection: Connection) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    if path := await asyncio.to_thread(connection.socket_path):
        return await asyncio.open_unix_connection(path)
    reader, writer = await asyncio.open_connection(connection.host, connection.port)
    for option in ALERT:
        writer.get_extra_info("socket").setsockopt(*option)
    return reader, writer


async def _secured(writer: asyncio.StreamWriter, connection: Connection) -> None:
    if connection.tls:
        await writer.start_tls(await asyncio.to_thread(_context, connection), server_hostname=connection.host)


def _context(connection: Connection) -> ssl.SSLContext:
    assert connection.tls
    context = ssl.create_default_context(cafile=str(connection.tls.ca))
    context.load_cert_chain(connection.tls.cert, connection.tls.key)
    return context


async def _upgraded(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, path: str, *, terminal: bool) -> None:
    body = json.dumps({"Detach": False, "Tty": terminal}).encode()
    head = (
        f"POST {path} HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n"
        f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\n\r\n"
    )
    writer.write(head.encode() + body)
    answer = (await reader.readuntil(b"\r\n\r\n")).decode(errors="replace")
    if answer.split(maxsplit=2)[1] != "101":
        raise ProviderError(
            f"The engine does not start a program in a container: {answer.partition(chr(13))[0]}",
            hint="`docker exec` on that host says more",
        )
