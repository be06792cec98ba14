"""Bearer token authentication, with `Host` and `Origin` checks.

The checks stop a foreign web page from reaching the node through an authorized user's browser (DNS rebinding,
cross-site requests). The documentation cookie grants access to the documentation only: browsers send a host's cookies
to all of its ports, so deployed applications can read it.

A browser cannot set headers on a WebSocket, so it offers the subprotocols `iarnet.v1` and `iarnet.token.TOKEN`, with
the token in unpadded base64url. Only the first is selected, so the response does not repeat the token.
"""

import base64
import hmac
import ipaddress
from dataclasses import dataclass, field
from hashlib import sha256
from secrets import token_hex
from urllib.parse import urlsplit

from starlette.datastructures import MutableHeaders
from starlette.requests import HTTPConnection
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from api.access import Authenticator, compare_tokens
from api.entry_point import get_entry_point
from api.errors import problem_response
from api.middleware.audit import admit_request
from api.middleware.connection_limits import mark_authenticated
from api.middleware.login_page import login_page_response
from iarnet.errors import Forbidden, IarnetError, TooManyRequests, Unauthorized
from iarnet.models.access import ANONYMOUS, LOCAL_ADMINISTRATOR, Principal

_DOCS_READER = Principal(name="docs-reader", actions=frozenset({"docs.read"}))
DOCS_COOKIE = "iarnet_docs"
# Load balancers address a node by any name, and the response reveals only its status.
_HEALTH_PATH = "/api/health"
DEFAULT_PORTS = {"http": "80", "https": "443"}
FORWARDED_PRINCIPAL_KEY = "iarnet.forwarded_principal"
"""The key of the scope in which a request from an admin node has its principal. No client can set it."""
SUBPROTOCOL = "iarnet.v1"
_TOKEN_SUBPROTOCOL = "iarnet.token."


@dataclass(frozen=True)
class AuthMiddleware:
    """ASGI middleware that identifies the principal of each request and stores it as the scope's `user`.

    Foreign hosts and origins are rejected with 403, and invalid tokens with 401.
    """

    app: ASGIApp
    token: str = field(repr=False)
    authenticate: Authenticator
    public_paths: frozenset[str]
    allowed_hosts: tuple[str, ...] = ()
    # Whatever is derived from the node's token would let a user guess that token offline.
    _users_docs_key: str = field(default_factory=token_hex, init=False, repr=False)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Authenticate an HTTP or WebSocket request, then pass it on."""
        if scope["type"] not in ("http", "websocket"):
            return await self.app(scope, receive, send)
        request = HTTPConnection(scope)
        outcome = ANONYMOUS if scope["path"] == _HEALTH_PATH else await self._check_request(request)
        outcome = admit_request(request, outcome)
        if isinstance(outcome, Principal):
            scope["user"] = outcome
            # Deployed applications can read the documentation cookie.
            if outcome is not ANONYMOUS and outcome is not _DOCS_READER:
                mark_authenticated(scope)
            if SUBPROTOCOL in scope.get("subprotocols", ()):
                send = _with_subprotocol(send)
            return await self.app(scope, receive, self._with_docs_cookie(request, send))
        error = outcome
        if scope["type"] == "websocket" and not isinstance(error, TooManyRequests):
            return await send({"type": "websocket.close", "code": 1008, "reason": error.code})
        page = login_page_response(request) if isinstance(error, Unauthorized) else None
        return await (page or problem_response(error))(scope, receive, send)

    async def _check_request(self, request: HTTPConnection) -> Principal | IarnetError:
        if isinstance(forwarded := request.scope.get(FORWARDED_PRINCIPAL_KEY), Principal):
            return forwarded
        allowed_hosts = (get_entry_point(request.scope) or self).allowed_hosts
        if error := check_host(request, allowed_hosts) or check_origin(request):
            return error
        if request.scope["path"] in self.public_paths:
            return ANONYMOUS
        try:
            principal = await self._identify_principal(request)
        except IarnetError as error:
            return error
        if principal is None:
            hint = "Send `Authorization: Bearer TOKEN`. Sign in, or use the file `token` in the data directory."
            return Unauthorized("Missing or invalid token.", where="Authorization", hint=hint)
        return principal

    async def _identify_principal(self, request: HTTPConnection) -> Principal | None:
        principal = await authenticate_token(request, self.authenticate)
        if principal or request.scope.get("method") != "GET":
            return principal
        cookie = request.cookies.get(DOCS_COOKIE, "")
        has_cookie = compare_tokens(cookie, self._docs_key()) or compare_tokens(cookie, self._users_docs_key)
        return _DOCS_READER if has_cookie and _is_documentation(request.url.path) else None

    def _docs_key(self) -> str:
        return hmac.new(self.token.encode(), b"documentation", sha256).hexdigest()

    def _with_docs_cookie(self, request: HTTPConnection, send: Send) -> Send:
        if request.url.path != "/docs" or "token" not in request.query_params:
            return send

        async def with_cookie(message: Message) -> None:
            if message["type"] == "http.response.start" and message["status"] == 200:
                key = self._docs_key() if request.user is LOCAL_ADMINISTRATOR else self._users_docs_key
                cookie = f"{DOCS_COOKIE}={key}; Path=/; HttpOnly; SameSite=Strict"
                MutableHeaders(scope=message).append("set-cookie", cookie)
            await send(message)

        return with_cookie


async def authenticate_token(request: HTTPConnection, authenticate: Authenticator) -> Principal | None:
    """Return the holder of the token in a request's header, subprotocol or query. Raises as `authenticate`."""
    scheme, _, presented = request.headers.get("authorization", "").partition(" ")
    if scheme.lower() == "bearer" and (principal := await authenticate(presented.strip())):
        return principal
    if request.scope["type"] == "websocket":
        return await authenticate(read_subprotocol_token(request.scope))
    return await authenticate(request.query_params.get("token", "")) if request.scope["method"] == "GET" else None


def check_host(request: HTTPConnection, allowed_hosts: tuple[str, ...]) -> Forbidden | None:
    """Return an error unless the `Host` header names a loopback address or one of `allowed_hosts`."""
    name = _hostname(request.headers.get("host", ""))
    if name == "localhost" or name in {host.lower() for host in allowed_hosts if host} or _is_loopback(name):
        return None
    hint = "Use the address that `iarnet up` prints, or add the hostname to `allowed_hosts`."
    return Forbidden("The Host header is not allowed.", where="Host", hint=hint)


def check_origin(request: HTTPConnection) -> Forbidden | None:
    """Return an error if a page of another origin has sent the request."""
    origin = request.headers.get("origin")
    if origin is None or _is_same_origin(origin, request.headers.get("host", "")):
        return None
    hint = "Browsers may call the API only from the node's own origin."
    return Forbidden("Cross-origin requests are not allowed.", where="Origin", hint=hint)


def read_subprotocol_token(scope: Scope) -> str:
    """Return the token that a WebSocket offers as a subprotocol, or an empty string."""
    offered = (name for name in scope.get("subprotocols", ()) if name.startswith(_TOKEN_SUBPROTOCOL))
    encoded = next(offered, "").removeprefix(_TOKEN_SUBPROTOCOL)
    try:
        return base64.urlsafe_b64decode(f"{encoded}==").decode()
    except ValueError:
        return ""


def _with_subprotocol(send: Send) -> Send:
    """Select the subprotocol when a route accepts; a browser closes the connection if none is selected."""

    async def with_subprotocol(message: Message) -> None:
        await send({**message, "subprotocol": SUBPROTOCOL} if message["type"] == "websocket.accept" else message)

    return with_subprotocol


def _is_documentation(path: str) -> bool:
    return path in ("/docs", "/openapi.json") or path.startswith("/docs/")


def _is_same_origin(origin: str, host: str) -> bool:
    try:
        parts = urlsplit(origin)
        port = str(parts.port or DEFAULT_PORTS.get(parts.scheme, ""))
    except ValueError:
        return False
    if parts.scheme not in DEFAULT_PORTS or not parts.hostname:
        return False
    return (parts.hostname, port) == (_hostname(host), _port(host) or DEFAULT_PORTS[parts.scheme])


def _hostname(host: str) -> str:
    try:
        return (urlsplit(f"//{host}").hostname or "").rstrip(".")
    except ValueError:
        return ""


def _port(host: str) -> str:
    try:
        return str(urlsplit(f"//{host}").port or "")
    except ValueError:
        return "?"


def _is_loopback(name: str) -> bool:
    try:
        return ipaddress.ip_address(name).is_loopback
    except ValueError:
        return False
