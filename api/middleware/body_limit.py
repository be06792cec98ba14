"""Middleware that limits the size of request bodies."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field

from starlette.datastructures import Headers
from starlette.exceptions import HTTPException
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from api.errors import problem_response
from iarnet.errors import IarnetError, PayloadTooLarge

MAX_BODY_BYTES = 1024 * 1024
MAX_PUBLIC_BODY_BYTES = 32 * 1024
"""For routes that need no token. Parsed JSON can take many times its size."""


@dataclass(frozen=True)
class BodyLimitMiddleware:
    """ASGI middleware that rejects bodies over `limit` bytes, by `Content-Length` or while they stream in.

    `path_limits` replaces the limit for single paths, and `route_limits` for those that match a pattern.
    """

    app: ASGIApp
    limit: int = MAX_BODY_BYTES
    path_limits: Mapping[str, int] = field(default_factory=dict)
    route_limits: Mapping[re.Pattern[str], int] = field(default_factory=dict)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request on, counting the bytes of its body."""
        if scope["type"] != "http":
            await self.app(scope, receive, send)
            return
        matching = (limit for pattern, limit in self.route_limits.items() if pattern.match(scope["path"]))
        limit = self.path_limits.get(scope["path"], next(matching, self.limit))
        if self._content_length(scope) > limit:
            await problem_response(self._too_large(limit))(scope, receive, send)
            return
        received = 0

        async def receive_counting() -> Message:
            nonlocal received
            message = await receive()
            received += len(message.get("body", b""))
            if received > limit:
                raise HTTPException(413, self._too_large(limit).message)
            return message

        await self.app(scope, receive_counting, send)

    def _content_length(self, scope: Scope) -> int:
        length = Headers(scope=scope).get("content-length", "0")
        return int(length) if length.isdecimal() and len(length) < 20 else 0

    def _too_large(self, limit: int) -> IarnetError:
        return PayloadTooLarge(f"The request body exceeds {limit} bytes.", hint="Send a smaller request body.")
