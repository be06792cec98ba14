"""Middleware that keeps each request under the limits for anonymous connections until it has authenticated."""

import asyncio
from collections.abc import Sequence
from typing import Any

from starlette.types import ASGIApp, Message, Receive, Scope, Send
from uvicorn.middleware.proxy_headers import ProxyHeadersMiddleware

from iarnet.runtime.connection_limits import Connection, ConnectionLimiter

_CONNECTION_KEY, _RELEASE_KEY = "iarnet.connection", "iarnet.release_connection"
# An estimate of the buffers of a connection that sends a compressed file, or has received a large request.
_BUFFER_BYTES = 512 * 1024


def mark_authenticated(scope: Scope) -> None:
    """Exempt a request's connection from the limits until its next request, which a proxy may send for anyone."""
    if release := scope.pop(_RELEASE_KEY, None):
        release()


class ConnectionLimitMiddleware:
    """The outermost ASGI middleware of a server whose listeners `limiter` has wrapped.

    It also applies the `X-Forwarded-*` headers of `trusted_proxies`, because it needs both addresses of a request.
    """

    def __init__(self, app: ASGIApp, limiter: ConnectionLimiter, trusted_proxies: Sequence[str]) -> None:
        self._app = app
        self._limiter = limiter
        serve: Any = self._serve
        self._forward: Any = ProxyHeadersMiddleware(serve, list(trusted_proxies)) if trusted_proxies else serve

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request on, and cancel it if its connection is evicted."""
        connection = scope[_CONNECTION_KEY] = self._limiter.find(scope["server"], scope["client"])
        await (self._forward(scope, receive, send) if connection else _wait_for_disconnect(receive))

    async def _serve(self, scope: Scope, receive: Receive, send: Send) -> None:
        connection: Connection = scope.pop(_CONNECTION_KEY)
        limiter, host, request = self._limiter, scope["client"][0], asyncio.timeout(None)

        def release() -> None:
            connection.requests.discard(request)
            limiter.release(connection)

        async def send_and_renew(message: Message) -> None:
            # On a slow link, one of the console's files may take longer than the timeout.
            if message.get("more_body") and request in connection.requests:
                limiter.renew(connection, host)
                limiter.charge(connection, max(0, _BUFFER_BYTES - limiter.get_size(connection)))
            await send(message)

        scope[_RELEASE_KEY] = release
        try:
            async with request:
                connection.requests.add(request)
                limiter.renew(connection, host)
                await self._app(scope, receive, send_and_renew)
        except TimeoutError:
            if not request.expired():
                raise
        finally:
            connection.requests.discard(request)
            limiter.charge(connection, min(0, _BUFFER_BYTES - limiter.get_size(connection)))
            limiter.discard_if_closed(connection)
        if request.expired():
            await _wait_for_disconnect(receive)


async def _wait_for_disconnect(receive: Receive) -> None:
    """Make the server notice that the connection has ended, even if it has paused reading."""
    while not (await receive())["type"].endswith(".disconnect"):
        pass
