"""Limits of a gRPC server whose callers are not trusted.

gRPC's own limit on concurrent calls is not used. It refuses the newest call, and counts calls that send no request or
read no response, so a few stalled connections would lock everyone else out.
"""

import asyncio
import resource
from collections.abc import Callable
from typing import Any

import grpc
from google.protobuf.message import DecodeError

from iarnet.errors import IarnetError, InvalidInput
from iarnet.network.transport.status import abort_with_error

MAX_CONNECTIONS = 2048
MAX_WAITING_CALLS = 256
REQUEST_TIMEOUT_S = 10.0

_HANDSHAKE_TIMEOUT_MS = 10_000
_HINT = "Send one request message right after starting the call."


def create_connection_limits() -> tuple[tuple[str, int], ...]:
    """Return server options with which one port takes at most a third of the process's file descriptors."""
    descriptors, _ = resource.getrlimit(resource.RLIMIT_NOFILE)
    share = MAX_CONNECTIONS if descriptors == resource.RLIM_INFINITY else descriptors // 3
    return (
        ("grpc.max_allowed_incoming_connections", min(MAX_CONNECTIONS, share)),
        ("grpc.server_handshake_timeout_ms", _HANDSHAKE_TIMEOUT_MS),
    )


class RequestReader:
    """Reads the requests of a server's unary calls, with a timeout. If too many calls wait, the oldest fails."""

    def __init__(self) -> None:
        self._waiting: dict[asyncio.Timeout, None] = {}

    def wrap_handler(
        self, handler: grpc.RpcMethodHandler, admit: Callable[[grpc.aio.ServicerContext], object] = lambda _: None
    ) -> grpc.RpcMethodHandler:
        """Return a handler for the same unary method. `admit` may raise `IarnetError` before the request is read."""

        async def handle(_: object, context: grpc.aio.ServicerContext) -> Any:
            try:
                admit(context)
                request = handler.request_deserializer(await self._read_request(context))
            except DecodeError:
                error = InvalidInput("The request is not a valid protocol buffer.", where="request", hint=_HINT)
                await abort_with_error(context, error)
            except IarnetError as error:
                await abort_with_error(context, error)
            return await handler.unary_unary(request, context)

        # gRPC calls a unary handler only once the request is there, and waits for it without a timeout.
        return grpc.stream_unary_rpc_method_handler(handle, response_serializer=handler.response_serializer)

    async def _read_request(self, context: grpc.aio.ServicerContext) -> bytes:
        if len(self._waiting) >= MAX_WAITING_CALLS:
            oldest = next(iter(self._waiting))
            del self._waiting[oldest]
            if not oldest.expired():
                oldest.reschedule(0)
        timeout = asyncio.timeout(REQUEST_TIMEOUT_S)
        try:
            async with timeout:
                self._waiting[timeout] = None
                request = await context.read()
        except TimeoutError:
            request = None
        finally:
            self._waiting.pop(timeout, None)
        if not isinstance(request, bytes):
            raise InvalidInput("The call's request did not arrive.", where="request", hint=_HINT)
        return request
