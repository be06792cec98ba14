"""Calls of a node to its own methods. An adopter uses its own providers as it uses those of its peers."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager

from iarnet.errors import NodeUnreachable
from iarnet.models.network import Member
from iarnet.network.base import CALL_TIMEOUT_S, PeerCalls, PeerMethods, PeerStream


class LoopbackCalls:
    """Implements `PeerCalls`. Calls to other members are passed on to `remote`.

    `get_member` returns this node's identity, or None while it is not a member.
    """

    def __init__(self, remote: PeerCalls, methods: PeerMethods, get_member: Callable[[], Member | None]) -> None:
        self._get_member = get_member
        self._remote = remote
        self._methods = methods

    async def call(
        self,
        node_id: str,
        method: str,
        payload: bytes = b"",
        *,
        provider_id: str = "",
        timeout_s: float = CALL_TIMEOUT_S,
    ) -> bytes:
        """Call a method. See `PeerCalls.call`."""
        member = self._get_member()
        if member is None or member.id != node_id:
            return await self._remote.call(node_id, method, payload, provider_id=provider_id, timeout_s=timeout_s)
        # A task of its own, as a remote handler has, so that it shares no context variables with its caller.
        handler = asyncio.ensure_future(self._methods.calls[method].handler(member, provider_id, payload))
        try:
            async with asyncio.timeout(timeout_s):
                return await handler
        except TimeoutError:
            message = f"Node {member.name} did not answer within {timeout_s:g} s."
            raise NodeUnreachable(message, where=member.name, hint="See the node's log.") from None

    def open_stream(
        self, node_id: str, method: str, payload: bytes = b"", *, provider_id: str = ""
    ) -> AbstractAsyncContextManager[PeerStream]:
        """Open a stream. See `PeerCalls.open_stream`."""
        member = self._get_member()
        if member is None or member.id != node_id:
            return self._remote.open_stream(node_id, method, payload, provider_id=provider_id)
        return self._open_own_stream(member, method, payload, provider_id)

    @asynccontextmanager
    async def _open_own_stream(
        self, member: Member, method: str, payload: bytes, provider_id: str
    ) -> AsyncIterator[PeerStream]:
        requests, responses = _Pipe(), _Pipe()

        async def serve() -> None:
            try:
                await self._methods.streams[method].handler(member, provider_id, payload, _End(responses, requests))
            except Exception as error:
                requests.error = responses.error = error
            await responses.close()
            await requests.close()

        task = asyncio.create_task(serve())
        try:
            yield _End(requests, responses)
        finally:
            task.cancel()
            await asyncio.wait([task])


class _Pipe:
    """One direction of a stream. It holds one message, so a sender waits for a slow receiver."""

    def __init__(self) -> None:
        self.error: Exception | None = None
        self._message: bytes | None = None
        self._is_closed = False
        self._changed = asyncio.Condition()

    async def put(self, message: bytes) -> None:
        async with self._changed:
            await self._changed.wait_for(lambda: self._message is None or self._is_closed)
            if self.error:
                raise self.error
            if not self._is_closed:
                self._message = message
                self._changed.notify_all()

    async def get(self) -> bytes | None:
        async with self._changed:
            await self._changed.wait_for(lambda: self._message is not None or self._is_closed)
            message, self._message = self._message, None
            self._changed.notify_all()
            if message is None and self.error:
                raise self.error
            return message

    async def close(self) -> None:
        async with self._changed:
            self._is_closed = True
            self._changed.notify_all()


class _End:
    """Implements `PeerStream`."""

    def __init__(self, outgoing: _Pipe, incoming: _Pipe) -> None:
        self._outgoing = outgoing
        self._incoming = incoming

    async def send(self, data: bytes) -> None:
        await self._outgoing.put(data)

    async def close_send(self) -> None:
        await self._outgoing.close()

    async def receive(self) -> bytes | None:
        return await self._incoming.get()

    async def __aiter__(self) -> AsyncIterator[bytes]:
        while (message := await self.receive()) is not None:
            yield message
