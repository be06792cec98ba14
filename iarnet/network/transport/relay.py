"""Connections to members that cannot be dialed, through a member to which they have opened a link.

1. The caller opens the stream `relay.connect` to the relay, with the target's ID.
2. The relay requests a callback on the target's link, with a random token.
3. The target opens the stream `relay.accept` to the relay, with that token.
4. The relay joins the two streams. The caller and the target run their usual mTLS connection inside them.

gRPC connects only sockets, so both ends attach their stream to a loopback connection.
"""

import asyncio
import secrets
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from dataclasses import dataclass, field
from typing import Protocol

import grpc
import structlog

from iarnet.errors import IarnetError, NodeUnreachable, NotFound, ProviderError
from iarnet.models.network import Member
from iarnet.network.base import MAX_MESSAGE_BYTES, MemberLocation, NodeCredentials, PeerMethods, PeerStream
from iarnet.network.transport.call_client import CallClient
from iarnet.network.transport.connections import ConnectionPool, Route, list_direct_routes
from iarnet.network.transport.link import StreamLink
from iarnet.network.transport.listener import create_call_server, create_server_credentials

MAX_RELAYED_CONNECTIONS = 256
"""How many connections a node relays, and how many it accepts through one relay."""

MAX_RELAYED_PER_CALLER = 64
MAX_RELAYED_PER_PAIR = 8
"""A caller needs one connection to a target. The others allow for half-open ones."""

_CONNECT = "relay.connect"
_ACCEPT = "relay.accept"
_TOKEN_BYTES = 16
_LOOPBACK = "127.0.0.1"
log = structlog.get_logger()


class _Pipe(Protocol):
    async def send(self, data: bytes) -> None: ...

    async def receive(self) -> bytes | None: ...


@dataclass
class _Callback:
    stream: asyncio.Future[PeerStream]
    finished: asyncio.Event = field(default_factory=asyncio.Event)


class Relay:
    """A node's three roles: caller, relay and target.

    Attributes:
        methods: The streams that a relay offers.
    """

    def __init__(
        self, credentials: NodeCredentials, locate: Callable[[str], MemberLocation | None], timeout_s: float
    ) -> None:
        self.methods = PeerMethods()
        self.methods.add_stream(_CONNECT, self._serve_connect, needs_remote_access=False)
        self.methods.add_stream(_ACCEPT, self._serve_accept, needs_remote_access=False)
        self._credentials = credentials
        self._timeout_s = timeout_s
        # Relays are only dialed directly, so routes cannot form a cycle.
        self._pool = ConnectionPool(credentials, list_direct_routes, timeout_s)
        self._client = CallClient(credentials, locate, self._pool)
        self._links: dict[str, list[StreamLink]] = {}
        self._callbacks: dict[tuple[str, bytes], _Callback] = {}
        self._relayed: list[tuple[str, str]] = []
        self._answers: dict[asyncio.Task[None], str] = {}
        self._handlers: Mapping[str, grpc.RpcMethodHandler] = {}
        self._server: tuple[grpc.aio.Server, int] | None = None
        self._server_lock = asyncio.Lock()

    def set_handlers(self, handlers: Mapping[str, grpc.RpcMethodHandler]) -> None:
        """Set the methods of the peer service that relayed connections reach."""
        self._handlers = handlers

    async def serve_link(self, serve: Callable[[StreamLink], Awaitable[None]], link: StreamLink) -> None:
        """Be a relay for the member that opened `link`, while `serve` uses the link."""
        links = self._links.setdefault(link.peer.id, [])
        links.append(link)
        try:
            await serve(link)
        finally:
            links.remove(link)
            if not links:
                del self._links[link.peer.id]

    def list_routes(self, node_id: str, location: MemberLocation) -> list[Route]:
        """Return all routes to a member: its addresses, its link to this node, and its relays."""
        own_id = self._credentials.member.id
        pipes = [self._request_callback(own_id, node_id)] if node_id in self._links else []
        pipes += [self._connect_through(relay, node_id) for relay in location.relays if relay != own_id]
        return [*list_direct_routes(node_id, location), *map(_listen_once, pipes)]

    def answer_callback(self, relay: Member, token: bytes) -> None:
        """Accept a connection through a relay that has requested it on this node's link."""
        is_full = Counter(self._answers.values())[relay.id] >= MAX_RELAYED_CONNECTIONS
        if not is_full and not self._pool.is_closed and len(token) == _TOKEN_BYTES:
            task = asyncio.create_task(self._accept_through(relay, token))
            self._answers[task] = relay.id
            task.add_done_callback(self._answers.pop)

    async def aclose(self) -> None:
        """End the connections that this node has opened or accepted through relays."""
        await self._pool.aclose()
        for task in self._answers:
            task.cancel()
        await asyncio.gather(*self._answers, return_exceptions=True)
        if self._server:
            await self._server[0].stop(None)

    @asynccontextmanager
    async def _connect_through(self, relay_id: str, node_id: str) -> AsyncIterator[PeerStream]:
        async with self._client.open_stream(relay_id, _CONNECT, node_id.encode()) as stream:
            # An empty message confirms that the target has called back.
            await stream.receive()
            yield stream

    async def _serve_connect(self, caller: Member, _: str, payload: bytes, stream: PeerStream) -> None:
        async with self._request_callback(caller.id, payload.decode(errors="replace")) as target:
            await stream.send(b"")
            await _join_pipes(stream, target)

    @asynccontextmanager
    async def _request_callback(self, caller_id: str, node_id: str) -> AsyncIterator[PeerStream]:
        name = self._credentials.member.name
        if node_id not in self._links:
            raise NodeUnreachable(
                f"It has no link to its relay {name}.", where=name, hint="See `iarnet network peers`."
            )
        self._check_limits(caller_id, node_id)
        token = secrets.token_bytes(_TOKEN_BYTES)
        callback = self._callbacks[node_id, token] = _Callback(asyncio.get_running_loop().create_future())
        self._relayed.append((caller_id, node_id))
        try:
            self._links[node_id][-1].request_callback(token)
            await asyncio.wait([callback.stream], timeout=self._timeout_s)
            if not callback.stream.done():
                raise NodeUnreachable(
                    f"It did not answer its relay {name}.", where=name, hint="See `iarnet network peers`."
                )
            yield callback.stream.result()
        finally:
            callback.finished.set()
            self._callbacks.pop((node_id, token), None)
            self._relayed.remove((caller_id, node_id))

    def _check_limits(self, caller_id: str, node_id: str) -> None:
        targets = [target for caller, target in self._relayed if caller == caller_id]
        is_greedy = len(targets) >= MAX_RELAYED_PER_CALLER and caller_id != self._credentials.member.id
        if (
            is_greedy
            or targets.count(node_id) >= MAX_RELAYED_PER_PAIR
            or len(self._relayed) >= MAX_RELAYED_CONNECTIONS
        ):
            name = self._credentials.member.name
            hint = "Retry later, or make the peer ports of more nodes reachable."
            raise ProviderError(f"The relay {name} carries too many connections.", where=name, hint=hint)

    async def _serve_accept(self, target: Member, _: str, token: bytes, stream: PeerStream) -> None:
        callback = self._callbacks.pop((target.id, token), None)
        if callback is None:
            raise NotFound("No caller waits for this callback.", where=_ACCEPT, hint="The caller connects again.")
        callback.stream.set_result(stream)
        await callback.finished.wait()

    async def _accept_through(self, relay: Member, token: bytes) -> None:
        try:
            async with self._client.open_stream(relay.id, _ACCEPT, token) as stream:
                # No timeout: it connects to a socket of this process.
                await _join_socket(stream, *await asyncio.open_connection(_LOOPBACK, await self._start_server()))
        except (IarnetError, OSError) as error:
            log.debug("accepting a relayed connection failed", relay=relay.name, reason=str(error))

    async def _start_server(self) -> int:
        """Return the loopback port for relayed connections. The peer port is not used, because it may be off."""
        async with self._server_lock:
            if self._server is None:
                server = create_call_server(self._credentials, self._handlers)
                port = server.add_secure_port(f"{_LOOPBACK}:0", create_server_credentials(self._credentials))
                self._server = server, port
                await server.start()
            return self._server[1]


class _SocketPipe:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    async def send(self, data: bytes) -> None:
        self._writer.write(data)
        await self._writer.drain()

    async def receive(self) -> bytes | None:
        return await self._reader.read(MAX_MESSAGE_BYTES) or None


@asynccontextmanager
async def _listen_once(opening: AbstractAsyncContextManager[PeerStream]) -> AsyncIterator[str]:
    """Yield a loopback address whose first connection is joined to the stream."""
    tasks: list[asyncio.Task[None]] = []

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if tasks or not server.is_serving():
            writer.close()
            return
        server.close()
        tasks.append(asyncio.create_task(_join_socket(stream, reader, writer)))

    async with opening as stream:
        server = await asyncio.start_server(accept, _LOOPBACK, 0)
        try:
            yield f"{_LOOPBACK}:{server.sockets[0].getsockname()[1]}"
        finally:
            server.close()
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)


async def _join_socket(stream: PeerStream, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        await _join_pipes(stream, _SocketPipe(reader, writer))
    finally:
        writer.close()


async def _join_pipes(first: _Pipe, second: _Pipe) -> None:
    """Copy in both directions until one of them ends or fails."""
    tasks = [asyncio.create_task(_copy(first, second)), asyncio.create_task(_copy(second, first))]
    try:
        await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)


async def _copy(source: _Pipe, destination: _Pipe) -> None:
    # The connection inside notices the end, and reports it to its calls.
    with suppress(IarnetError, OSError):
        while (data := await source.receive()) is not None:
            await destination.send(data)
