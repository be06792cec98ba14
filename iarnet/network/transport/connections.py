"""A pool of connections for calls, with one current connection per member."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager, nullcontext, suppress
from dataclasses import dataclass, field

import grpc

from iarnet.errors import IarnetError, NodeUnreachable
from iarnet.network.base import MemberLocation, NodeCredentials, TlsIdentity
from iarnet.network.transport.channels import PEER_SERVICE, create_unreachable_error, open_member_channel

MAX_CONCURRENT_CALLS = 128
"""Further unary calls wait. It is below the responder's limit, which also counts calls that are being cancelled."""

# Below the server's limit for idle connections, so that no call starts while the server closes one.
_IDLE_TIMEOUT_S = 8.0
# The head start of each route over the next, as in Happy Eyeballs (RFC 8305).
_ROUTE_DELAY_S = 0.3

Route = AbstractAsyncContextManager[str]
"""Yields a `host:port` that leads to a member during the block. Entering it may raise `IarnetError`."""


@dataclass(eq=False)
class Connection:
    """An established connection to one member. `call_slots` limits its unary calls."""

    channel: grpc.aio.Channel
    identity: TlsIdentity
    resources: AsyncExitStack
    call_slots: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(MAX_CONCURRENT_CALLS))
    users: int = 0
    used_at: float = 0.0


def list_direct_routes(_node_id: str, location: MemberLocation) -> list[Route]:
    """Return the routes to a member's own addresses."""
    return [nullcontext(address) for address in location.addresses]


class ConnectionPool:
    """Connects on demand over the first route that works, and closes idle connections.

    Args:
        credentials: This node's identity.
        list_routes: Returns the routes to a member, best first.
        timeout_s: Limits connecting, and the wait for the answer to a keepalive.
    """

    def __init__(
        self,
        credentials: NodeCredentials,
        list_routes: Callable[[str, MemberLocation], Sequence[Route]],
        timeout_s: float,
    ) -> None:
        self.timeout_s = timeout_s
        self._credentials = credentials
        self._list_routes = list_routes
        self._current: dict[str, Connection] = {}
        self._connecting: dict[str, asyncio.Task[Connection | IarnetError]] = {}
        self._keepers: set[asyncio.Task[None]] = set()
        self.is_closed = False

    @asynccontextmanager
    async def borrow(self, node_id: str, locate: Callable[[], MemberLocation]) -> AsyncIterator[Connection]:
        """Yield a connection to the member, which stays open during the block. Raises `NodeUnreachable`.

        `locate` returns the member's current location.
        """
        connection = self._current.get(node_id)
        if connection is None or not self._is_usable(connection):
            connection = await self._await_connection(node_id, locate)
        connection.users += 1
        try:
            yield connection
        finally:
            connection.users -= 1
            connection.used_at = asyncio.get_running_loop().time()

    async def aclose(self) -> None:
        """Close all connections, which ends their calls."""
        self.is_closed = True
        while tasks := [task for task in (*self._connecting.values(), *self._keepers) if not task.done()]:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)

    def _is_usable(self, connection: Connection) -> bool:
        # gRPC would reconnect by itself, but over a route that may be gone and with a certificate that may be old.
        is_ready = connection.channel.get_state() == grpc.ChannelConnectivity.READY
        return bool(is_ready) and connection.identity == self._credentials.tls

    async def _await_connection(self, node_id: str, locate: Callable[[], MemberLocation]) -> Connection:
        location = locate()
        if self.is_closed:
            raise create_closed_error(location.name)
        task = self._connecting.get(node_id)
        if task is None:
            task = self._connecting[node_id] = asyncio.create_task(self._connect(node_id, locate))
            task.add_done_callback(lambda _: self._connecting.pop(node_id))
        await asyncio.wait([task])
        if task.cancelled() or self.is_closed:
            raise create_closed_error(location.name)
        if isinstance(result := task.result(), IarnetError):
            raise type(result)(result.message, where=result.where, hint=result.hint)
        return result

    async def _connect(self, node_id: str, locate: Callable[[], MemberLocation]) -> Connection | IarnetError:
        result = await self._race_routes(node_id, tried := locate())
        # A member behind NAT advertises its relays only after it has joined or restarted.
        if isinstance(result, IarnetError) and (current := locate()) != tried:
            return await self._race_routes(node_id, current)
        return result

    async def _race_routes(self, node_id: str, location: MemberLocation) -> Connection | IarnetError:
        attempts: list[asyncio.Task[Connection | IarnetError]] = []
        winner = None
        try:
            for route in self._list_routes(node_id, location):
                attempts.append(asyncio.create_task(self._try_route(node_id, location.name, route)))
                if winner := await _wait_for_winner(attempts, _ROUTE_DELAY_S):
                    break
            winner = winner or await _wait_for_winner(attempts, None)
        finally:
            await _discard_attempts(attempts, winner)
        if winner is None:
            return _explain_failure(location.name, [attempt.result() for attempt in attempts])
        winner.used_at = asyncio.get_running_loop().time()
        self._current[node_id] = winner
        self._keepers.add(keeper := asyncio.create_task(self._close_when_idle(node_id, winner)))
        keeper.add_done_callback(self._keepers.discard)
        return winner

    async def _try_route(self, node_id: str, name: str, route: Route) -> Connection | IarnetError:
        identity = self._credentials.tls
        try:
            async with AsyncExitStack() as stack:
                async with asyncio.timeout(self.timeout_s):
                    address = await stack.enter_async_context(route)
                    channel = await open_member_channel(address, identity, node_id, silence_timeout_s=self.timeout_s)
                    stack.push_async_callback(channel.close)
                    await _check_connection(channel, address)
                return Connection(channel, identity, stack.pop_all())
        except TimeoutError:
            return NodeUnreachable(f"No answer within {self.timeout_s:g} s.", where=name)
        except IarnetError as error:
            return error

    async def _close_when_idle(self, node_id: str, connection: Connection) -> None:
        loop = asyncio.get_running_loop()
        try:
            while True:
                await asyncio.sleep(_IDLE_TIMEOUT_S / 8)
                is_idle = loop.time() >= connection.used_at + _IDLE_TIMEOUT_S
                if not connection.users and (is_idle or not self._is_usable(connection)):
                    return
        finally:
            if self._current.get(node_id) is connection:
                del self._current[node_id]
            await connection.resources.aclose()


def create_closed_error(name: str) -> IarnetError:
    """Return the error for a call of a node that is stopping or leaving its network."""
    message = f"Cannot call the node {name}: this node is disconnecting from the network."
    return NodeUnreachable(message, where=name, hint="See `iarnet network show`.")


async def _check_connection(channel: grpc.aio.Channel, address: str) -> None:
    """Connect with an empty call, because only a call tells why connecting failed. Any answer will do."""
    call = channel.unary_unary(f"/{PEER_SERVICE}/CallProvider")(b"")
    try:
        code, details = await call.code(), await call.details()
    finally:
        # A channel keeps reconnecting for as long as one of its calls is referenced, also by a traceback.
        call.cancel()
        del call
    if code == grpc.StatusCode.UNAVAILABLE:
        is_other_node = "verification" in details.lower() or "CERTIFICATE_VERIFY_FAILED" in details
        raise create_unreachable_error(
            address, "its certificate is not valid for that node" if is_other_node else details
        )


async def _wait_for_winner(
    attempts: Sequence[asyncio.Task[Connection | IarnetError]], timeout_s: float | None
) -> Connection | None:
    """Return the first connection, or None once all attempts have failed or the timeout has passed."""
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            while not _list_connections(attempts) and (pending := [task for task in attempts if not task.done()]):
                await asyncio.wait(pending, return_when=asyncio.FIRST_COMPLETED)
    return next(iter(_list_connections(attempts)), None)


async def _discard_attempts(
    attempts: Sequence[asyncio.Task[Connection | IarnetError]], winner: Connection | None
) -> None:
    for attempt in attempts:
        attempt.cancel()
    await asyncio.gather(*attempts, return_exceptions=True)
    for connection in _list_connections(attempts):
        if connection is not winner:
            await connection.resources.aclose()


def _list_connections(attempts: Sequence[asyncio.Task[Connection | IarnetError]]) -> list[Connection]:
    results = (task.result() for task in attempts if task.done() and not task.cancelled())
    return [result for result in results if isinstance(result, Connection)]


def _explain_failure(name: str, results: Sequence[object]) -> IarnetError:
    reasons = " ".join(dict.fromkeys(result.message for result in results if isinstance(result, IarnetError)))
    message = f"Cannot reach the node {name}. {reasons or 'It accepts no connections and has no relay.'}"
    return NodeUnreachable(
        message, where=name, hint="Check that it is running, and see its status in `iarnet network peers`."
    )
