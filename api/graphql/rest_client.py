"""Sends requests to the REST API within the process, through all of its middleware; see decision 0244."""

import json
from collections.abc import AsyncGenerator, AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

from starlette.datastructures import Headers
from starlette.requests import HTTPConnection
from starlette.routing import Match
from starlette.types import Scope

from api.entry_point import ENTRY_POINT_KEY, get_entry_point
from api.errors import ProblemDetails
from api.in_process import call_in_process, create_scope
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
        """Yield the body of a successful response."""
        async with call_in_process(self.connection.app, self._create_scope(request), request.body) as (start, chunks):
            if start["status"] >= 400:
                retry_after_s = int(Headers(scope=start).get("retry-after", 0))
                raise RestError(b"".join([chunk async for chunk in chunks]), retry_after_s)
            yield chunks

    def _create_scope(self, request: RestRequest) -> Scope:
        outer = self.connection
        headers = {name: outer.headers[name] for name in _FORWARDED_HEADERS if name in outer.headers}
        if "authorization" not in headers:
            headers["authorization"] = f"Bearer {read_subprotocol_token(outer.scope)}"
        headers |= {"content-type": "application/json", **dict(request.headers)}
        scope = create_scope(request.method, request.path, request.query, headers) | {
            "scheme": "https" if outer.url.is_secure else "http",
            "client": outer.scope.get("client"),
            "server": outer.scope.get("server"),
            ENTRY_POINT_KEY: get_entry_point(outer.scope),
        }
        route = next((each for each in outer.app.routes if each.matches(scope)[0] is Match.FULL), None)
        if getattr(route, "operation_id", None) != request.operation:
            raise InvalidInput("A name or ID is malformed.", where="path", hint="Check the field's arguments.")
        return scope


def _read_event_field(event: bytes, name: bytes) -> str:
    prefix = name + b": "
    return b"\n".join(line.removeprefix(prefix) for line in event.split(b"\n") if line.startswith(prefix)).decode()
