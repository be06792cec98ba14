"""Sends one request of a follower's client to the leader, and relays the response.

Bodies and messages are streamed in both directions, and the slower side sets the pace.
"""

import asyncio
import re
import socket
from collections.abc import AsyncIterator, Coroutine
from contextlib import AsyncExitStack, suppress
from typing import Any, Self

import aiohttp
from starlette import status
from starlette.datastructures import Headers
from starlette.requests import ClientDisconnect
from starlette.types import Message, Receive, Scope, Send
from websockets.asyncio.client import ClientConnection
from websockets.exceptions import ConnectionClosed, InvalidStatus, WebSocketException
from websockets.http11 import Response

from api.entry_point import EntryPoint
from api.internal.envelope import encode_envelope
from api.internal.failures import is_safe_request
from api.internal.process_watch import Leader
from api.internal.transport import (
    API_PATH,
    CONNECT_TIMEOUT_S,
    NOT_LEADER_HEADER,
    SERVER_NAME,
    STATUS_PATH,
    InternalTls,
    enable_keepalive,
    open_websocket,
)

CONNECTION_ERRORS = (OSError, aiohttp.ClientError, WebSocketException)
"""The errors of a failed connection to another process. `OSError` includes `TimeoutError`."""

# Each server sets these for its own connection.
_CONNECTION_HEADERS = (b"connection", b"date", b"keep-alive", b"server", b"transfer-encoding")
_TOKEN = re.compile(r"[-!#$%&'*+.^_`|~0-9A-Za-z]+")
_UNSENDABLE_CODES = (status.WS_1005_NO_STATUS_RCVD, status.WS_1006_ABNORMAL_CLOSURE)
_MAX_HEADER_BYTES = 64 * 1024
# Less than the 5 s after which Uvicorn closes an idle connection.
_IDLE_CONNECTION_S = 4.0
_STATUS_TIMEOUT = aiohttp.ClientTimeout(total=1.5)


class ClientRequest:
    """A client's request, and how far the attempts to forward it have come.

    Attributes:
        is_sent: A leader may have acted on it.
        is_answered: The client has got the start of a response.
    """

    def __init__(self, scope: Scope, receive: Receive, send: Send) -> None:
        headers = Headers(scope=scope)
        self.scope = scope
        self.has_body = "transfer-encoding" in headers or headers.get("content-length", "0") != "0"
        self.is_sent = self.is_answered = False
        self._receive, self._send = receive, send
        self._is_body_touched = False
        self._is_body_finished = asyncio.Event()
        self._unread: list[Message] = []

    @property
    def can_repeat(self) -> bool:
        """Whether another leader, or this process, may still handle it."""
        return not (self.is_answered or self._is_body_touched) and (is_safe_request(self.scope) or not self.is_sent)

    async def receive(self) -> Message:
        """Return the next ASGI message, beginning with one that an attempt has taken in passing."""
        return self._unread.pop() if self._unread else await self._receive()

    async def send(self, message: Message) -> None:
        """Send an ASGI message to the client."""
        self.is_answered = True
        if not self._is_body_touched:
            self._is_body_finished.set()
        await self._send(message)

    async def read_body(self) -> AsyncIterator[bytes]:
        """Yield the body. Raises `ClientDisconnect`, so that a partial body never looks complete."""
        self._is_body_touched = True
        while (message := await self._receive())["type"] == "http.request":
            if body := message.get("body"):
                yield body
            if not message.get("more_body"):
                self._is_body_finished.set()
                return
        raise ClientDisconnect

    async def wait_for_disconnect(self) -> None:
        """Return once the client of an HTTP request has gone. During its body, `read_body` notices that."""
        if self.has_body:
            await self._is_body_finished.wait()
        while (message := await self._receive())["type"] != "http.disconnect":
            self._unread = [message]


class LeaderClient:
    """A client of the internal listener, within an `async with` block."""

    def __init__(self, tls: InternalTls) -> None:
        self._tls = tls
        self._stack = AsyncExitStack()

    async def __aenter__(self) -> Self:
        self._pooled = await self._open_session(keepalive_timeout=_IDLE_CONNECTION_S)
        # If a reused connection fails, it is unknown whether the request has arrived. With a new one, it is known.
        self._fresh = await self._open_session(force_close=True)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._stack.aclose()

    async def forward(self, address: str, request: ClientRequest, entry_point: EntryPoint) -> None:
        """Forward a request to the process at `host:port`, until its response ends or the client leaves.

        Raises:
            CONNECTION_ERRORS: The process is unreachable, does not lead, or was lost. `request` says when.
        """
        envelope = encode_envelope(request.scope, entry_point)
        if request.scope["type"] == "websocket":
            await self._forward_websocket(address, request, envelope)
        else:
            await _run_until_first_ends(self._forward_http(address, request, envelope), request.wait_for_disconnect())

    async def list_failing_controllers(self, leader: Leader | None) -> tuple[str, ...] | None:
        """Return the controllers that keep failing in a leader, or None if it cannot serve requests."""
        if leader is None:
            return None
        with suppress(*CONNECTION_ERRORS):
            url = f"https://{leader.address}{STATUS_PATH}"
            async with self._pooled.get(url, server_hostname=SERVER_NAME, timeout=_STATUS_TIMEOUT) as response:
                return tuple(await response.json()) if response.ok else None
        return None

    async def _open_session(self, **options: Any) -> aiohttp.ClientSession:
        connector = aiohttp.TCPConnector(limit=0, ssl=self._tls.client, socket_factory=_create_socket, **options)
        session = aiohttp.ClientSession(
            connector=connector,
            timeout=aiohttp.ClientTimeout(sock_connect=CONNECT_TIMEOUT_S),
            cookie_jar=aiohttp.DummyCookieJar(),
            auto_decompress=False,
            max_field_size=_MAX_HEADER_BYTES,
        )
        return await self._stack.enter_async_context(session)

    async def _forward_http(self, address: str, request: ClientRequest, envelope: list[tuple[str, str]]) -> None:
        is_repeatable = is_safe_request(request.scope) and not request.has_body
        request.is_sent = True
        try:
            response = await (self._pooled if is_repeatable else self._fresh).request(
                # aiohttp repeats a failed PUT or DELETE, but never a POST.
                "HEAD" if request.scope["method"] == "HEAD" else "POST",
                f"https://{address}{API_PATH}",
                # A server that closes before it has read the whole body would destroy its own refusal with a reset.
                headers=[*envelope, ("connection", "keep-alive")],
                data=request.read_body() if request.has_body else None,
                # The body stays unread until the leader asks for it.
                expect100=request.has_body,
                allow_redirects=False,
                server_hostname=SERVER_NAME,
            )
        except (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError):
            request.is_sent = False
            raise
        async with response:
            if NOT_LEADER_HEADER in response.headers:
                request.is_sent = False
                raise ConnectionRefusedError("The process does not lead.")
            headers = [(name.lower(), value) for name, value in response.raw_headers]
            headers = [each for each in headers if each[0] not in _CONNECTION_HEADERS]
            await request.send({"type": "http.response.start", "status": response.status, "headers": headers})
            has_more = True
            while has_more:
                body = await response.content.readany()
                has_more = not response.content.at_eof()
                await request.send({"type": "http.response.body", "body": body, "more_body": has_more})

    async def _forward_websocket(self, address: str, request: ClientRequest, envelope: list[tuple[str, str]]) -> None:
        offered = [each for each in request.scope["subprotocols"] if _TOKEN.fullmatch(each)]
        try:
            async with open_websocket(self._tls, address, API_PATH, envelope, offered) as leader:
                await request.receive()
                await request.send({"type": "websocket.accept", "subprotocol": leader.subprotocol})
                await _run_until_first_ends(_relay_to_client(leader, request), _relay_to_leader(request, leader))
        except InvalidStatus as error:
            if NOT_LEADER_HEADER in error.response.headers:
                raise
            await _relay_refusal(error.response, request)


async def _run_until_first_ends(*works: Coroutine[None, None, None]) -> None:
    tasks = [asyncio.create_task(work) for work in works]
    try:
        done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
    next(task for task in tasks if task in done).result()


async def _relay_to_client(leader: ClientConnection, request: ClientRequest) -> None:
    """Relay until the leader closes. A client that has gone may have left messages, so that ends nothing here."""
    try:
        while True:
            data = await leader.recv()
            with suppress(OSError, RuntimeError):
                await request.send({"type": "websocket.send", "text" if isinstance(data, str) else "bytes": data})
    except ConnectionClosed as closed:
        if closed.rcvd is None:
            raise
        code = status.WS_1000_NORMAL_CLOSURE if closed.rcvd.code in _UNSENDABLE_CODES else closed.rcvd.code
        with suppress(OSError, RuntimeError):
            await request.send({"type": "websocket.close", "code": code, "reason": closed.rcvd.reason})


async def _relay_to_leader(request: ClientRequest, leader: ClientConnection) -> None:
    """Relay until the client closes. A leader that has closed may have left messages, so that ends nothing here."""
    while (message := await request.receive())["type"] == "websocket.receive":
        with suppress(ConnectionClosed):
            await leader.send(message["bytes"] if message.get("text") is None else message["text"])
    code = status.WS_1001_GOING_AWAY if message["code"] in _UNSENDABLE_CODES else message["code"]
    await leader.close(code, message.get("reason") or "")


async def _relay_refusal(response: Response, request: ClientRequest) -> None:
    headers = [(name.lower().encode(), value.encode("latin-1")) for name, value in response.headers.raw_items()]
    headers = [each for each in headers if each[0] not in _CONNECTION_HEADERS]
    await request.send({"type": "websocket.http.response.start", "status": response.status_code, "headers": headers})
    await request.send({"type": "websocket.http.response.body", "body": bytes(response.body)})


def _create_socket(address: aiohttp.AddrInfoType) -> socket.socket:
    return enable_keepalive(socket.socket(*address[:3]))
