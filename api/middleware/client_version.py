"""Middleware that refuses a CLI of another minor version, before its request has any effect."""

import re
from dataclasses import dataclass

from starlette.datastructures import Headers
from starlette.types import ASGIApp, Receive, Scope, Send

from api.errors import problem_response
from iarnet import __version__
from iarnet.errors import Conflict

_USER_AGENT = re.compile(r"iarnet-cli/(\d{1,4})\.(\d{1,4})", re.ASCII)


@dataclass(frozen=True)
class ClientVersionMiddleware:
    """ASGI middleware that compares the version in the CLI's `User-Agent` with the node's."""

    app: ASGIApp

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request on, or respond with the side to upgrade."""
        match = scope["type"] == "http" and _USER_AGENT.match(Headers(scope=scope).get("user-agent", ""))
        own = [*map(int, __version__.split(".")[:2])]
        if not match or (client := [*map(int, match.groups())]) == own:
            return await self.app(scope, receive, send)
        client_version, node_version = (".".join(map(str, each)) for each in (client, own))
        error = Conflict(
            f"The client has version {client_version}, and the node has {node_version}.",
            where="iarnet --version",
            hint=f"Upgrade the client to {node_version}."
            if client < own
            else f"Upgrade the node to {client_version}.",
        )
        return await problem_response(error)(scope, receive, send)
