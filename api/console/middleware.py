"""Serves the web console's build under `/ui/`.

The files hold no data and need no token: a browser cannot send one when it navigates. The page then authenticates
each API request itself (docs/decisions/0132-serve-the-console-without-cookies.md).
"""

from pathlib import Path

from starlette.exceptions import HTTPException
from starlette.middleware.gzip import GZipMiddleware
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response
from starlette.staticfiles import StaticFiles
from starlette.types import ASGIApp, Receive, Scope, Send

from api.errors import MethodNotAllowed, problem_response
from api.middleware.auth import check_host
from iarnet.errors import NotFound

BUILD_DIRECTORY = Path(__file__).parent / "static"
_PREFIX = "/ui/"
_ASSETS = "assets/"
"""Vite names each file in this directory after its content."""

_CONTENT_SECURITY_POLICY = (
    "default-src 'none'",
    "script-src 'self'",
    # Monaco, Radix and xterm.js insert style elements.
    "style-src 'self' 'unsafe-inline'",
    "img-src 'self' data:",
    "font-src 'self' data:",
    "connect-src 'self'",
    "worker-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
)
_SECURITY_HEADERS = {
    "Content-Security-Policy": "; ".join(_CONTENT_SECURITY_POLICY),
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    # Otherwise a page on another port of this host may share the console's process.
    "Origin-Agent-Cluster": "?1",
}
_NOT_BUILT_PAGE = """<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="color-scheme" content="light dark">
<title>IARNet</title>
<style>body { font: 16px/1.5 system-ui, sans-serif; max-width: 32rem; margin: 20vh auto; padding: 0 1rem; }</style>
</head>
<body>
<main>
<h1>The web console is not built</h1>
<p>Run <code>make web</code> in the source directory, then reload this page. The build needs Node.js 20 or later.</p>
<p>The node is running: the command line and the <a href="/docs">API</a> work without the console.</p>
</main>
</body>
</html>
"""


def is_console_request(scope: Scope) -> bool:
    """Return whether a request is for the console's files."""
    return bool(scope["type"] == "http" and (scope["path"] in ("/", "/ui") or scope["path"].startswith(_PREFIX)))


class ConsoleMiddleware:
    """ASGI middleware that responds to `/` and to everything under `/ui/`, and passes other requests on."""

    def __init__(self, app: ASGIApp, *, allowed_hosts: tuple[str, ...], directory: Path = BUILD_DIRECTORY) -> None:
        self._app = app
        self._allowed_hosts = allowed_hosts
        self._files = StaticFiles(directory=directory, check_dir=False)
        self._serve_compressed = GZipMiddleware(self._serve, compresslevel=6)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle a request for the console."""
        await (self._serve_compressed if is_console_request(scope) else self._app)(scope, receive, send)

    async def _serve(self, scope: Scope, receive: Receive, send: Send) -> None:
        response = await self._create_response(Request(scope))
        response.headers.update(_SECURITY_HEADERS)
        response.headers.setdefault("Cache-Control", "no-cache")
        await response(scope, receive, send)

    async def _create_response(self, request: Request) -> Response:
        if error := check_host(request, self._allowed_hosts):
            return problem_response(error)
        if request.method not in ("GET", "HEAD"):
            hint = "The API is under /api/v1."
            refusal = MethodNotAllowed("The console's files are read-only.", where=request.method, hint=hint)
            return problem_response(refusal, {"Allow": "GET, HEAD"})
        if not request.scope["path"].startswith(_PREFIX):
            return RedirectResponse(_PREFIX)
        path = request.scope["path"].removeprefix(_PREFIX)
        if path.startswith(_ASSETS):
            return await self._get_asset(path, request)
        # Any other path is a route of the page.
        page = await self._find_file(path, request) or await self._find_file("index.html", request)
        return page or HTMLResponse(_NOT_BUILT_PAGE, 503)

    async def _get_asset(self, path: str, request: Request) -> Response:
        response = await self._find_file(path, request)
        if response is None:
            hint = "Reload the page; the node may have been upgraded."
            return problem_response(NotFound("The console has no such file.", where="path", hint=hint))
        response.headers["Cache-Control"] = "public, max-age=31536000, immutable"
        return response

    async def _find_file(self, path: str, request: Request) -> Response | None:
        """Return a file of the build. `StaticFiles` refuses paths and links that lead out of its directory."""
        try:
            return await self._files.get_response(path, request.scope)
        except HTTPException:
            return None
