"""The node's gRPC server: token authentication, rich error statuses, health checking and reflection."""

import hmac
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager

import grpc
from google.rpc.error_details_pb2 import ErrorInfo
from google.rpc.status_pb2 import Status
from grpc_health.v1 import health, health_pb2_grpc
from grpc_health.v1.health_pb2 import HealthCheckResponse
from grpc_reflection.v1alpha import reflection
from grpc_status import rpc_status

from api.errors import to_iarnet_error
from iarnet.errors import IarnetError, Unauthorized
from iarnet.rpc.analysis_pb2_grpc import CodeAnalysisServiceServicer, add_CodeAnalysisServiceServicer_to_server

ANALYSIS_SERVICE = "CodeAnalysisService"
# Like `/api/health`, the health check needs no token, because load balancers have none.
_HEALTH_METHOD = f"/{health.SERVICE_NAME}/Check"
_HTTP_TO_GRPC_STATUS = {
    400: grpc.StatusCode.INVALID_ARGUMENT,
    401: grpc.StatusCode.UNAUTHENTICATED,
    403: grpc.StatusCode.PERMISSION_DENIED,
    404: grpc.StatusCode.NOT_FOUND,
    409: grpc.StatusCode.FAILED_PRECONDITION,
    413: grpc.StatusCode.RESOURCE_EXHAUSTED,
    422: grpc.StatusCode.FAILED_PRECONDITION,
    429: grpc.StatusCode.RESOURCE_EXHAUSTED,
    502: grpc.StatusCode.UNAVAILABLE,
    503: grpc.StatusCode.UNAVAILABLE,
}
# With SO_REUSEPORT, two nodes could bind the same port and each receive some of the calls.
_OPTIONS = (("grpc.so_reuseport", 0), ("grpc.max_receive_message_length", 64 * 1024))
_MAX_CONCURRENT_RPCS = 32
# Error details are sent as trailing metadata, which clients limit to 8 KiB.
_MAX_DETAIL_CHARS = 1000

_Continuation = Callable[[grpc.HandlerCallDetails], Awaitable[grpc.RpcMethodHandler | None]]


async def create_grpc_server(token: str, analysis: CodeAnalysisServiceServicer) -> grpc.aio.Server:
    """Create the gRPC server. The caller binds a port and starts it."""
    server = grpc.aio.server(
        interceptors=[_AuthInterceptor(token)], options=_OPTIONS, maximum_concurrent_rpcs=_MAX_CONCURRENT_RPCS
    )
    add_CodeAnalysisServiceServicer_to_server(analysis, server)  # type: ignore[no-untyped-call]
    health_servicer = health.aio.HealthServicer()
    health_pb2_grpc.add_HealthServicer_to_server(health_servicer, server)
    await health_servicer.set(ANALYSIS_SERVICE, HealthCheckResponse.SERVING)
    reflection.enable_server_reflection([ANALYSIS_SERVICE, health.SERVICE_NAME, reflection.SERVICE_NAME], server)
    return server


@asynccontextmanager
async def abort_rpc_on_error(context: grpc.aio.ServicerContext) -> AsyncIterator[None]:
    """Abort the call with a rich status if the block raises. Unexpected errors are logged as incidents."""
    try:
        yield
    except Exception as error:
        await _abort(context, to_iarnet_error(error))


class _AuthInterceptor(grpc.aio.ServerInterceptor):  # type: ignore[misc]
    def __init__(self, token: str) -> None:
        self._token = token.encode()

    async def intercept_service(
        self, continuation: _Continuation, handler_call_details: grpc.HandlerCallDetails
    ) -> grpc.RpcMethodHandler | None:
        if handler_call_details.method == _HEALTH_METHOD or self._has_valid_token(
            handler_call_details.invocation_metadata
        ):
            return await continuation(handler_call_details)
        # A streaming handler can reject any kind of method without waiting for a request message.
        return grpc.stream_stream_rpc_method_handler(_abort_unauthenticated)

    def _has_valid_token(self, metadata: Sequence[tuple[str, str | bytes]]) -> bool:
        header = next((str(value) for key, value in metadata if key == "authorization"), "")
        scheme, _, token = header.partition(" ")
        return scheme.lower() == "bearer" and bool(token) and hmac.compare_digest(token.encode(), self._token)


async def _abort_unauthenticated(_: object, context: grpc.aio.ServicerContext) -> None:
    hint = "Send the metadata `authorization: Bearer TOKEN`. The token is in the file `token` in the data directory."
    await _abort(context, Unauthorized("Missing or invalid token.", where="authorization", hint=hint))


async def _abort(context: grpc.aio.ServicerContext, error: IarnetError) -> None:
    """Abort with the error's code as an `ErrorInfo` in a `google.rpc.Status` (gRPC's richer error model)."""
    code = _HTTP_TO_GRPC_STATUS.get(error.status, grpc.StatusCode.INTERNAL)
    metadata = {"where": error.where[:_MAX_DETAIL_CHARS], "hint": error.hint[:_MAX_DETAIL_CHARS]}
    status = Status(code=code.value[0], message=error.message[:_MAX_DETAIL_CHARS])
    status.details.add().Pack(ErrorInfo(reason=error.code, domain="iarnet", metadata=metadata))
    await context.abort_with_status(rpc_status.to_status(status))
