"""Both ends of a command that runs in an instance on a peer.

The owner first replies whether the command has started. Every later message is one type byte, followed by data.
"""

import asyncio
import struct
from contextlib import closing, suppress

from iarnet.errors import IarnetError, InvalidInput, ProviderUnavailable
from iarnet.models.instance import OutputChunk
from iarnet.network.base import PeerStream
from iarnet.network.compatibility import (
    VERSION_HINT,
)
from iarnet.providers.base import ExecSession
from iarnet.providers.capabilities import require_exec
from iarnet.providers.peer.base import ProviderScope
from iarnet.providers.peer.codec import decode_reply, encode_error, encode_result, invalid_reply_error
from iarnet.providers.peer.connection import GuardedStream, PeerConnection
from iarnet.providers.peer.methods import EXECUTE, ExecuteArguments

_STDIN, _CLOSE_STDIN, _RESIZE = b"i", b"c", b"r"
_STDOUT, _STDERR, _EXIT = b"o", b"e", b"x"
_SIZE = struct.Struct(">HH")
_CHUNK_BYTES = 256 * 1024
_BUFFERED_CHUNKS = 4


async def serve_exec(scope: ProviderScope, arguments: ExecuteArguments, stream: PeerStream) -> None:
    """Run a command for a borrower, and relay its input and output until it exits."""
    session = await require_exec(scope.provider).execute(
        arguments.name, arguments.command, stdin=arguments.stdin, tty=arguments.tty
    )
    with closing(session):
        await stream.send(encode_result(None))
        tasks = [asyncio.create_task(relay(session, stream)) for relay in (_relay_output, _relay_input)]
        try:
            for finished in asyncio.as_completed(tasks):
                await finished
                if tasks[0].done():
                    return tasks[0].result()
        except IarnetError as error:
            tasks[0].cancel()
            await stream.send(_EXIT + encode_error(error))
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)


class PeerExecSession:
    """The borrower's `ExecSession`. A task holds the stream, because a session outlives the call that starts it."""

    def __init__(self, connection: PeerConnection, arguments: ExecuteArguments) -> None:
        self._provider_id = connection.provider_id
        self._opened: asyncio.Future[GuardedStream] = asyncio.get_running_loop().create_future()
        self._output: asyncio.Queue[OutputChunk | None] = asyncio.Queue(_BUFFERED_CHUNKS)
        self._sending = asyncio.Lock()
        self._outcome: int | IarnetError | None = None
        self._is_drained = False
        self._task = asyncio.create_task(self._run(connection, arguments))

    async def wait_until_started(self) -> None:
        """Return once the command runs. Raises like `Exec.execute`."""
        try:
            await self._opened
        except BaseException:
            self.close()
            raise

    async def read(self) -> OutputChunk:
        """Return the next chunk of output. Raises `ProviderUnavailable` if the connection is lost."""
        if not self._is_drained and (chunk := await self._output.get()):
            return chunk
        self._is_drained = True
        await self.exit_code()
        return OutputChunk("stdout", b"")

    async def write(self, data: bytes) -> None:
        """Write to the command's stdin."""
        for start in range(0, len(data), _CHUNK_BYTES):
            if self._outcome is not None:
                raise BrokenPipeError("the command has exited")
            await self._send(_STDIN + data[start : start + _CHUNK_BYTES])

    async def close_stdin(self) -> None:
        """Close the command's stdin."""
        await self._send(_CLOSE_STDIN)

    async def resize(self, columns: int, rows: int) -> None:
        """Resize the command's TTY."""
        await self._send(_RESIZE + _SIZE.pack(min(columns, 0xFFFF), min(rows, 0xFFFF)))

    async def exit_code(self) -> int:
        """Return the exit code that the owner reported."""
        if isinstance(self._outcome, int):
            return self._outcome
        raise self._outcome or ProviderUnavailable("The command's session was closed.", where=self._provider_id)

    def close(self) -> None:
        """Close the stream."""
        self._task.cancel()

    async def _send(self, message: bytes) -> None:
        async with self._sending:
            if self._outcome is None:
                # `read` reports the failure.
                with suppress(IarnetError):
                    await self._opened.result().send(message)

    async def _run(self, connection: PeerConnection, arguments: ExecuteArguments) -> None:
        try:
            async with connection.open_stream(EXECUTE, arguments) as stream:
                await stream.receive_reply(None)
                self._opened.set_result(stream)
                self._outcome = await self._receive_output(stream)
        except IarnetError as error:
            self._outcome = error
            if not self._opened.done():
                self._opened.set_exception(error)
        await self._output.put(None)

    async def _receive_output(self, stream: GuardedStream) -> int:
        while (message := await stream.receive()) and message[:1] in (_STDOUT, _STDERR):
            if data := message[1:]:
                await self._output.put(OutputChunk("stdout" if message[:1] == _STDOUT else "stderr", data))
        if not message or message[:1] != _EXIT:
            raise invalid_reply_error(self._provider_id, "the command's output ended without an exit code")
        return int(decode_reply(int, message[1:], self._provider_id))


async def _relay_output(session: ExecSession, stream: PeerStream) -> None:
    while (chunk := await session.read()).data:
        for start in range(0, len(chunk.data), _CHUNK_BYTES):
            kind = _STDOUT if chunk.stream == "stdout" else _STDERR
            await stream.send(kind + chunk.data[start : start + _CHUNK_BYTES])
    await stream.send(_EXIT + encode_result(await session.exit_code()))


async def _relay_input(session: ExecSession, stream: PeerStream) -> None:
    async for message in stream:
        kind, data = message[:1], message[1:]
        if kind not in (_STDIN, _CLOSE_STDIN, _RESIZE) or (kind == _RESIZE and len(data) != _SIZE.size):
            raise InvalidInput("A message for the command is malformed.", where=EXECUTE, hint=VERSION_HINT)
        # The command may exit at any time, and its remaining output must still be delivered.
        with suppress(OSError, IarnetError):
            if kind == _STDIN:
                await session.write(data)
            elif kind == _CLOSE_STDIN:
                await session.close_stdin()
            else:
                await session.resize(*_SIZE.unpack(data))
