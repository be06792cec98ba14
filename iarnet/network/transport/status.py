"""Conversion between errors and gRPC statuses, in gRPC's richer error model (`google.rpc.Status`)."""

from itertools import islice
from typing import Any

import grpc
from google.protobuf.message import DecodeError
from google.rpc.error_details_pb2 import ErrorInfo
from google.rpc.status_pb2 import Status
from grpc_status import rpc_status

from iarnet.errors import IarnetError, error_from_details
from iarnet.rpc.peer_pb2 import Error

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
    504: grpc.StatusCode.DEADLINE_EXCEEDED,
}
# Error details are sent as trailing metadata, which clients limit to 8 KiB.
_MAX_DETAIL_CHARS = 1000
_MAX_MESSAGE_CHARS = 4000
_MAX_LOG_LINES = 40
_MAX_OBSERVED = 8
_MAX_SHORT_CHARS = 255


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


def encode_error(error: IarnetError) -> Error:
    """Return a handler's error for its caller. Long texts are shortened, so that it fits a message."""
    return Error(**_limit_details(error))


def decode_error(error: Error) -> IarnetError:
    """Return the error that another node sent, shortened and without control characters."""
    return error_from_details(_limit_details(error))


def sanitize_text(text: str) -> str:
    """Shorten another node's text and replace its control characters, so that it is safe in logs and terminals."""
    return "".join(char if char.isprintable() else "?" for char in text[:_MAX_DETAIL_CHARS])


def _limit_details(error: IarnetError | Error) -> dict[str, Any]:
    observed = islice(error.observed.items(), _MAX_OBSERVED)
    return {
        "code": sanitize_text(error.code[:_MAX_SHORT_CHARS]),
        "message": _sanitize_lines(error.message),
        "where": sanitize_text(error.where),
        "hint": _sanitize_lines(error.hint),
        "component": sanitize_text(error.component[:_MAX_SHORT_CHARS]),
        "log": [sanitize_text(line.replace("\t", " ")) for line in error.log[-_MAX_LOG_LINES:]],
        "observed": {sanitize_text(key[:_MAX_SHORT_CHARS]): sanitize_text(value) for key, value in observed},
    }


def _sanitize_lines(text: str) -> str:
    return "".join(char if char.isprintable() or char == "\n" else "?" for char in text[:_MAX_MESSAGE_CHARS])
