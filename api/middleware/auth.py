"""Bearer token authentication, with `Host` and `Origin` checks.

The checks stop a foreign web page from reaching the node through an authorized user's browser (DNS rebinding,
cross-site requests). The documentation cookie grants access to the documentation only: browsers send a host's cookies
to all of its ports, so deployed applications can read it.
"""

import hmac
import ipaddress
from dataclasses import dataclass, field
from hashlib import sha256
from urllib.parse import urlsplit

from starlette.datastructures import MutableHeaders
from starlette.requests import HTTPConnection
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from api.access import Authenticator, compare_tokens
from api.errors import problem_response
from api.middleware.login_page import login_page_response
from iarnet.errors import Forbidden, IarnetError, Unauthorized
from iarnet.models.access import ANONYMOUS, Principal

_DOCS_READER = Principal(name="docs-reader", actions=frozenset({"docs.read"}))
DOCS_COOKIE = "iarnet_docs"
DEFAULT_PORTS = {"http": "80", "https": "443"}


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

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Authenticate an HTTP or WebSocket request, then pass it on."""
        if scope["type"] not in ("http", "websocket"):
            return await self.app(scope, receive, send)
        request = HTTPConnection(scope)
        outcome = ANONYMOUS if scope["path"] in self.public_paths else self._check_request(request)
        if isinstance(outcome, Principal):
            scope["user"] = outcome
            return await self.app(scope, receive, self._with_docs_cookie(request, send))
        error = outcome
        if scope["type"] == "websocket":
            return await send({"type": "websocket.close", "code": 1008, "reason": error.code})
        page = login_page_response(request) if isinstance(error, Unauthorized) else None
        return await (page or problem_response(error))(scope, receive, send)

    def _check_request(self, request: HTTPConnection) -> Principal | IarnetError:
        host = request.headers.get("host", "")
        if not self._is_allowed_host(host):
            hint = "Use the address that `iarnet up` prints, or add the hostname to `allowed_hosts`."
            return Forbidden("The Host header is not allowed.", where="Host", hint=hint)
        origin = request.headers.get("origin")
        if origin is not None and not _is_same_origin(origin, host):
            hint = "Browsers may call the API only from the node's own origin."
            return Forbidden("Cross-origin requests are not allowed.", where="Origin", hint=hint)
        principal = self._identify_principal(request)
        if principal is None:
            hint = "Send `Authorization: Bearer TOKEN`. The token is in the file `token` in the data directory."
            return Unauthorized("Missing or invalid token.", where="Authorization", hint=hint)
        return principal

    def _is_allowed_host(self, host: str) -> bool:
        name = _hostname(host)
        allowed = {host.lower() for host in self.allowed_hosts if host}
        return name == "localhost" or name in allowed or _is_loopback(name)

    def _identify_principal(self, request: HTTPConnection) -> Principal | None:
        scheme, _, presented = request.headers.get("authorization", "").partition(" ")
        if scheme.lower() == "bearer" and (principal := self.authenticate(presented.strip())):
            return principal
        if request.scope.get("method") != "GET":
            return None
        if principal := self.authenticate(request.query_params.get("token", "")):
            return principal
        has_cookie = compare_tokens(request.cookies.get(DOCS_COOKIE, ""), self._docs_key())
        return _DOCS_READER if has_cookie and _is_documentation(request.url.path) else None

    def _docs_key(self) -> str:
        return hmac.new(self.token.encode(), b"documentation", sha256).hexdigest()

    def _with_docs_cookie(self, request: HTTPConnection, send: Send) -> Send:
        if request.url.path != "/docs" or "token" not in request.query_params:
            return send

        async def with_cookie(message: Message) -> None:
            if message["type"] == "http.response.start" and message["status"] == 200:
                cookie = f"{DOCS_COOKIE}={self._docs_key()}; Path=/; HttpOnly; SameSite=Strict"
                MutableHeaders(scope=message).append("set-cookie", cookie)
            await send(message)

        return with_cookie


def _is_documentation(path: str) -> bool:
    return path in ("/", "/docs", "/openapi.json") or path.startswith("/docs/")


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
