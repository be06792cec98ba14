"""Conversion between errors and gRPC statuses, in gRPC's richer error model (`google.rpc.Status`)."""

import grpc
from google.protobuf.message import DecodeError
from google.rpc.error_details_pb2 import ErrorInfo
from google.rpc.status_pb2 import Status
from grpc_status import rpc_status

from iarnet.errors import IarnetError, error_from_details

_DOMAIN = "iarnet"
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
# Error details are sent as trailing metadata, which clients limit to 8 KiB.
_MAX_DETAIL_CHARS = 1000


async def abort_with_error(context: grpc.aio.ServicerContext, error: IarnetError) -> None:
    """Abort a call with the error's code, location and hint as an `ErrorInfo`."""
    code = _HTTP_TO_GRPC_STATUS.get(error.status, grpc.StatusCode.INTERNAL)
    metadata = {"where": error.where[:_MAX_DETAIL_CHARS], "hint": error.hint[:_MAX_DETAIL_CHARS]}
    status = Status(code=code.value[0], message=error.message[:_MAX_DETAIL_CHARS])
    status.details.add().Pack(ErrorInfo(reason=error.code, domain=_DOMAIN, metadata=metadata))
    await context.abort_with_status(rpc_status.to_status(status))


def decode_refusal(failure: grpc.aio.AioRpcError, address: str) -> IarnetError | None:
    """Return the error with which the node at `address` aborted a call, or None if it sent none."""
    encoded = next(
        (value for key, value in failure.trailing_metadata() or () if key == "grpc-status-details-bin"), b""
    )
    info = ErrorInfo()
    try:
        status = Status.FromString(encoded)
        if not any(detail.Unpack(info) for detail in status.details) or info.domain != _DOMAIN:
            return None
    except DecodeError:
        return None
    message = f"The node at {address} refused this node: {sanitize_text(status.message)}"
    hint = sanitize_text(info.metadata["hint"])
    return error_from_details({"code": info.reason, "message": message, "where": address, "hint": hint})


def sanitize_text(text: str) -> str:
    """Shorten another node's text and replace its control characters, so that it is safe in logs and terminals."""
    return "".join(char if char.isprintable() else "?" for char in text[:_MAX_DETAIL_CHARS])
