"""Temporal's web UI for administrators, on an origin of its own; see decision 0251.

The browser keeps the key as an HTTP Basic password (RFC 7617), which it sends only to this origin. It would send a
cookie to every port of the host, and so to deployed applications.
"""

import base64
import html
import re
from functools import cache, cached_property
from urllib.parse import unquote, urlsplit

import httpx
from google.api import annotations_pb2
from starlette.requests import Request
from starlette.responses import HTMLResponse, JSONResponse, RedirectResponse, Response
from starlette.types import Receive, Scope, Send
from temporalio.api.workflowservice.v1 import service_pb2

from api.audit import RequestAudit
from api.context import ApiContext
from api.errors import to_iarnet_error
from api.middleware.auth import check_host, check_origin
from api.middleware.connection_limits import mark_authenticated
from api.temporal.calls import TemporalCall, admit_call, audit_call, authenticate_caller
from iarnet.errors import IarnetError, InvalidInput, PrerequisiteMissing

SIGN_IN_PATH = "/iarnet-sign-in"
"""A browser reuses a password for the directory of the path that asked for it, so this path has one segment."""

_KEY_HINT = "Get a new link: run `iarnet node temporal ui`, or select Open in Temporal in the web console."
_REQUEST_HEADERS = ("accept", "accept-encoding", "content-type", "cookie", "x-csrf-token")
_DROPPED_RESPONSE_HEADERS = ("connection", "content-length", "date", "transfer-encoding")
_SECURITY_HEADERS = {"Cross-Origin-Resource-Policy": "same-origin", "X-Frame-Options": "SAMEORIGIN"}
_RESET_FIELD = re.compile(rb'"reset(O|_o)peration"\s*:\s*\{')
_TIMEOUT = httpx.Timeout(90)
_PAGE = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="color-scheme" content="light dark">
<link rel="icon" href="data:,">
<title>Temporal</title>
<body style="font: 16px/1.5 system-ui, sans-serif; max-width: 32rem; margin: 20vh auto">
"""
# Unlike `fetch`, XMLHttpRequest answers a challenge with a given password, which the browser then keeps.
_SIGN_IN_SCRIPT = """<script>
function signIn() {
  const link = new URLSearchParams(location.hash.slice(1)), request = new XMLHttpRequest();
  history.replaceState(null, "", location.pathname);
  request.open("POST", location.pathname, true, "iarnet", link.get("key"));
  request.setRequestHeader("X-IARNet-Key", link.get("key"));
  request.responseType = "json";
  request.onloadend = () => {
    if (request.status === 204) location.replace(`${location.origin}/${link.get("path") ?? ""}`);
    else document.body.textContent = request.response?.message ?? "The node did not respond. Open the link again.";
  };
  request.send();
}
addEventListener("hashchange", signIn);
signIn();
</script>"""


class TemporalUiProxy:
    """ASGI application that forwards the requests of administrators to Temporal's UI server."""

    def __init__(self, context: ApiContext) -> None:
        self._context = context
        self._settings = context.temporal_settings
        self._allowed_hosts = (*context.allowed_hosts, urlsplit(self._settings.ui_url).hostname or "")

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle a request. The UI uses no WebSockets."""
        if scope["type"] != "http":
            return await send({"type": "websocket.close"})
        request = Request(scope, receive)
        try:
            async with audit_call(self._context, request.client.host if request.client else "") as audit:
                response = await self._respond(request, audit)
        except Exception as error:
            response = _create_error_response(request, to_iarnet_error(error), audit)
        response.headers.update(_SECURITY_HEADERS)
        return await response(scope, receive, send)

    async def aclose(self) -> None:
        """Close the connections to the UI server, which ends the long polls of open pages."""
        if "_transport" in vars(self):
            await self._transport.aclose()

    @cached_property
    def _transport(self) -> httpx.AsyncHTTPTransport:
        socket = self._context.temporal_ui_socket
        return httpx.AsyncHTTPTransport(uds=str(socket) if socket else None)

    async def _respond(self, request: Request, audit: RequestAudit) -> Response:
        if error := check_host(request, self._allowed_hosts) or check_origin(request):
            raise error
        if request.scope["path"] == SIGN_IN_PATH:
            return await self._sign_in(request, audit)
        key = _read_password(request)
        await authenticate_caller(self._context, audit, key, hint=_KEY_HINT)
        mark_authenticated(request.scope)
        if request.scope["path"] in ("/", "/login"):
            return RedirectResponse(f"/namespaces/{self._context.namespace}/workflows")
        headers = {name: request.headers[name] for name in _REQUEST_HEADERS if name in request.headers}
        if self._settings.address:
            # This UI server has no credentials. It passes the key to the gRPC proxy, which admits the call.
            headers["authorization"] = f"Bearer {key}"
        elif request.method not in ("GET", "HEAD"):
            await admit_call(self._context, audit, await _identify_call(request))
        response = await self._forward(request, headers)
        audit.error = str(response.status_code) if response.status_code >= 400 else ""
        return response

    async def _sign_in(self, request: Request, audit: RequestAudit) -> Response:
        """Challenge only the holder of a valid key, so that no browser shows a password prompt."""
        if request.method != "POST":
            return HTMLResponse(_PAGE + _SIGN_IN_SCRIPT)
        key = request.headers.get("x-iarnet-key", "")
        await authenticate_caller(self._context, audit, key, hint=_KEY_HINT)
        if _read_password(request) == key:
            return Response(status_code=204)
        # This also makes the browser drop an earlier key.
        return Response(status_code=401, headers={"WWW-Authenticate": 'Basic realm="Temporal"'})

    async def _forward(self, request: Request, headers: dict[str, str]) -> Response:
        target = b"?".join(filter(None, (request.scope["raw_path"], request.scope["query_string"])))
        url = self._settings.ui_upstream or "http://localhost"
        # `target` is sent as it is, so the UI server sees the path that was admitted.
        options = {"timeout": _TIMEOUT.as_dict(), "target": target}
        sent = httpx.Request(request.method, url, headers=headers, content=await request.body(), extensions=options)
        try:
            received = await self._transport.handle_async_request(sent)
            body = b"".join([chunk async for chunk in received.aiter_raw()])
        except httpx.TransportError as error:
            hint = "Reload the page. If that does not help, run `iarnet doctor`, and check temporal.ui_upstream."
            raise PrerequisiteMissing("Temporal's UI server did not respond.", where="temporal", hint=hint) from error
        response = Response(body, received.status_code)
        for name, value in received.headers.multi_items():
            if name not in _DROPPED_RESPONSE_HEADERS:
                response.headers.append(name, value)
        return response


def _read_password(request: Request) -> str:
    encoded = request.headers.get("authorization", "").removeprefix("Basic ")
    try:
        return base64.b64decode(encoded).decode().partition(":")[2]
    except ValueError:
        return ""


async def _identify_call(request: Request) -> TemporalCall:
    """Return the gRPC call that a request maps to."""
    for pattern, method in _list_http_rules():
        if match := pattern.fullmatch(f"{request.method} {request.scope['raw_path'].decode('latin-1')}"):
            namespace, target, *_ = (*map(unquote, match.groups()), "", "")
            is_batch_reset = method == "StartBatchOperation" and bool(_RESET_FIELD.search(await request.body()))
            return TemporalCall(method, namespace, target, is_batch_reset)
    hint = "Act on workflows or schedules instead."
    raise InvalidInput("The node does not forward this request to Temporal.", where="path", hint=hint)


@cache
def _list_http_rules() -> list[tuple[re.Pattern[str], str]]:
    """Return a pattern for `METHOD PATH` for each `google.api.http` annotation of Temporal's workflow service."""
    rules = []
    for method in service_pb2.DESCRIPTOR.services_by_name["WorkflowService"].methods:
        first = method.GetOptions().Extensions[annotations_pb2.http]
        for rule in (first, *first.additional_bindings):
            if verb := rule.WhichOneof("pattern"):
                path = re.sub(r"\{[^}]+\}", "([^/]+)", getattr(rule, verb))
                rules.append((re.compile(f"{verb.upper()} {path}"), method.name))
    return rules


def _create_error_response(request: Request, error: IarnetError, audit: RequestAudit) -> Response:
    message = f"{error.message} {error.hint}"
    # 401 requires a challenge. After 403 the UI leaves the page, so it would not show why a method is refused.
    status = 403 if error.status == 401 else 400 if "operation" in audit.details else error.status
    if "text/html" in request.headers.get("accept", ""):
        return HTMLResponse(_PAGE + html.escape(message), status)
    return JSONResponse({"code": error.code, "message": message}, status)
