"""The public API of a process whose node can have several. It passes requests to the leader; see decision 0343."""

import asyncio
from contextlib import suppress
from dataclasses import dataclass

import structlog
from fastapi import FastAPI
from starlette import status
from starlette.requests import HTTPConnection
from starlette.types import Receive, Scope, Send

from api.access import create_authenticator
from api.context import ApiContext
from api.entry_point import ENTRY_POINT_KEY, EntryPoint
from api.internal.failures import is_safe_request, send_unavailable, send_unknown_outcome
from api.internal.leader_client import CONNECTION_ERRORS, ClientRequest, LeaderClient
from api.internal.listener import InternalApi
from api.internal.local_routes import is_local_request, is_served_without_leader
from api.internal.process_watch import Leader, ProcessWatch
from api.middleware.auth import authenticate_token
from api.middleware.connection_limits import mark_authenticated
from iarnet.errors import IarnetError

LEADER_WAIT_S = 20.0
"""How long a request waits for a leader. It covers the lease of a lost one, and the start of the next."""

_RETRY_INTERVAL_S = 0.25

log = structlog.get_logger()


@dataclass
class ForwardingApi:
    """ASGI application that outlives the terms of all leaders, including those of its own process.

    Attributes:
        local: An API that has only the store and Temporal. It answers what `api.internal.local_routes` lists.
        own: The application of this process's internal listener.
    """

    local: FastAPI
    own: InternalApi
    watch: ProcessWatch
    client: LeaderClient
    wait_s: float = LEADER_WAIT_S
    _unreachable: Leader | None = None

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle a request. One that may have had an effect is never sent again."""
        if is_local_request(scope):
            return await self.local(scope, receive, send)
        context: ApiContext = self.local.state.context
        if not self.own.leader:
            await _release_limits_if_authenticated(context, scope)
        request, loop = ClientRequest(scope, receive, send), asyncio.get_running_loop()
        deadline = loop.time() + self.wait_s
        while not await self._try_leader(context, request):
            if not request.can_repeat:
                return await _report_interruption(request)
            if await is_served_without_leader(self.local.routes, context.store, scope):
                return await self.local(scope, request.receive, send)
            if loop.time() >= deadline:
                return await send_unavailable(scope, request.receive, send)
            self.watch.controller.wakeup.set()
            await asyncio.sleep(_RETRY_INTERVAL_S)
        return None

    async def _try_leader(self, context: ApiContext, request: ClientRequest) -> bool:
        """Return whether the leader has handled the request."""
        entry_point = EntryPoint(
            allowed_hosts=context.allowed_hosts,
            public_url=context.public_url,
            has_temporal_ui=context.temporal_settings.has_ui,
        )
        if self.own.leader:
            request.scope[ENTRY_POINT_KEY] = entry_point
            await self.own.leader.serve(request.scope, request.receive, request.send, refuse=send_unavailable)
            return True
        if (leader := self.watch.leader) is None:
            return False
        try:
            async with self.watch.guard(lambda: self.watch.leader == leader):
                await self.client.forward(leader.address, request, entry_point)
        except CONNECTION_ERRORS as error:
            if not (request.is_sent or request.is_answered or self._unreachable == leader):
                self._unreachable = leader
                hint = "If it runs, allow its address in the firewall, or set its internal_listen_addr."
                log.warning("leader unavailable", address=leader.address, problem=str(error), hint=hint)
            return False
        return True


async def _release_limits_if_authenticated(context: ApiContext, scope: Scope) -> None:
    """Let a stream or an upload exceed the limits of anonymous connections. The leader decides about access."""
    authenticate = create_authenticator(context.token, context.identity.verifier.authenticate)
    with suppress(IarnetError):
        if await authenticate_token(HTTPConnection(scope), authenticate):
            mark_authenticated(scope)


async def _report_interruption(request: ClientRequest) -> None:
    """End a request. An HTTP response that has begun is left incomplete, so the server closes its connection."""
    if not request.is_answered:
        respond = send_unavailable if is_safe_request(request.scope) else send_unknown_outcome
        await respond(request.scope, request.receive, request.send)
    elif request.scope["type"] == "websocket":
        close = {"type": "websocket.close", "code": status.WS_1012_SERVICE_RESTART, "reason": "LeaderUnavailable"}
        with suppress(OSError, RuntimeError):  # the client has gone too
            await request.send(close)
