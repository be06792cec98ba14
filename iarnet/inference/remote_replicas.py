"""Both ends of the method by which a member sends a request to the owner of a model.

The payload is the route, a newline and the request. The owner sends a `ResponseHeader`, and then the body in pieces.
"""

from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import get_args

from pydantic import Field, ValidationError

from iarnet.errors import InvalidInput, ServiceError, TooManyRequests
from iarnet.inference.base import EngineResponse
from iarnet.inference.requests import ModelRequest, parse_request
from iarnet.models.base import Value
from iarnet.models.inference import InferenceRoute
from iarnet.models.network import NodeInfo
from iarnet.network.base import MAX_MESSAGE_BYTES, PeerCalls, PeerStream
from iarnet.network.compatibility import VERSION_HINT

CALL_MODEL = "model.call"
_MAX_RETRY_AFTER_S = 86_400


class OwnerLoad(Value):
    """An owner's ready replicas of a model, and their open requests apart from those of the calling member."""

    replicas: int = Field(default=1, ge=1, le=10**6)
    other_requests: int = Field(default=0, ge=0, le=10**6)


class ResponseHeader(Value):
    """The owner's first message. With `retry_after_s`, the stream then ends with the error of a rate limit."""

    status: int = Field(ge=200, le=599)
    load: OwnerLoad = OwnerLoad()
    retry_after_s: int = Field(default=0, ge=0, le=_MAX_RETRY_AFTER_S)


@asynccontextmanager
async def send_to_owner(
    calls: PeerCalls, owner: NodeInfo, request: ModelRequest, note_load: Callable[[OwnerLoad], None]
) -> AsyncIterator[EngineResponse]:
    """Send a request to a member, and enter the block at its header. Raises like `PeerCalls.open_stream`."""
    async with calls.open_stream(
        owner.id, CALL_MODEL, b"%s\n%s" % (request.route.encode(), request.encoded)
    ) as stream:
        try:
            header = ResponseHeader.model_validate_json(await stream.receive() or b"", extra="ignore")
        except ValidationError:
            raise ServiceError("It sent a malformed response.", where=owner.name, hint=VERSION_HINT) from None
        if header.retry_after_s:
            try:
                await stream.receive()
            except TooManyRequests as error:
                error.retry_after_s = header.retry_after_s
                raise
        note_load(header.load)
        yield EngineResponse(header.status, "", aiter(stream))


def parse_payload(payload: bytes) -> ModelRequest:
    """Validate a member's request as if a client had sent it. Raises `InvalidInput`."""
    name, _, body = payload.partition(b"\n")
    for route in get_args(InferenceRoute):
        if route.encode() == name:
            return parse_request(route, body)
    raise InvalidInput("The route is unknown.", where="route", hint=VERSION_HINT)


async def respond_to_member(
    stream: PeerStream, sending: AbstractAsyncContextManager[EngineResponse], measure_load: Callable[[], OwnerLoad]
) -> None:
    """Send a response to the member that requested it, or raise the error in its place."""
    try:
        async with sending as response:
            await stream.send(ResponseHeader(status=response.status, load=measure_load()).model_dump_json().encode())
            async for chunk in response.body:
                for start in range(0, len(chunk), MAX_MESSAGE_BYTES):
                    await stream.send(chunk[start : start + MAX_MESSAGE_BYTES])
    except TooManyRequests as error:
        # An error between members has no field for the delay.
        header = ResponseHeader(
            status=error.status, retry_after_s=min(max(1, error.retry_after_s), _MAX_RETRY_AFTER_S)
        )
        await stream.send(header.model_dump_json().encode())
        raise
