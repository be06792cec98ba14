"""Middleware that records the result of every change and denial before the client learns it."""

import json
from dataclasses import dataclass
from typing import Any

from starlette.requests import HTTPConnection
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from api.audit import SCOPE_KEY, RequestAudit, describe_operation, get_request_audit
from api.context import ApiContext
from iarnet.errors import IarnetError, TooManyRequests, Unauthorized
from iarnet.models.access import PROJECT_ACTIONS, Principal

_DENIAL_STATUSES = (401, 403, 429)
_HEALTH_PATH = "/api/health"
# A request that creates something has no name in its path, so these fields of the response identify it.
_NAME_FIELDS = ("name", "id", "app", "host")
_IDENTIFIER_FIELDS = (*_NAME_FIELDS, "workflow_id", "run_id", "subject", "role")
_MAX_PARSED_BYTES = 1024 * 1024


@dataclass(frozen=True)
class AuditMiddleware:
    """ASGI middleware that creates each request's `RequestAudit` and finishes it. It must see every request."""

    app: ASGIApp

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request on. The start of a response that needs a record waits until the record is stored."""
        if scope["type"] not in ("http", "websocket"):
            return await self.app(scope, receive, send)
        context: ApiContext = scope["app"].state.context
        audit = scope[SCOPE_KEY] = RequestAudit(context.audit, source=(scope.get("client") or ("",))[0])
        start: Message | None = None

        async def send_after_record(message: Message) -> None:
            nonlocal start
            if audit.is_done:
                return await send(message)
            if message["type"].endswith("response.start"):
                _note_denial(audit, HTTPConnection(scope), message["status"])
                if audit.is_change or audit.is_denied or message["status"] in _DENIAL_STATUSES:
                    start = message
                    return None
                audit.is_done = True
                return await send(message)
            describe_operation(audit, HTTPConnection(scope))
            if start:
                _describe_response(audit, start["status"], message.get("body", b""))
            await audit.finish()
            if start:
                await send(start)
            return await send(message)

        try:
            await self.app(scope, receive, send_after_record)
        finally:
            await audit.finish("denied" if audit.is_denied else "unknown")


def admit_request(request: HTTPConnection, outcome: Principal | IarnetError) -> Principal | IarnetError:
    """Note the result of authentication in the request's record, and return it unless a rate limit is exceeded."""
    audit, limiter = get_request_audit(request), request.app.state.context.rate_limiter
    try:
        if isinstance(outcome, Unauthorized):
            limiter.admit_failed_authentication(audit.source)
        elif isinstance(outcome, Principal) and request.scope["path"] != _HEALTH_PATH:
            audit.actor = outcome.name
            limiter.admit_request(outcome, audit.source)
    except TooManyRequests as error:
        outcome = error
    if isinstance(outcome, IarnetError):
        audit.error = outcome.code
    return outcome


def _note_denial(audit: RequestAudit, request: HTTPConnection, status: int) -> None:
    """Name the permission that was missing. A 404 is a denial if it conceals something in a foreign project."""
    if not (audit.missing and (status == 403 or (status == 404 and audit.missing[1].project))):
        return
    audit.is_denied = True
    audit.describe(*audit.missing)
    if not audit.project and audit.missing[0] in PROJECT_ACTIONS:
        # The caller has the action in no project, so the request was denied before it had selected one.
        selected = request.query_params.get("project") or request.headers.get("x-iarnet-project")
        candidates = [name for name in request.user.projects if selected in (None, name)]
        audit.project = candidates[0] if len(candidates) == 1 else ""


def _describe_response(audit: RequestAudit, status: int, body: bytes) -> None:
    document = _parse_object(body)
    audit.details["status"] = str(status)
    if status >= 400:
        audit.error = audit.error or str(document.get("code") or status)
        return
    found = {key: value for key in _IDENTIFIER_FIELDS if isinstance(value := document.get(key), str)}
    if isinstance(tasks := document.get("tasks"), list):
        found["id"] = " ".join(str(task.get("id", "")) for task in tasks if isinstance(task, dict))
    audit.target = audit.target or next((found[key] for key in _NAME_FIELDS if key in found), "")
    audit.details = {key: value for key, value in found.items() if value != audit.target} | audit.details


def _parse_object(body: bytes) -> dict[str, Any]:
    """Return the JSON object in a response, or an empty one."""
    try:
        document: dict[str, Any] = json.loads(body) if body[:1] == b"{" and len(body) <= _MAX_PARSED_BYTES else {}
    except ValueError:
        return {}
    return document
