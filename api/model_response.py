"""Responses in the format of OpenAI's API. They need no application, so any listener can send them."""

import asyncio
import json
import re
from typing import Any

from starlette.responses import JSONResponse, Response
from starlette.types import Receive, Scope, Send

from iarnet.errors import IarnetError, NotFound, ServiceUnavailable, TooManyRequests, Unauthorized
from iarnet.inference.requests import ModelRequest
from iarnet.inference.router import EVENT_STREAM, ModelRouter
from iarnet.models.inference import ModelCaller

_ERROR_TYPES = {401: "authentication_error", 403: "permission_error", 429: "rate_limit_error"}
_UNAVAILABLE_RETRY_AFTER_S = 2
# `X-Accel-Buffering` keeps nginx from buffering the events.
_STREAM_HEADERS = [
    (b"content-type", EVENT_STREAM.encode()),
    (b"cache-control", b"no-store"),
    (b"x-accel-buffering", b"no"),
]


class ModelResponse(Response):
    """Sends a request through the router, and its answer to the client. A disconnect cancels the generation."""

    def __init__(self, router: ModelRouter, caller: ModelCaller, request: ModelRequest) -> None:
        super().__init__()
        self._router = router
        self._caller = caller
        self._request = request

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Respond to a request whose body has been read."""

        async def cancel_at_disconnect() -> None:
            while (await receive())["type"] != "http.disconnect":
                pass
            connected.reschedule(0)

        try:
            async with asyncio.timeout(None) as connected:
                watcher = asyncio.create_task(cancel_at_disconnect())
                try:
                    rest = await self._relay(send)
                finally:
                    watcher.cancel()
        except TimeoutError:
            if not connected.expired():
                raise
            return
        await (
            rest(scope, receive, send)
            if isinstance(rest, Response)
            else send({"type": "http.response.body", "body": rest})
        )

    async def _relay(self, send: Send) -> Response | bytes:
        """Send a stream and return its last bytes, or return the whole response."""
        is_streaming = False
        try:
            async with self._router.send(self._caller, self._request) as answer:
                if answer.content_type != EVENT_STREAM:
                    body = b"".join([chunk async for chunk in answer.body])
                    return Response(body, answer.status, media_type=answer.content_type)
                await send({"type": "http.response.start", "status": answer.status, "headers": [*_STREAM_HEADERS]})
                is_streaming = True
                async for events in answer.body:
                    await send({"type": "http.response.body", "body": events, "more_body": True})
        except IarnetError as error:
            return format_error_event(error) if is_streaming else create_error_response(error)
        return b""


def describe_model(name: str, owners: list[str]) -> dict[str, Any]:
    """Return OpenAI's object for a model. `created` is required, but unknown."""
    return {"id": name, "object": "model", "created": 0, "owned_by": ", ".join(owners)}


def create_error_response(error: IarnetError) -> Response:
    """Return an error as OpenAI's clients expect it."""
    headers = {"WWW-Authenticate": "Bearer"} if isinstance(error, Unauthorized) else {}
    if isinstance(error, TooManyRequests | ServiceUnavailable):
        headers["Retry-After"] = str(getattr(error, "retry_after_s", _UNAVAILABLE_RETRY_AFTER_S))
    return JSONResponse(describe_error(error, error.status), error.status, headers)


def format_error_event(error: IarnetError) -> bytes:
    """Return the event that ends a broken stream. OpenAI's clients raise it as an exception."""
    return f"data: {json.dumps(describe_error(error, error.status))}\n\n".encode()


def describe_error(error: IarnetError, status: int) -> dict[str, Any]:
    """Return OpenAI's error object. Its message ends with the hint."""
    code = re.sub(r"(?<=.)(?=[A-Z])", "_", error.code).lower()
    if status in (Unauthorized.status, TooManyRequests.status):
        code = "invalid_api_key" if status == Unauthorized.status else "rate_limit_exceeded"
    elif error.where == "model" and isinstance(error, NotFound | ServiceUnavailable):
        code = "model_not_found" if isinstance(error, NotFound) else "no_healthy_replica"
    return {
        "error": {
            "message": f"{error.message} {error.hint}".strip(),
            "type": _ERROR_TYPES.get(status, "invalid_request_error" if status < 500 else "server_error"),
            "param": error.where if error.where and (status == 400 or error.where == "model") else None,
            "code": code,
        }
    }
