"""Both ends of the relay through which the leader reaches the Docker engine of a process.

Each connection to the engine is one WebSocket, with the frames of port forwarding. Unlike TLS in asyncio, they can
close one direction only, which ends the input of a command.
"""

import asyncio
import tempfile
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

import structlog
from starlette import status
from starlette.websockets import WebSocket
from websockets.asyncio.client import ClientConnection
from websockets.exceptions import ConnectionClosed, ConnectionClosedOK, WebSocketException

from api.internal.process_watch import ProcessWatch
from api.internal.transport import CONNECT_TIMEOUT_S, ENGINE_PATH, InternalTls, open_websocket
from api.streaming.tcp_websocket import relay_tcp_connection
from iarnet.errors import StoreUnavailable
from iarnet.providers.base import ByteStream
from iarnet.providers.port_relay import SocketStream, relay_connection
from iarnet.runtime.exec_protocol import CLOSE, STDIN, encode_exec_frame

_PLAINTEXT_PORT = 2375
# A connection to a Unix socket fails at once if its backlog is full.
_BACKLOG = 1024

log = structlog.get_logger()


async def serve_engine(socket: WebSocket, url: str) -> None:
    """Relay a WebSocket to the engine at `url`, or refuse it if the engine accepts no connection."""
    async with AsyncExitStack() as stack:
        try:
            engine = await stack.enter_async_context(_connect_engine(url))
        except OSError:
            return await socket.close(status.WS_1013_TRY_AGAIN_LATER)
        await socket.accept()
        return await relay_tcp_connection(socket, engine)


class EngineRelays:
    """Local Unix sockets that lead to the engines of the node's processes. Close it with `aclose`.

    Each connection goes to a process that has the engine at that time, so a restart or a new name changes nothing.

    Args:
        watch: Lists the processes.
        tls: The contexts of this process.
        find_own_url: Returns the URL of the engine with an ID if it is this process's own, and otherwise "".
    """

    def __init__(self, watch: ProcessWatch, tls: InternalTls, find_own_url: Callable[[str], str]) -> None:
        self._watch = watch
        self._tls = tls
        self._find_own_url = find_own_url
        self._sockets: dict[str, Path] = {}
        self._problems: dict[str, str] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._stack = AsyncExitStack()

    async def open_socket(self, engine_id: str) -> Path:
        """Return the socket for an engine. It closes each connection at once while the engine is unreachable."""
        if engine_id not in self._sockets:
            path = Path(self._stack.enter_context(tempfile.TemporaryDirectory(prefix="iarnet-"))) / "engine.sock"
            server = await asyncio.start_unix_server(partial(self._accept, engine_id), path, backlog=_BACKLOG)
            self._stack.callback(server.close)
            self._sockets[engine_id] = path
        return self._sockets[engine_id]

    async def aclose(self) -> None:
        """Remove the sockets, and end their connections."""
        await self._stack.aclose()
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    def _accept(self, engine_id: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.create_task(self._relay(engine_id, SocketStream(reader, writer)))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        task.add_done_callback(lambda _: writer.close())

    async def _relay(self, engine_id: str, client: ByteStream) -> None:
        try:
            async with self._connect(engine_id) as engine:
                self._problems.pop(engine_id, None)
                await relay_connection(client, engine)
        except (OSError, WebSocketException) as error:
            if self._problems.get(engine_id) != (problem := str(error) or "The process does not respond."):
                self._problems[engine_id] = problem
                log.warning("engine relay failed", engine=engine_id, problem=problem)

    @asynccontextmanager
    async def _connect(self, engine_id: str) -> AsyncIterator[ByteStream]:
        if url := self._find_own_url(engine_id):
            async with _connect_engine(url) as engine:
                yield engine
            return
        watch = self._watch
        if not any(each.engine_id == engine_id for each in watch.running):
            with suppress(StoreUnavailable):
                await watch.refresh()  # the process may have started in the last second
        if not (candidates := [each for each in watch.running if each.engine_id == engine_id and each.address]):
            raise ConnectionError("No running process has this engine.")
        address = max(candidates, key=lambda each: each.heartbeat_at).address
        async with (
            watch.guard(lambda: any(each.address == address for each in watch.running)),
            open_websocket(self._tls, address, ENGINE_PATH) as connection,
        ):
            yield _RelayStream(connection)


@dataclass(frozen=True)
class _RelayStream:
    """A `ByteStream` over a WebSocket of the relay."""

    connection: ClientConnection

    async def send(self, data: bytes) -> None:
        try:
            await self.connection.send(encode_exec_frame(STDIN, data))
        except ConnectionClosed as error:
            raise BrokenPipeError from error

    async def close_send(self) -> None:
        with suppress(ConnectionClosed):
            await self.connection.send(encode_exec_frame(CLOSE, bytes([STDIN])))

    async def receive(self) -> bytes | None:
        try:
            return (await self.connection.recv(decode=False))[1:]
        except ConnectionClosedOK:
            return None


@asynccontextmanager
async def _connect_engine(url: str) -> AsyncIterator[ByteStream]:
    parts = urlsplit(url)
    async with asyncio.timeout(CONNECT_TIMEOUT_S):
        if parts.scheme == "unix":
            reader, writer = await asyncio.open_unix_connection(parts.path)
        else:
            reader, writer = await asyncio.open_connection(parts.hostname, parts.port or _PLAINTEXT_PORT)
    with closing(writer):
        yield SocketStream(reader, writer)
