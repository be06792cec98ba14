"""Calls and streams to one provider of one peer, which fail as soon as gossip has lost that peer."""

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from typing import Any

from iarnet.errors import IarnetError, ProviderUnavailable
from iarnet.models.base import Value
from iarnet.network.base import PeerCalls, PeerStream
from iarnet.network.compatibility import (
    encode_request,
)
from iarnet.providers.peer.codec import decode_reply, invalid_reply_error, translate_error
from iarnet.providers.peer.methods import Arguments, Call, Result
from iarnet.runtime.fence import confirm_leadership

_CONFIRMATION_TIMEOUT_S = 15.0
_OPEN_TIMEOUT_S = 30.0


class PeerConnection:
    """Reaches the provider `remote_id` of the member `node_id`. Errors name `provider_id`, its ID on this node.

    Without `is_confirmed`, as after a restart of this node, calls wait up to 15 s for gossip to find the peer.
    """

    def __init__(
        self, calls: PeerCalls, *, node_id: str, remote_id: str, provider_id: str, is_confirmed: bool = True
    ) -> None:
        self.provider_id = provider_id
        self._calls = calls
        self._node_id = node_id
        self._remote_id = remote_id
        self._problem = ""
        self._returned_at = 0.0
        self._waits: set[asyncio.Timeout] = set()
        self._confirmed = asyncio.Event()
        self._confirm_by = asyncio.get_running_loop().time() + _CONFIRMATION_TIMEOUT_S
        if is_confirmed:
            self._confirmed.set()

    def set_problem(self, problem: str) -> None:
        """Fail running and future calls with `problem`, or let calls pass again if it is empty."""
        if self._problem and not problem:
            self._returned_at = time.monotonic()
        self._problem = problem
        self._confirmed.set()
        self._interrupt_calls()

    def expect_return(self, problem: str, within_s: float) -> None:
        """Fail running calls with `problem`. Future ones first wait for `set_problem`, until `within_s` from now."""
        self._problem, self._confirm_by = problem, asyncio.get_running_loop().time() + within_s
        self._confirmed.clear()
        self._interrupt_calls()

    async def wait_for_confirmation(self) -> None:
        """Return once gossip has reported on the peer, or has had the time to."""
        if not self._confirmed.is_set():
            with suppress(TimeoutError):
                async with asyncio.timeout_at(self._confirm_by):
                    await self._confirmed.wait()

    async def call(self, method: Call[Arguments, Result], arguments: Arguments, *, extra_s: float = 0) -> Result:
        """Call a method and return its validated result. `extra_s` extends the method's timeout."""
        reply = await self.send_request(method.name, arguments, method.timeout_s + extra_s)
        result: Result = decode_reply(method.result, reply, self.provider_id)
        return result

    async def send_request(self, name: str, arguments: Value, timeout_s: float) -> bytes:
        """Call a method and return its reply, which is not yet validated."""
        async with self.guard():
            return await self._calls.call(
                self._node_id, name, encode_request(arguments), provider_id=self._remote_id, timeout_s=timeout_s
            )

    @asynccontextmanager
    async def open_stream(self, name: str, arguments: Value) -> AsyncIterator["GuardedStream"]:
        """Open a stream for the block."""
        payload = encode_request(arguments)
        async with AsyncExitStack() as stack:
            async with self.guard(_OPEN_TIMEOUT_S):
                opening = self._calls.open_stream(self._node_id, name, payload, provider_id=self._remote_id)
                stream = await stack.enter_async_context(opening)
            yield GuardedStream(self, stream)

    @asynccontextmanager
    async def guard(self, timeout_s: float | None = None) -> AsyncIterator[None]:
        """Translate the block's errors, and interrupt it with `ProviderUnavailable` when the peer is lost."""
        await self.wait_for_confirmation()
        await confirm_leadership()
        if self._problem:
            raise self._unavailable_error()
        try:
            async with asyncio.timeout(timeout_s) as wait:
                self._waits.add(wait)
                try:
                    yield
                finally:
                    self._waits.discard(wait)
        except TimeoutError:
            raise self._unavailable_error() from None
        except IarnetError as error:
            raise self._note_return(translate_error(error, self.provider_id)) from None

    def _interrupt_calls(self) -> None:
        for wait in self._waits if self._problem else ():
            if not wait.expired():
                wait.reschedule(0)

    def _note_return(self, error: IarnetError) -> IarnetError:
        """Tell the caller when the previous outage ended, so that brief ones do not add up to a failure."""
        if isinstance(error, ProviderUnavailable):
            error.answered_at = max(error.answered_at, self._returned_at)
        return error

    def _unavailable_error(self) -> IarnetError:
        message = self._problem or f"Provider {self.provider_id} does not respond."
        hint = "See `iarnet network peers ls`."
        return self._note_return(ProviderUnavailable(message, where=self.provider_id, hint=hint))


class GuardedStream:
    """The borrower's end of a stream. It raises the errors of the provider contract."""

    def __init__(self, connection: PeerConnection, stream: PeerStream) -> None:
        self._connection = connection
        self._stream = stream

    async def send(self, data: bytes) -> None:
        """Send a message."""
        async with self._connection.guard():
            await self._stream.send(data)

    async def close_send(self) -> None:
        """Tell the owner that no message follows."""
        async with self._connection.guard():
            await self._stream.close_send()

    async def receive(self, timeout_s: float | None = None) -> bytes | None:
        """Return the next message, or None after the last one."""
        async with self._connection.guard(timeout_s):
            return await self._stream.receive()

    async def receive_reply(self, kind: Any) -> Any:
        """Return the result in the next message, which must exist, or raise the error in it."""
        if (reply := await self.receive()) is None:
            raise invalid_reply_error(self._connection.provider_id, "the stream ended early")
        return decode_reply(kind, reply, self._connection.provider_id)
