"""Sends a request to the API within the process. `httpx.ASGITransport` would wait for the end of a stream."""

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import Any
from urllib.parse import quote

from starlette.types import ASGIApp, Message, Scope


def create_scope(method: str, path: str, query: str, headers: Mapping[str, str]) -> dict[str, Any]:
    """Return the ASGI scope of an HTTP request. `query` is URL-encoded, and `path` is not."""
    return {
        "type": "http",
        # With a later version, Starlette would not end a stream on `http.disconnect`.
        "asgi": {"version": "3.0", "spec_version": "2.3"},
        "http_version": "1.1",
        "scheme": "http",
        "method": method,
        "path": path,
        "raw_path": quote(path).encode(),
        "query_string": query.encode(),
        "headers": [(name.encode(), value.encode()) for name, value in headers.items()],
    }


@asynccontextmanager
async def call_in_process(
    app: ASGIApp, scope: Scope, body: bytes
) -> AsyncIterator[tuple[Message, AsyncIterator[bytes]]]:
    """Yield the message `http.response.start` and the body. Leaving disconnects, and waits for the route."""
    is_closed = asyncio.Event()
    unread: list[Message] = [{"type": "http.request", "body": body}]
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
            await app(scope, receive, send)
        finally:
            await send({})

    async def read_body() -> AsyncIterator[bytes]:
        while message := await messages.get():
            yield message.get("body", b"")

    handler = asyncio.create_task(handle())
    try:
        yield await messages.get(), read_body()
    finally:
        # Like an HTTP server, report a disconnection and never cancel the route, which may be making a change.
        is_closed.set()
        if messages.full():
            messages.get_nowait()
        await asyncio.shield(handler)
