"""The application of the internal listener. TLS has admitted only the processes of this node."""

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, suppress

from starlette import status
from starlette.responses import JSONResponse, Response
from starlette.types import ASGIApp, Message, Receive, Scope, Send
from starlette.websockets import WebSocket

from api.internal.engine_relay import serve_engine
from api.internal.envelope import decode_envelope
from api.internal.failures import is_safe_request, send_unknown_outcome
from api.internal.transport import API_PATH, ENGINE_PATH, NOT_LEADER_HEADER, STATUS_PATH
from api.middleware.connection_limits import mark_authenticated
from iarnet.runtime.controllers import ControllerStatus

_GRACE_S = 2.0


class LeaderApi:
    """The full API during one term of the leader.

    Attributes:
        list_controllers: Returns the leader's controllers.
    """

    def __init__(self, app: ASGIApp, list_controllers: Callable[[], Sequence[ControllerStatus]]) -> None:
        self.list_controllers = list_controllers
        self._app = app
        self._requests: dict[asyncio.Timeout, asyncio.Future[None]] = {}

    async def serve(self, scope: Scope, receive: Receive, send: Send, *, refuse: ASGIApp) -> None:
        """Handle a request. If the term ends first, `refuse` responds to one that can be repeated."""
        timeout, is_answered = asyncio.timeout(None), False

        async def send_and_note(message: Message) -> None:
            nonlocal is_answered
            is_answered = True
            await send(message)

        try:
            async with timeout:
                self._requests[timeout] = asyncio.get_running_loop().create_future()
                await self._app(scope, receive, send_and_note)
        except TimeoutError:
            if not timeout.expired():
                raise
            if not is_answered:
                with suppress(OSError):  # the client has gone
                    await (refuse if is_safe_request(scope) else send_unknown_outcome)(scope, receive, send)
        finally:
            self._requests.pop(timeout).set_result(None)

    async def aclose(self) -> None:
        """Give the open requests two seconds to finish, and then end them."""
        for timeout in self._requests:
            timeout.reschedule(asyncio.get_running_loop().time() + _GRACE_S)
        if self._requests:
            await asyncio.wait(self._requests.values(), timeout=2 * _GRACE_S)


class InternalApi:
    """ASGI application that relays this process's engine, and serves forwarded requests while it leads.

    Args:
        get_engine_url: Returns the URL of the process's Docker engine, or "" if it has none.

    Attributes:
        leader: None while this process follows, or is still starting to lead.
    """

    def __init__(self, get_engine_url: Callable[[], str]) -> None:
        self.leader: LeaderApi | None = None
        self._get_engine_url = get_engine_url

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle a request of another process."""
        mark_authenticated(scope)
        if scope["path"] == ENGINE_PATH and (url := self._get_engine_url()):
            await serve_engine(WebSocket(scope, receive, send), url)
        elif scope["path"] == API_PATH and self.leader:
            await self.leader.serve(decode_envelope(scope), receive, send, refuse=_refuse)
        elif scope["path"] == STATUS_PATH and self.leader:
            failing = [each.name for each in self.leader.list_controllers() if each.is_failing]
            await JSONResponse(failing)(scope, receive, send)
        else:
            await _refuse(scope, receive, send)

    @asynccontextmanager
    async def lead(
        self, app: ASGIApp, list_controllers: Callable[[], Sequence[ControllerStatus]] = tuple
    ) -> AsyncIterator[None]:
        """Pass the node's requests to `app` for the duration of the block."""
        leader = self.leader = LeaderApi(app, list_controllers)
        try:
            yield
        finally:
            self.leader = None
            await leader.aclose()


async def _refuse(scope: Scope, receive: Receive, send: Send) -> None:
    await Response(b"", status.HTTP_421_MISDIRECTED_REQUEST, {NOT_LEADER_HEADER: "true"})(scope, receive, send)
