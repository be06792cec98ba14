"""Applies a `RevocationWatch` to WebSockets and streamed responses. Other requests pay nothing for it."""

from contextlib import suppress
from dataclasses import dataclass

from fastapi.sse import format_sse_event
from starlette import status
from starlette.datastructures import Headers
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from api.errors import to_problem_details
from api.revocation import RevocationWatch
from iarnet.access.identity.verifier import UserPrincipal
from iarnet.errors import IarnetError, Unauthorized


@dataclass(frozen=True)
class StreamRevocationMiddleware:
    """ASGI middleware that ends a user's stream when the user loses access. It must follow `AuthMiddleware`.

    An event stream ends with an `error` event, and a WebSocket with code 1008. Any other response is cut off.
    """

    app: ASGIApp

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request on, and watch its principal from the moment that the response turns out to be a stream."""
        principal = scope.get("user")
        if not isinstance(principal, UserPrincipal):
            return await self.app(scope, receive, send)
        watch, is_event_stream, is_complete = RevocationWatch(principal), False, False

        async def send_while_valid(message: Message) -> None:
            nonlocal is_event_stream, is_complete
            if watch.error:
                return
            kind = message["type"]
            if kind == "http.response.start":
                is_event_stream = Headers(scope=message).get("content-type", "").startswith("text/event-stream")
            if is_event_stream or kind == "websocket.accept" or message.get("more_body"):
                watch.start()
            is_complete = kind == "websocket.close" or (kind == "http.response.body" and not message.get("more_body"))
            await send(message)

        try:
            with watch.guard():
                await self.app(scope, receive, send_while_valid)
        except IarnetError as error:
            if error is not watch.error:
                raise
            if not is_complete and (is_event_stream or scope["type"] == "websocket"):
                # The client may have disconnected in the meantime.
                with suppress(OSError, RuntimeError):
                    await send(_create_last_message(scope, error))


def _create_last_message(scope: Scope, error: IarnetError) -> Message:
    if scope["type"] == "websocket":
        is_revoked = isinstance(error, Unauthorized)
        code = status.WS_1008_POLICY_VIOLATION if is_revoked else status.WS_1013_TRY_AGAIN_LATER
        return {"type": "websocket.close", "code": code, "reason": error.code}
    event = format_sse_event(event="error", data_str=to_problem_details(error).model_dump_json())
    return {"type": "http.response.body", "body": event, "more_body": False}
