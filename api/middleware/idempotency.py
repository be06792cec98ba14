"""Middleware that runs a request with an `Idempotency-Key` header at most once, and replays its response."""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from hashlib import sha256

import structlog
from fastapi.routing import APIRoute
from starlette.datastructures import Headers
from starlette.exceptions import HTTPException
from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.routing import BaseRoute, Match
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from api.access import authorize
from api.audit import get_request_audit, note_check, record_intent
from api.context import ApiContext
from api.errors import problem_response
from api.idempotency import (
    KEY_HEADER,
    KEY_LIFETIME,
    REPLAY_HEADER,
    RESUMABLE_OPERATIONS,
    KeyRecord,
    StoredResponse,
    accepts_idempotency_key,
    read_idempotency_key,
)
from api.permissions import is_public, list_checks
from iarnet.access.identity.verifier import UserPrincipal
from iarnet.errors import (
    IarnetError,
    IdempotencyKeyReused,
    InvalidInput,
    PayloadTooLarge,
    RequestInProgress,
    RequestOutcomeUnknown,
)
from iarnet.models.access import Principal, Resource

# It only selects the error for a duplicate. A request that takes longer still stores its response.
_PRESUMED_INTERRUPTED_AFTER = timedelta(minutes=2)

log = structlog.get_logger("api")


@dataclass(frozen=True)
class IdempotencyMiddleware:
    """ASGI middleware for idempotency keys. It must run after authentication and the limit on bodies."""

    app: ASGIApp
    routes: Sequence[BaseRoute]

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request on, unless its key has been used."""
        has_key = scope["type"] == "http" and scope["method"] == "POST" and KEY_HEADER in Headers(scope=scope)
        route = self._match_route(scope) if has_key else None
        # GitLab sends the header with its webhooks.
        if route is None or is_public(route):
            return await self.app(scope, receive, send)
        try:
            response = await self._respond(Request(scope, receive), route)
        except ClientDisconnect:
            return None
        except HTTPException as error:
            response = problem_response(PayloadTooLarge(error.detail, hint="Send a smaller request body."))
        except IarnetError as error:
            response = problem_response(error)
        return await response(scope, receive, send)

    def _match_route(self, scope: Scope) -> APIRoute | None:
        for route in self.routes:
            match, child_scope = route.matches(scope)
            if match is Match.FULL and isinstance(route, APIRoute):
                scope.update(child_scope)  # the audit record of a replay names the route
                return route
        return None

    async def _respond(self, request: Request, route: APIRoute) -> Response:
        if not accepts_idempotency_key(route):
            message = "This operation does not accept an idempotency key."
            raise InvalidInput(message, where=KEY_HEADER, hint="Omit the header.")
        context: ApiContext = request.app.state.context
        id = await _derive_record_id(request)
        ours = KeyRecord(fingerprint=await _compute_fingerprint(request), started_at=context.clock())
        proposed = _encrypt_record(context, id, ours)
        stored = await context.store.idempotency_keys.claim(id, proposed, KEY_LIFETIME)
        first = KeyRecord.model_validate_json(context.secrets.decrypt(stored, _format_purpose(id)))
        claim = _Claim(context, id, first, stored, is_owner=stored == proposed)
        if first.fingerprint != ours.fingerprint:
            message = "The idempotency key was used for a different request."
            hint = "Use a new key, or repeat the first request exactly."
            raise IdempotencyKeyReused(message, where=KEY_HEADER, hint=hint)
        if first.response:
            return await _replay_response(request, first.response)
        if not claim.is_owner and route.operation_id not in RESUMABLE_OPERATIONS:
            raise _create_unfinished_error(first, ours.started_at)
        try:
            response = await self._call_route(request)
        except Exception:
            await claim.finish(request, None)
            raise
        await claim.finish(request, response)
        return response

    async def _call_route(self, request: Request) -> Response:
        """Return the route's whole response, so that it can be stored before the client sees it."""
        unread: list[Message] = [{"type": "http.request", "body": await request.body()}]
        sent: list[Message] = []

        async def receive() -> Message:
            return unread.pop() if unread else await request.receive()

        async def send(message: Message) -> None:
            sent.append(message)

        await self.app(request.scope, receive, send)
        body = b"".join(message.get("body", b"") for message in sent[1:])
        return Response(body, sent[0]["status"], Headers(raw=sent[0]["headers"]))


@dataclass(frozen=True)
class _Claim:
    """The record of a key as a request found it. `is_owner` is false for a request that resumes another."""

    context: ApiContext
    id: str
    record: KeyRecord
    ciphertext: bytes
    is_owner: bool

    async def finish(self, request: Request, response: Response | None) -> None:
        """Store a success, free the key after a refusal, or note a failure. `response` is None after an exception."""
        try:
            if response and response.status_code < 400:
                await self._update(response=_capture_response(request, response))
            elif self.is_owner and response and response.status_code < 500:
                await self.context.store.idempotency_keys.release(self.id, self.ciphertext)
            elif self.is_owner:
                await self._update(has_failed=True)
        except IarnetError as error:
            # The client still gets its response. The key stays unfinished, so a duplicate is refused.
            log.error("storing the outcome of an idempotency key failed", reason=error.message)

    async def _update(self, **fields: object) -> None:
        updated = _encrypt_record(self.context, self.id, self.record.model_copy(update=fields))
        await self.context.store.idempotency_keys.replace(self.id, self.ciphertext, updated)


async def _derive_record_id(request: Request) -> str:
    """Hash the key with its scope. An API token has a scope of its own, so it cannot read its owner's responses."""
    caller: Principal = request.user
    credential = caller.credential if isinstance(caller, UserPrincipal) else None
    token_id = credential.id if credential and credential.kind == "api-token" else ""
    project = request.query_params.get("project") or request.headers.get("x-iarnet-project")
    return _hash_values(caller.name, token_id, project, await read_idempotency_key(request))


async def _compute_fingerprint(request: Request) -> str:
    query = [(name, value) for name, value in request.query_params.multi_items() if name != "project"]
    body = await request.body()
    try:
        # A client that serializes a map again may order its keys differently.
        content = _hash_values(json.loads(body))
    except (ValueError, RecursionError):
        content = sha256(body).hexdigest()
    return _hash_values(request.scope["path"], sorted(query, key=lambda pair: pair[0]), content)


def _hash_values(*values: object) -> str:
    return sha256(json.dumps(values, sort_keys=True).encode()).hexdigest()


def _encrypt_record(context: ApiContext, id: str, record: KeyRecord) -> bytes:
    return context.secrets.encrypt(record.model_dump_json().encode(), _format_purpose(id))


def _format_purpose(id: str) -> str:
    return f"idempotency-keys/{id}"


def _capture_response(request: Request, response: Response) -> StoredResponse:
    caller: Principal = request.user
    checks = [(action, on) for action, on in list_checks(request.scope) if caller.is_allowed(action, on.project)]
    projects = {on.project: caller.projects.get(on.project, frozenset()) for _, on in checks if on.project}
    return StoredResponse(
        status=response.status_code,
        headers=dict(response.headers),
        body=bytes(response.body),
        checks=tuple(checks),
        permissions=projects | {"": caller.actions},
    )


async def _replay_response(request: Request, stored: StoredResponse) -> Response:
    """Authorize and audit a replay. Raises `Forbidden`.

    A route can check more than it records, depending on its body. So the caller must still have every permission that
    it had on the node and in the request's projects.
    """
    caller: Principal = request.user
    lost = [
        (action, Resource(kind="project" if project else "node", name=project, project=project or None))
        for project, actions in stored.permissions.items()
        for action in sorted(actions)
        if not caller.is_allowed(action, project)
    ]
    for action, resource in (*stored.checks, *lost):
        note_check(request, action, resource)
        authorize(caller, action, resource)
    get_request_audit(request).details["replayed"] = "true"
    await record_intent(request)
    return Response(stored.body, stored.status, stored.headers | {REPLAY_HEADER: "true"})


def _create_unfinished_error(first: KeyRecord, now: datetime) -> IarnetError:
    if not first.has_failed and now - first.started_at < _PRESUMED_INTERRUPTED_AFTER:
        message = "The first request with this idempotency key has not finished."
        return RequestInProgress(message, where=KEY_HEADER, hint="Repeat the request in a few seconds.")
    outcome = "failed with a server error" if first.has_failed else "was interrupted or is still running"
    return RequestOutcomeUnknown(
        f"The first request with this idempotency key {outcome}, and may have taken effect.",
        where=KEY_HEADER,
        hint="Check whether it did. If not, send the request with a new key.",
    )
