"""`PeerCalls` over gRPC."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager, suppress
from functools import partial

import grpc

from iarnet.errors import IarnetError, NodeUnreachable
from iarnet.network.base import CALL_TIMEOUT_S, MAX_MESSAGE_BYTES, MemberLocation, NodeCredentials, PeerStream
from iarnet.network.transport.channels import PEER_SERVICE
from iarnet.network.transport.connections import Connection, ConnectionPool, create_closed_error
from iarnet.network.transport.status import decode_error, decode_refusal, sanitize_text
from iarnet.network.transport.stream import (
    METHOD_KEY,
    PROVIDER_KEY,
    MessageStream,
    check_payload_size,
    create_lost_error,
    require_access,
    watch_access,
)
from iarnet.rpc.peer_pb2 import ProviderCallRequest, ProviderCallResponse, StreamFrame
from iarnet.runtime.local_health import get_slowdown, loop_time

_LOCATE_INTERVAL_S = 0.05


class CallClient:
    """Calls members over the connections of `pool`. `locate` looks up a member by its ID."""

    def __init__(
        self, credentials: NodeCredentials, locate: Callable[[str], MemberLocation | None], pool: ConnectionPool
    ) -> None:
        self._credentials = credentials
        self._locate = locate
        self._pool = pool

    async def call(
        self,
        node_id: str,
        method: str,
        payload: bytes = b"",
        *,
        provider_id: str = "",
        timeout_s: float = CALL_TIMEOUT_S,
    ) -> bytes:
        """Call a member's method. See `PeerCalls.call`."""
        check_payload_size(len(payload), method)
        # The error is raised outside a handler, so that it does not keep the gRPC call and its connection alive.
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s) as deadline:
                if len(payload) > MAX_MESSAGE_BYTES:
                    async with self.open_stream(node_id, method, payload, provider_id=provider_id) as stream:
                        return await _receive_response(stream)
                request = ProviderCallRequest(provider_id=provider_id, method=method, payload=payload)
                return await self._call_unary(node_id, request, deadline.when() or 0.0)
        name = location.name if (location := self._locate(node_id)) else node_id
        message = f"The node {name} did not answer the call {method} within {timeout_s:g} s."
        raise NodeUnreachable(message, where=name, hint="See its status in `iarnet network peers`, and retry.")

    @asynccontextmanager
    async def open_stream(
        self, node_id: str, method: str, payload: bytes = b"", *, provider_id: str = ""
    ) -> AsyncIterator[PeerStream]:
        """Open a stream to a member's method. See `PeerCalls.open_stream`."""
        check_payload_size(len(payload), method)
        location = await self._find_member(node_id)
        check = partial(self._admit, node_id, location)
        async with AsyncExitStack() as stack:
            async with require_access(check):
                connection = await stack.enter_async_context(self._borrow(node_id, location))
                stream = await self._start_stream(stack, connection, location.name, method, provider_id)
            recheck = partial(self._check_stream, node_id, location, connection)
            await stack.enter_async_context(watch_access(recheck, stream.fail))
            # An early error is raised by `receive`, after the messages that preceded it.
            with suppress(IarnetError):
                await stream.send(payload)
            yield stream

    async def _call_unary(self, node_id: str, request: ProviderCallRequest, deadline: float) -> bytes:
        location = await self._find_member(node_id)
        async with (
            require_access(partial(self._admit, node_id, location)),
            self._borrow(node_id, location) as connection,
            connection.call_slots,
        ):
            response = await self._send_request(connection, location.name, request, deadline)
        if isinstance(response, IarnetError):
            raise response
        if not response.success:
            raise decode_error(response.error_details)
        return response.response

    async def _send_request(
        self, connection: Connection, name: str, request: ProviderCallRequest, deadline: float
    ) -> ProviderCallResponse | IarnetError:
        """Return an error instead of raising it, because a traceback with the call would keep its connection open."""
        if self._pool.is_closed:
            return create_closed_error(name)
        method = connection.channel.unary_unary(
            f"/{PEER_SERVICE}/CallProvider", ProviderCallRequest.SerializeToString, ProviderCallResponse.FromString
        )
        try:
            response = await method(request, timeout=(deadline - loop_time()) * get_slowdown())
        except grpc.aio.AioRpcError as failure:
            if failure.code() == grpc.StatusCode.DEADLINE_EXCEEDED:
                raise TimeoutError from None
            return decode_refusal(failure, name) or create_lost_error(name, failure.details() or "")
        except asyncio.CancelledError:
            _raise_if_cancelling()
            return create_closed_error(name)
        return (
            response if isinstance(response, ProviderCallResponse) else create_lost_error(name, "malformed response")
        )

    async def _start_stream(
        self, stack: AsyncExitStack, connection: Connection, name: str, method: str, provider_id: str
    ) -> MessageStream:
        call = connection.channel.stream_stream(
            f"/{PEER_SERVICE}/OpenStream", StreamFrame.SerializeToString, StreamFrame.FromString
        )(metadata=((METHOD_KEY, method.encode()), (PROVIDER_KEY, provider_id.encode())))
        stack.callback(call.cancel)
        try:
            async with asyncio.timeout(CALL_TIMEOUT_S):
                frame = await call.read()
        except TimeoutError:
            raise create_lost_error(name, f"it did not accept the stream within {CALL_TIMEOUT_S:g} s") from None
        except grpc.aio.AioRpcError as failure:
            raise create_lost_error(name, failure.details() or "") from None
        except asyncio.CancelledError:
            _raise_if_cancelling()
            raise create_closed_error(name) from None
        if not isinstance(frame, StreamFrame):
            raise create_lost_error(name, "the stream ended early")
        if not frame.accepted:
            raise decode_error(frame.result.error)
        stream = MessageStream(call, name, is_caller=True)
        stack.push_async_callback(stream.aclose)
        return stream

    async def _find_member(self, node_id: str) -> MemberLocation:
        """Wait for gossip to know the member: it knows nobody in the first moments after a start."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + self._pool.timeout_s
        while (location := self._locate(node_id)) is None:
            if loop.time() >= deadline:
                shown = sanitize_text(node_id[:100])
                message = f"The node {shown} is not among the peers that this node knows."
                raise NodeUnreachable(message, where=shown, hint="See `iarnet network peers`.")
            await asyncio.sleep(_LOCATE_INTERVAL_S)
        return location

    def _borrow(self, node_id: str, known: MemberLocation) -> AbstractAsyncContextManager[Connection]:
        return self._pool.borrow(node_id, lambda: self._locate(node_id) or known)

    def _check_stream(self, node_id: str, known: MemberLocation, connection: Connection) -> None:
        self._admit(node_id, known)
        # Only the CA vouched for the other end: gRPC does not show a client the server's key.
        if connection.identity.authority != self._credentials.tls.authority:
            raise create_lost_error(known.name, "the network's CA was rotated")

    def _admit(self, node_id: str, known: MemberLocation) -> None:
        self._credentials.admit((self._locate(node_id) or known).certificate)


async def _receive_response(stream: PeerStream) -> bytes:
    response = await stream.receive()
    await stream.receive()
    return response or b""


def _raise_if_cancelling() -> None:
    """Re-raise a cancellation of this task. gRPC also raises one when the call's channel is closed."""
    if (task := asyncio.current_task()) and task.cancelling():
        raise asyncio.CancelledError
