"""Middleware for request IDs, access logging, tracing and unhandled errors."""

import secrets
import time
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass

import structlog
from starlette.datastructures import Headers, MutableHeaders
from starlette.requests import ClientDisconnect
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from api.errors import log_internal_error, problem_response
from iarnet.runtime import tracing

log = structlog.get_logger("api.access")


@dataclass(frozen=True)
class RequestLogMiddleware:
    """ASGI middleware that assigns a request ID, logs the request and turns unhandled errors into incidents.

    Only the path is logged, because the query may contain a token.
    """

    app: ASGIApp

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle a request, adding the request ID and security headers to the response."""
        if scope["type"] != "http":
            await self.app(scope, receive, send)
            return
        request_id, status, started = secrets.token_hex(8), 0, time.perf_counter()

        async def send_with_headers(message: Message) -> None:
            nonlocal status
            if message["type"] == "http.response.start":
                status = message["status"]
                headers = MutableHeaders(scope=message)
                headers["X-Request-Id"] = request_id
                headers["X-Content-Type-Options"] = "nosniff"
                headers["X-Frame-Options"] = "DENY"
                headers["Referrer-Policy"] = "no-referrer"
                # The console's token is stored for this origin, so no other response may run as a page in it.
                headers.setdefault("Content-Security-Policy", "sandbox; default-src 'none'")
            await send(message)

        with structlog.contextvars.bound_contextvars(request_id=request_id):
            try:
                with _request_span(scope):
                    await self.app(scope, receive, send_with_headers)
            except ClientDisconnect:
                pass  # anyone can cause this, so it is not an incident
            except Exception as error:
                internal = log_internal_error(error)
                if status:
                    raise
                await problem_response(internal)(scope, receive, send_with_headers)
            finally:
                duration_ms = round((time.perf_counter() - started) * 1000, 1)
                log.info("request", method=scope["method"], path=scope["path"], status=status, ms=duration_ms)


def _request_span(scope: Scope) -> AbstractContextManager[object]:
    """Trace mutating requests only; reads are frequent and have no effects."""
    if scope["method"] in ("GET", "HEAD", "OPTIONS"):
        return nullcontext()
    return tracing.start_request_span(scope["method"], scope["path"], Headers(scope=scope))
