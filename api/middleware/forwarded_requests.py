"""Forwards requests for another controller's application, and serves those of admin nodes (decision 0304)."""

import json
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, NamedTuple
from urllib.parse import urlencode

from fastapi.routing import APIRoute
from fastapi.sse import format_sse_event
from starlette.datastructures import Headers, QueryParams
from starlette.exceptions import HTTPException
from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response, StreamingResponse
from starlette.routing import BaseRoute, Match
from starlette.types import ASGIApp, Receive, Scope, Send

from api.audit import get_request_audit, note_check, record_intent
from api.context import ApiContext
from api.errors import problem_response, to_problem_details
from api.in_process import call_in_process, create_scope
from api.middleware.auth import FORWARDED_PRINCIPAL_KEY
from api.permissions import find_run_app, list_requirements
from api.runs.status import WorkflowRunMonitor
from api.views.network_apps import list_visible_records, load_network_app
from iarnet.errors import Conflict, Forbidden, IarnetError, InvalidInput, NotFound, PayloadTooLarge
from iarnet.federation.forwarded_requests import ApiForwarding, create_malformed_error, read_response
from iarnet.models.access import Action, Resource
from iarnet.models.control import ControlClaim, ControlRecord
from iarnet.models.forwarded_requests import (
    CHANGE_ACTIONS,
    READ_ACTIONS,
    ForwardedPrincipal,
    ForwardedRequest,
    ResponseStart,
)
from iarnet.models.workload import is_task_app
from iarnet.network.base import PeerStream
from iarnet.versions import VERSION_HEADER

_REQUEST_HEADERS = ("accept", "content-type", "idempotency-key", "last-event-id", "user-agent")
_RESPONSE_HEADERS = (
    "cache-control",
    "content-type",
    "idempotent-replayed",
    "retry-after",
    "x-accel-buffering",
    VERSION_HEADER,
)
# The response gets the console's origin, so another node must not be able to make it a page or a script.
_MEDIA_TYPES = ("application/json", "application/problem+json", "text/event-stream", "text/plain")
_SECRET_OPERATIONS = ("enablePush", "parseEnvFile")
_SECRET_FIELDS = ("secret_env", "component_secret_env")
_CHUNK_BYTES = 256 * 1024


class AppRoute(NamedTuple):
    """The route of a request that can be forwarded. `app` is empty for the list of applications."""

    route: APIRoute
    app: str
    actions: tuple[Action, ...]
    path_params: dict[str, Any]


@dataclass(frozen=True)
class ForwardingMiddleware:
    """ASGI middleware for both ends. It runs after authentication, and leaves idempotency keys to the controller."""

    app: ASGIApp
    routes: Sequence[BaseRoute]

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Pass a request on, unless it belongs to another node, or comes from one and concerns no application."""
        if scope["type"] != "http":
            return await self.app(scope, receive, send)
        request, context = Request(scope, receive), scope["app"].state.context
        try:
            if isinstance(request.user, ForwardedPrincipal):
                _admit(request.user, match_app_route(self.routes, scope))
            elif (records := list_visible_records(context.forwarding, request.user)) and (
                (target := match_app_route(self.routes, scope))
                and (record := await _select_record(request, target, records))
            ):
                return await _forward(request, context.forwarding, target, record, send)
        except ClientDisconnect:
            return None
        except HTTPException as error:
            too_large = PayloadTooLarge(error.detail, hint="Send a smaller request body.")
            return await problem_response(too_large)(scope, receive, send)
        except IarnetError as error:
            return await problem_response(error)(scope, receive, send)
        return await self.app(scope, receive, send)


def match_app_route(routes: Iterable[BaseRoute], scope: Scope) -> AppRoute | None:
    """Return the route of a request if it lists applications, or names one and needs only forwardable actions."""
    matches = ((route, *route.matches(scope)) for route in routes)
    route, child = next(((route, child) for route, match, child in matches if match is Match.FULL), (None, {}))
    if not isinstance(route, APIRoute) or not route.path.startswith("/api/v1/"):
        return None
    actions, params = tuple(each.action for each in list_requirements(route)), child["path_params"]
    has_filter = scope["method"] == "GET" and any(each.alias == "app" for each in route.dependant.query_params)
    app = (
        params.get("app")
        or params.get("deployment_id", "").partition(".")[0]
        or find_run_app(params.get("workflow_id", ""))
        or (QueryParams(scope["query_string"]).get("app", "") if has_filter else "")
    )
    is_about_apps = not is_task_app(app) if app else route.operation_id == "listApps"
    is_allowed = actions and (READ_ACTIONS | CHANGE_ACTIONS).issuperset(actions)
    return AppRoute(route, app, actions, params) if is_about_apps and is_allowed else None


async def serve_forwarded_request(
    api: ASGIApp, principal: ForwardedPrincipal, request: ForwardedRequest, stream: PeerStream
) -> None:
    """Pass an admin node's request through all of the API's middleware, and send the response back."""
    headers = {name: value for name, value in request.headers.items() if name in _REQUEST_HEADERS}
    scope = create_scope(request.method, request.path, request.query, headers | {"host": "localhost"})
    scope |= {"client": (principal.node, 0), FORWARDED_PRINCIPAL_KEY: principal}
    async with call_in_process(api, scope, request.body.encode()) as (start, chunks):
        head = ResponseStart(status=start["status"], headers=dict(Headers(scope=start)))
        await stream.send(head.model_dump_json().encode())
        async for chunk in chunks:
            for offset in range(0, len(chunk), _CHUNK_BYTES):
                await stream.send(chunk[offset : offset + _CHUNK_BYTES])


def _admit(principal: ForwardedPrincipal, target: AppRoute | None) -> None:
    if target is None:
        message = f"{principal.controller} accepts only requests about its applications from other nodes."
        hint = f"Run the command on {principal.controller}, or upgrade it if it is older than {principal.node}."
        raise Forbidden(message, where="path", hint=hint)
    if target.route.operation_id in _SECRET_OPERATIONS:
        raise _create_secret_error(target.app, principal.controller)


async def _select_record(
    request: Request, target: AppRoute, records: Iterable[ControlRecord]
) -> ControlRecord | None:
    """Return the record of the application that a request names, or None if this node handles the request."""
    context: ApiContext = request.app.state.context
    found = [record for record in records if record.claim.app == target.app]
    if not found or not all(map(request.user.is_allowed, target.actions)):
        return None
    with suppress(NotFound):
        # A run of this node may have deleted its application, or may not have created it yet.
        if run_id := target.path_params.get("run_id"):
            monitor = WorkflowRunMonitor(client=context.temporal, store=context.store)
            await monitor.check_exists(target.path_params["workflow_id"], run_id)
        else:
            await context.store.apps.get(target.app)
        return None
    if len(names := sorted({record.claim.controller_name for record in found})) > 1:
        raise Conflict(
            f"Several nodes control an application named {target.app}: {', '.join(names)}.",
            where=target.app,
            hint="Run the command on the node that you mean. For a lost one, see `iarnet apps adoptable`.",
        )
    return found[0]


async def _forward(
    request: Request, forwarding: ApiForwarding, target: AppRoute, record: ControlRecord, send: Send
) -> None:
    claim, scope = record.claim, request.scope
    scope.update(route=target.route, path_params=target.path_params)
    note_check(request, target.actions[0], Resource(kind="app", name=target.app))
    get_request_audit(request).details["controller"] = claim.controller_name
    if target.route.operation_id == "getApp":
        view = await load_network_app(forwarding, record, request.user.name)
        return await Response(view.model_dump_json(), media_type="application/json")(scope, request.receive, send)
    forwarded = await _convert_request(request, target, claim)
    await record_intent(request)
    async with forwarding.send(claim, forwarded) as (start, chunks):
        headers = _select_headers(start, claim.controller_name)
        if headers.get("content-type", "").startswith("text/event-stream"):
            return await StreamingResponse(_relay_events(chunks), start.status, headers)(scope, request.receive, send)
        body = await read_response(chunks, claim.controller_name)
    return await Response(body, start.status, headers)(scope, request.receive, send)


async def _convert_request(request: Request, target: AppRoute, claim: ControlClaim) -> ForwardedRequest:
    def refuse_secrets(fields: dict[str, object]) -> dict[str, object]:
        if any(map(fields.get, _SECRET_FIELDS)):
            raise _create_secret_error(claim.app, claim.controller_name)
        return fields

    if target.route.operation_id in _SECRET_OPERATIONS:
        raise _create_secret_error(claim.app, claim.controller_name)
    try:
        body = (await request.body()).decode()
        json.loads(body or "{}", object_hook=refuse_secrets)
        return ForwardedRequest(
            user=request.user.name,
            method=request.scope["method"],
            path=request.scope["path"],
            # A browser sends the caller's token in the query of a download.
            query=urlencode([(name, value) for name, value in request.query_params.multi_items() if name != "token"]),
            headers={name: request.headers[name] for name in _REQUEST_HEADERS if name in request.headers},
            body=body,
        )
    except (ValueError, RecursionError):
        raise InvalidInput("The request is malformed.", where="body", hint="Send JSON in UTF-8.") from None


def _select_headers(start: ResponseStart, controller: str) -> dict[str, str]:
    headers = {name: value for name, value in start.headers.items() if name in _RESPONSE_HEADERS}
    if (location := start.headers.get("location", "")).startswith("/api/v1/"):
        headers["location"] = location
    media_type = headers.get("content-type", "text/plain").partition(";")[0]
    is_plain = all(value.isascii() and value.isprintable() for value in headers.values())
    # A client would take 401 for the end of its session with this node.
    if start.status in (*range(300, 400), 401) or media_type not in _MEDIA_TYPES or not is_plain:
        raise create_malformed_error(controller)
    return headers | {"content-type": media_type, "x-content-type-options": "nosniff"}


async def _relay_events(chunks: PeerStream) -> AsyncIterator[bytes]:
    try:
        async for chunk in chunks:
            yield chunk
    except IarnetError as error:
        yield format_sse_event(event="error", data_str=to_problem_details(error).model_dump_json())


def _create_secret_error(app: str, controller: str) -> Forbidden:
    message = f"{controller} controls {app}, and requests with secret values are not forwarded."
    return Forbidden(message, where=app, hint=f"Run the command on {controller}.")
