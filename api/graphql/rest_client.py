"""Sends requests to the REST API within the process, through all of its middleware; see decision 0244."""

import asyncio
import json
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

from starlette.datastructures import Headers
from starlette.requests import HTTPConnection
from starlette.routing import Match
from starlette.types import Message, Scope

from api.errors import ProblemDetails
from api.middleware.auth import read_subprotocol_token
from iarnet.errors import InvalidInput

_FORWARDED_HEADERS = ("host", "authorization", "x-iarnet-project", "traceparent", "tracestate")


@dataclass(frozen=True)
class RestRequest:
    """A request for the operation with the ID `operation`. `query` is URL-encoded, and `path` is not."""

    operation: str
    method: str
    path: str
    query: str = ""
    headers: tuple[tuple[str, str], ...] = ()
    body: bytes = b""


class RestError(Exception):
    """An error response, or the `error` event of a stream. `retry_after_s` is 0 without a `Retry-After` header."""

    def __init__(self, document: bytes | str, retry_after_s: int = 0) -> None:
        self.problem = ProblemDetails.model_validate_json(document)
        self.retry_after_s = retry_after_s
        super().__init__(self.problem.detail)


@dataclass(frozen=True)
class RestClient:
    """A client with the token, address and selected project of a GraphQL connection.

    Its methods raise `RestError`, or `InvalidInput` if a path parameter would lead to another operation.
    """

    connection: HTTPConnection

    async def send(self, request: RestRequest) -> Any:
        """Return the JSON of the response, or True if it has no content."""
        async with self._open(request) as chunks:
            body = b"".join([chunk async for chunk in chunks])
        return json.loads(body) if body else True

    async def follow(self, request: RestRequest) -> AsyncGenerator[tuple[str, str, Any]]:
        """Yield the name, the ID and the JSON of each server-sent event."""
        async with self._open(request) as chunks:
            rest = b""
            async for chunk in chunks:
                *events, rest = (rest + chunk).split(b"\n\n")
                for event in events:
                    name, data = _read_event_field(event, b"event"), _read_event_field(event, b"data")
                    if name == "error":
                        raise RestError(data)
                    if name:
                        yield name, _read_event_field(event, b"id"), json.loads(data)

    @asynccontextmanager
    async def _open(self, request: RestRequest) -> AsyncIterator[AsyncIterator[bytes]]:
        """Yield the body of a successful response. `httpx.ASGITransport` would wait for the end of a stream."""
        scope, is_closed = self._create_scope(request), asyncio.Event()
        unread: list[Message] = [{"type": "http.request", "body": request.body}]
        # With room for one message, a slow client slows the route down.
        messages = asyncio.Queue[Message](maxsize=1)

        async def receive() -> Message:
            if unread:
                return unread.pop()
            await is_closed.wait()
            return {"type": "http.disconnect"}

        async def send(message: Message) -> None:
            if not is_closed.is_set():
                await messages.put(message)

        async def handle() -> None:
            try:
                await self.connection.app(scope, receive, send)
            finally:
                await send({})

        async def read_body() -> AsyncIterator[bytes]:
            while message := await messages.get():
                yield message.get("body", b"")

        handler = asyncio.create_task(handle())
        try:
            start = await messages.get()
            if start["status"] >= 400:
                retry_after_s = int(Headers(scope=start).get("retry-after", 0))
                raise RestError(b"".join([chunk async for chunk in read_body()]), retry_after_s)
            yield read_body()
        finally:
            # Like an HTTP server, report a disconnection and never cancel the route, which may be making a change.
            is_closed.set()
            if messages.full():
                messages.get_nowait()
            await asyncio.shield(handler)

    def _create_scope(self, request: RestRequest) -> Scope:
        outer = self.connection
        headers = {name: outer.headers[name] for name in _FORWARDED_HEADERS if name in outer.headers}
        if "authorization" not in headers:
            headers["authorization"] = f"Bearer {read_subprotocol_token(outer.scope)}"
        headers |= {"content-type": "application/json", **dict(request.headers)}
        scope = {
            "type": "http",
            # With a later version, Starlette would not end a stream on `http.disconnect`.
            "asgi": {"version": "3.0", "spec_version": "2.3"},
            "http_version": "1.1",
            "scheme": "https" if outer.url.is_secure else "http",
            "client": outer.scope.get("client"),
            "server": outer.scope.get("server"),
            "method": request.method,
            "path": request.path,
            "raw_path": quote(request.path).encode(),
            "query_string": request.query.encode(),
            "headers": [(name.encode(), value.encode()) for name, value in headers.items()],
        }
        route = next((each for each in outer.app.routes if each.matches(scope)[0] is Match.FULL), None)
        if getattr(route, "operation_id", None) != request.operation:
            raise InvalidInput("A name or ID is malformed.", where="path", hint="Check the field's arguments.")
        return scope


def _read_event_field(event: bytes, name: bytes) -> str:
    prefix = name + b": "
    return b"\n".join(line.removeprefix(prefix) for line in event.split(b"\n") if line.startswith(prefix)).decode()
