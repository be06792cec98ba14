"""Compatibility with a CLI of another version, which names it in `User-Agent` (decision 0349).

An older CLI is served from `OLDEST_CLIENT` on. A newer one is served until it uses something that this node lacks.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field

from fastapi.openapi.utils import get_openapi
from fastapi.routing import APIRoute
from starlette.datastructures import Headers, MutableHeaders, QueryParams
from starlette.routing import BaseRoute, Match
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from api.errors import explain_unsupported, problem_response
from iarnet import __version__
from iarnet.errors import ProtocolMismatch
from iarnet.versions import OLDEST_CLIENT, VERSION_HEADER, parse_version, read_client_version


@dataclass(frozen=True)
class ClientVersionMiddleware:
    """ASGI middleware that tells the CLI the node's version, and refuses a request that the node cannot honor."""

    app: ASGIApp
    routes: Sequence[BaseRoute]
    _query_names: dict[str, set[str]] = field(default_factory=dict)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request on, or respond with the side to upgrade before it has any effect."""
        client = read_client_version(Headers(scope=scope).get("user-agent", "")) if scope["type"] == "http" else ""
        if not client:
            return await self.app(scope, receive, send)

        async def send_with_version(message: Message) -> None:
            if message["type"] == "http.response.start":
                MutableHeaders(scope=message)[VERSION_HEADER] = __version__
            await send(message)

        refusal = self._find_refusal(scope, client)
        return await (problem_response(refusal) if refusal else self.app)(scope, receive, send_with_version)

    def _find_refusal(self, scope: Scope, client: str) -> ProtocolMismatch | None:
        if parse_version(client) < parse_version(OLDEST_CLIENT):
            return ProtocolMismatch(
                f"The client has version {client}. The node has {__version__}, and needs at least {OLDEST_CLIENT}.",
                where="iarnet --version",
                hint=f"Upgrade the client to {__version__}.",
            )
        # FastAPI ignores an unknown query parameter, so an option of a newer client would have no effect.
        if parse_version(client) > parse_version(__version__) and (name := self._find_unknown_parameter(scope)):
            return explain_unsupported(scope, f"the parameter `{name}`")
        return None

    def _find_unknown_parameter(self, scope: Scope) -> str | None:
        if not (names := QueryParams(scope["query_string"])):
            return None
        route = next((each for each in self.routes if each.matches(scope)[0] is Match.FULL), None)
        if not isinstance(route, APIRoute) or not route.include_in_schema:
            return None
        if route.unique_id not in self._query_names:
            (operations,) = get_openapi(title="IARNet", version=__version__, routes=[route])["paths"].values()
            parameters = (each for operation in operations.values() for each in operation.get("parameters", ()))
            self._query_names[route.unique_id] = {each["name"] for each in parameters if each["in"] == "query"}
        return next((name for name in names if name not in self._query_names[route.unique_id]), None)
