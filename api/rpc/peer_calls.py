"""The responder's side of calls between members: admission, limits and dispatch to `PeerMethods`."""

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Sequence
from contextlib import AsyncExitStack, contextmanager, suppress
from functools import partial
from typing import Any

import grpc

from api.errors import to_iarnet_error
from iarnet import __version__
from iarnet.errors import Forbidden, IarnetError, InvalidInput, ProviderError
from iarnet.models.network import Member
from iarnet.network.base import (
    CALL_TIMEOUT_S,
    CallHandler,
    NodeCredentials,
    PeerMethod,
    PeerMethods,
    PeerStream,
    StreamHandler,
)
from iarnet.network.compatibility import (
    VERSION_HINT,
)
from iarnet.network.transport.link import STREAM_ERRORS
from iarnet.network.transport.listener import admit_caller
from iarnet.network.transport.stream import (
    METHOD_KEY,
    PROVIDER_KEY,
    MessageStream,
    check_payload_size,
    create_result_frame,
    require_access,
)
from iarnet.rpc.peer_pb2 import ProviderCallRequest, StreamFrame

MEMBER_LIMITS = {"open calls": 256, "open streams": 256, "buffered bytes": 128 * 1024 * 1024}
"""The resources that one member may use at a time. A stream counts with the size of its largest message."""

_REFUSAL_TIMEOUT_S = 5.0


class CallDispatcher:
    """Runs the methods that members call. A call ends when its caller is no longer admitted.

    Args:
        credentials: Decides who is admitted.
        registries: The methods, which may be added later.
        allows_remote_access: Returns the current state of the remote-access switch.
    """

    def __init__(
        self,
        credentials: NodeCredentials,
        registries: Sequence[PeerMethods],
        allows_remote_access: Callable[[], bool] = lambda: True,
    ) -> None:
        self._credentials = credentials
        self._registries = registries
        self._allows_remote_access = allows_remote_access
        self._usage = Counter[tuple[str, str]]()

    async def run_call(self, request: ProviderCallRequest, context: grpc.aio.ServicerContext) -> bytes:
        """Run a unary method and return its response. Raises whatever the method raises, or a refusal."""
        caller, certificate = admit_caller(context, self._credentials)
        method = self._find_call(request.method)
        with self._track_usage(caller, "open calls") as reserve:
            reserve(1)
            async with require_access(partial(self._check_access, certificate, method)):
                response = await method.handler(caller, request.provider_id, request.payload)
        check_payload_size(len(response), request.method)
        return response

    def create_stream_handler(self) -> grpc.RpcMethodHandler:
        """Return the handler of `OpenStream`."""
        return grpc.stream_stream_rpc_method_handler(
            self._open_stream, StreamFrame.FromString, StreamFrame.SerializeToString
        )

    async def _open_stream(self, _: object, context: grpc.aio.ServicerContext) -> None:
        metadata = dict(context.invocation_metadata())
        name, provider_id = (metadata.get(key, b"").decode(errors="replace") for key in (METHOD_KEY, PROVIDER_KEY))
        with suppress(*STREAM_ERRORS):
            async with AsyncExitStack() as stack:
                try:
                    caller, certificate = admit_caller(context, self._credentials)
                    method = self._find_stream(name)
                    self._check_access(certificate, method)
                    stack.enter_context(self._track_usage(caller, "open streams"))(1)
                except IarnetError as error:
                    await context.write(create_result_frame(error))
                    return
                await context.write(StreamFrame(accepted=True))
                reserve = stack.enter_context(self._track_usage(caller, "buffered bytes"))
                stream = MessageStream(context, caller.name, is_caller=False, reserve=reserve)
                stack.push_async_callback(stream.aclose)
                check = partial(self._check_access, certificate, method)
                await _run_stream(stream, partial(method.handler, caller, provider_id), check)

    def _find_call(self, name: str) -> PeerMethod[CallHandler]:
        for registry in self._registries:
            if name in registry.calls:
                return registry.calls[name]
        node = self._credentials.member.name
        message = f"The node {node} does not offer the method {name[:100]!r}. It runs IARNet {__version__}."
        raise InvalidInput(message, where="method", hint=VERSION_HINT)

    def _find_stream(self, name: str) -> PeerMethod[StreamHandler]:
        for registry in self._registries:
            if name in registry.streams:
                return registry.streams[name]
        unary = self._find_call(name)

        async def respond(caller: Member, provider_id: str, payload: bytes, stream: PeerStream) -> None:
            await stream.send(await unary.handler(caller, provider_id, payload))

        return PeerMethod(respond, unary.needs_remote_access)

    def _check_access(self, certificate: bytes, method: PeerMethod[Any]) -> None:
        self._credentials.admit(certificate)
        if method.needs_remote_access and not self._allows_remote_access():
            name = self._credentials.member.name
            raise Forbidden(
                f"Remote access is off on the node {name}.",
                where="network.allow_remote_access",
                hint=f"Run `iarnet network remote-access on` on {name}.",
            )

    @contextmanager
    def _track_usage(self, caller: Member, resource: str) -> Iterator[Callable[[int], None]]:
        """Yield a function that raises the block's share of a member's limit to an amount, or raises an error."""
        key, limit, reserved = (caller.id, resource), MEMBER_LIMITS[resource], 0

        def reserve(amount: int) -> None:
            nonlocal reserved
            increase = max(0, amount - reserved)
            if self._usage[key] + increase > limit:
                name = self._credentials.member.name
                message = f"{caller.name} has reached its limit of {limit} {resource} on the node {name}."
                raise ProviderError(message, where=name, hint="Retry when other calls have finished.")
            self._usage[key] += increase
            reserved += increase

        try:
            yield reserve
        finally:
            self._usage[key] -= reserved
            if not self._usage[key]:
                del self._usage[key]


async def _run_stream(
    stream: MessageStream, handler: Callable[[bytes, PeerStream], Awaitable[None]], check: Callable[[], None]
) -> None:
    # The caller ends the call. If this side did, gRPC would drop the result for a caller that is still sending.
    try:
        async with require_access(check):
            await stream.send_result(await _run_handler(stream, handler))
            await stream.wait_closed()
    except IarnetError as refusal:
        with suppress(TimeoutError):
            async with asyncio.timeout(_REFUSAL_TIMEOUT_S):
                await stream.send_result(refusal)
                await stream.wait_closed()


async def _run_handler(
    stream: MessageStream, handler: Callable[[bytes, PeerStream], Awaitable[None]]
) -> IarnetError | None:
    try:
        payload = None
        with suppress(TimeoutError):
            async with asyncio.timeout(CALL_TIMEOUT_S):
                payload = await stream.receive()
        if payload is None:
            raise InvalidInput("The stream's payload did not arrive.", where="payload", hint="Send it first.")
        await handler(payload, stream)
    except Exception as error:
        return to_iarnet_error(error)
    return None
