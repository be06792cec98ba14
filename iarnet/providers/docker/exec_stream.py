"""The hijacked HTTP connection that carries the stdin, stdout and stderr of a Docker exec instance.

Protocol: https://docs.docker.com/reference/api/engine/version/v1.41/#tag/Exec (same framing as `attach`)
"""

import asyncio
import json
import struct
from collections.abc import Sequence
from contextlib import suppress

from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.upgrades import open_upgraded_connection
from iarnet.runtime.fence import confirm_leadership

_HEADER = struct.Struct(">B3xL")
STDOUT_STREAM_ID = 1
_READ_BYTES = 1 << 16
_FLUSH_POLL_S = 0.01
_STDERR_TAIL_CHARS = 500


class ExecStream:
    """A two-way stream to a command in a container. Closing it closes the command's stdin.

    `socket_transport` is the transport of `writer` or, with TLS, the one underneath. With `tty`, output is not
    multiplexed.
    """

    def __init__(
        self,
        id: str,
        reader: asyncio.StreamReader,
        writer: asyncio.StreamWriter,
        socket_transport: asyncio.WriteTransport,
        *,
        tty: bool,
    ) -> None:
        self.id = id
        """The engine's ID of the exec instance."""
        self._reader = reader
        self._socket_transport = socket_transport
        self._tty = tty
        self.writer = writer
        self._stream_id, self._remaining = 0, 0
        self.stderr_tail = ""
        """The end of the stderr output that `read` has skipped."""

    async def read(self) -> bytes:
        """Return the next chunk of stdout, or no bytes once the output or the connection has ended."""
        while True:
            stream_id, data = await self.read_frame()
            if stream_id == STDOUT_STREAM_ID or not data:
                return data
            self.stderr_tail = (self.stderr_tail + data.decode(errors="replace"))[-_STDERR_TAIL_CHARS:]

    async def read_frame(self) -> tuple[int, bytes]:
        """Return the next chunk of stdout or stderr with its stream ID. With a TTY, all output is stdout."""
        with suppress(asyncio.IncompleteReadError, OSError):
            if self._tty:
                return STDOUT_STREAM_ID, await self._reader.read(_READ_BYTES)
            while not self._remaining:
                self._stream_id, self._remaining = _HEADER.unpack(await self._reader.readexactly(_HEADER.size))
            data = await self._reader.read(min(self._remaining, _READ_BYTES))
            self._remaining -= len(data)
            return self._stream_id, data
        return STDOUT_STREAM_ID, b""

    async def write(self, data: bytes) -> None:
        """Write to the command's stdin. Raises `OSError` if the connection is closed."""
        self.writer.write(data)
        await self.writer.drain()

    async def close_stdin(self) -> None:
        """Close the command's stdin and keep reading its output.

        Python's TLS can't half-close, so this half-closes the underlying socket, which the engine treats the same
        way.
        """
        if self.writer.transport is not self._socket_transport:
            if not await self._flush():
                return
            # Otherwise TLS would send close_notify, fail and drop unread data.
            self._socket_transport.get_protocol().pause_writing()
        self._socket_transport.write_eof()

    def close(self) -> None:
        """Close the connection in both directions."""
        self.writer.close()

    async def _flush(self) -> bool:
        """Wait until the write buffers are empty. Return False if the connection closes first."""
        while not self._socket_transport.is_closing():
            if not (self.writer.transport.get_write_buffer_size() or self._socket_transport.get_write_buffer_size()):
                return True
            await asyncio.sleep(_FLUSH_POLL_S)
        return False


async def open_exec_stream(
    engine: DockerEngineClient, container: str, command: Sequence[str], *, stdin: bool = True, tty: bool = False
) -> ExecStream:
    """Start a command in a container and attach to it.

    Raises:
        NotFound: The container doesn't exist.
        Conflict: The container is not running.
        ProviderUnavailable: The engine is unreachable.
    """
    await confirm_leadership()
    created = await engine.query(lambda c: c.exec_create(container, list(command), stdin=stdin, tty=tty))
    version = await engine.query(lambda c: str(c.api_version))
    reader, writer, socket_transport = await open_upgraded_connection(
        engine.connection,
        f"/v{version}/exec/{created['Id']}/start",
        ("Upgrade: tcp", "Content-Type: application/json"),
        body=json.dumps({"Detach": False, "Tty": tty}).encode(),
        name="exec",
        hint="Run `docker exec` on the engine's host for details.",
    )
    return ExecStream(created["Id"], reader, writer, socket_transport, tty=tty)


async def open_attach_stream(engine: DockerEngineClient, container: str) -> ExecStream:
    """Attach to the output of a container that has no TTY, from now on. Raises like `open_upgraded_connection`."""
    version = await engine.query(lambda c: str(c.api_version))
    reader, writer, socket_transport = await open_upgraded_connection(
        engine.connection,
        f"/v{version}/containers/{container}/attach?stream=1&stdout=1&stderr=1",
        ("Upgrade: tcp",),
        name="attach",
        hint="Run `docker attach` on the engine's host for details.",
    )
    return ExecStream("", reader, writer, socket_transport, tty=False)
