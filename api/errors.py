"""Conversion of all errors to `application/problem+json` responses (RFC 9457)."""

import re
import secrets
import traceback
from difflib import get_close_matches
from typing import Any

import structlog
from fastapi import FastAPI, Request
from fastapi.exceptions import RequestValidationError
from fastapi.responses import JSONResponse
from pydantic import Field
from starlette.datastructures import Headers
from starlette.exceptions import HTTPException
from starlette.routing import Match
from starlette.types import Scope
from temporalio.client import WorkflowFailureError, WorkflowUpdateFailedError
from temporalio.exceptions import (
    ApplicationError,
    CancelledError,
    TerminatedError,
    TimeoutError,
)
from temporalio.service import RPCError, RPCStatusCode

from api.schemas.requests import OverrideKey, SecretName, VariableName
from iarnet import __version__
from iarnet.errors import (
    Cancelled,
    Forbidden,
    IarnetError,
    Incident,
    InvalidInput,
    NodeUnreachable,
    NotFound,
    PayloadTooLarge,
    PrerequisiteMissing,
    ProtocolMismatch,
    StoreUnavailable,
    TooManyRequests,
    Unauthorized,
    error_from_details,
)
from iarnet.models.base import ComponentName, Value
from iarnet.versions import create_older_node_error, parse_version, read_client_version

log = structlog.get_logger("api")

_CONNECT_ERROR_PREFIX = "Failed client connect"
_UNAVAILABLE_STATUSES = {
    RPCStatusCode.UNAVAILABLE,
    RPCStatusCode.DEADLINE_EXCEEDED,
    RPCStatusCode.CANCELLED,
    RPCStatusCode.RESOURCE_EXHAUSTED,
    RPCStatusCode.UNAUTHENTICATED,
    RPCStatusCode.PERMISSION_DENIED,
}
_BROKEN_STATUSES = {RPCStatusCode.INTERNAL, RPCStatusCode.DATA_LOSS, RPCStatusCode.UNKNOWN}

_UNKNOWN_INPUTS = {"extra_forbidden": "the field", "literal_error": "the given value of"}

_NO_NAMESPACE = re.compile(r"Namespace \S+ is not found")


def _pattern(form: Any) -> str:
    return str(form.__metadata__[0].pattern)


_PATTERN_DESCRIPTIONS = {
    _pattern(ComponentName): "a name of lowercase letters, digits and dashes, such as web",
    _pattern(OverrideKey): "COMPONENT.env.NAME or a field such as web.replicas",
    _pattern(VariableName): "a variable name of letters, digits and underscores, such as LOG_LEVEL",
    _pattern(SecretName): "a secret name, such as shop/api-key",
}
"""Descriptions that replace regular expressions in validation errors."""

INVALID_VALUE_HINT = "Correct the value, and send the request again."
"""The next step for a value that breaks a rule which the schema cannot express."""


class ProblemDetails(Value):
    """Error response. `code` is stable, `where` names the affected object, `log` is the log tail of a failure."""

    type: str = Field(examples=["urn:iarnet:error:NotFound"])
    title: str = Field(examples=["Not Found"])
    status: int = Field(examples=[404])
    detail: str = Field(examples=["Application 'shop' not found."])
    code: str = Field(examples=["NotFound"])
    hint: str = ""
    where: str = ""
    component: str = ""
    log: tuple[str, ...] = ()


class MethodNotAllowed(IarnetError):
    """The path exists but does not support the HTTP method."""

    status = 405


def error_responses(*kinds: type[IarnetError]) -> dict[int | str, dict[str, Any]]:
    """Return a route's OpenAPI error responses: `kinds` plus the errors that every route can return."""
    common: list[type[IarnetError]] = [
        InvalidInput,
        Unauthorized,
        Forbidden,
        PayloadTooLarge,
        TooManyRequests,
        Incident,
        StoreUnavailable,
    ]
    by_status: dict[int, list[type[IarnetError]]] = {422: []}
    for kind in dict.fromkeys((*common, *kinds)):
        by_status.setdefault(kind.status, []).append(kind)
    return {status: _openapi_response(group) for status, group in by_status.items()}


def share_error_responses(schema: dict[str, Any]) -> None:
    """Move the error responses of an OpenAPI document to `components.responses`, one per set of error codes."""
    shared: dict[str, Any] = {}
    for operation in (operation for methods in schema["paths"].values() for operation in methods.values()):
        for status, response in operation["responses"].items():
            if problem := response.get("content", {}).get("application/problem+json"):
                name = "Or".join(sorted(problem.get("examples", ["BadRequest"])))
                shared.setdefault(name, response)
                operation["responses"][status] = {"$ref": f"#/components/responses/{name}"}
    schema["components"]["responses"] = dict(sorted(shared.items()))


def to_problem_details(error: IarnetError) -> ProblemDetails:
    """Convert an error to a problem document."""
    return ProblemDetails(
        type=f"urn:iarnet:error:{error.code}",
        title=_title(error.code),
        status=error.status,
        detail=error.message,
        code=error.code,
        hint=error.hint,
        where=error.where,
        component=error.component,
        log=error.log,
    )


def problem_response(error: IarnetError, headers: dict[str, str] | None = None) -> JSONResponse:
    """Build the problem+json response for an error."""
    problem = to_problem_details(error)
    extra = {"WWW-Authenticate": "Bearer"} if problem.status == 401 else {}
    if isinstance(error, TooManyRequests):
        extra["Retry-After"] = str(error.retry_after_s)
    all_headers = {**(headers or {}), **extra}
    content = problem.model_dump(mode="json")
    return JSONResponse(content, problem.status, media_type="application/problem+json", headers=all_headers)


def explain_unsupported(scope: Scope, missing: str) -> ProtocolMismatch | None:
    """Return the error for a request with something that this node lacks, or None unless a newer CLI sent it."""
    client = read_client_version(Headers(scope=scope).get("user-agent", ""))
    if parse_version(client) <= parse_version(__version__):
        return None
    return create_older_node_error(_printable(missing), client=client, node=__version__)


def log_internal_error(error: BaseException) -> Incident:
    """Log an unexpected error and return an `Incident` that reveals only its ID.

    The traceback is logged without local variables, which may hold secrets.
    """
    incident_id = secrets.token_hex(4)
    log.error("incident", incident=incident_id, trace="".join(traceback.format_exception(error)))
    hint = f"Search the node's log for incident {incident_id}."
    return Incident("Internal error.", where=incident_id, hint=hint)


def to_iarnet_error(error: BaseException) -> IarnetError:
    """Convert a Temporal or workflow failure to an `IarnetError`. Unknown errors become incidents."""
    if isinstance(error, IarnetError):
        return error
    if isinstance(error, RPCError):
        return _from_rpc_error(error)
    if isinstance(error, RuntimeError) and str(error).startswith(_CONNECT_ERROR_PREFIX):
        return _temporal_unreachable(str(error))
    if isinstance(error, ApplicationError) and error.details and isinstance(error.details[0], dict):
        return error_from_details(error.details[0])
    if error.__cause__ is not None:
        return to_iarnet_error(error.__cause__)
    if isinstance(error, CancelledError | TerminatedError):
        return Cancelled("The run was cancelled.", hint="Start it again.")
    if isinstance(error, TimeoutError):
        return NodeUnreachable("The run timed out.", hint="Inspect it in the Temporal web UI, then retry.")
    if isinstance(error, ApplicationError):
        return error_from_details({"code": error.type, "message": error.message})
    return log_internal_error(error)


def install_error_handlers(app: FastAPI) -> None:
    """Register the exception handlers on `app`."""
    app.add_exception_handler(IarnetError, _handle_iarnet_error)
    app.add_exception_handler(RequestValidationError, _handle_validation_error)
    app.add_exception_handler(HTTPException, _handle_http_error)
    for kind in (RPCError, RuntimeError, ApplicationError, WorkflowFailureError, WorkflowUpdateFailedError):
        app.add_exception_handler(kind, _handle_temporal_error)


async def _handle_iarnet_error(request: Request, error: Exception) -> JSONResponse:
    assert isinstance(error, IarnetError)
    if isinstance(error, NotFound) and error.where == request.path_params.get("app"):
        error.hint = await _suggest_app(request, error.where) or error.hint
    return problem_response(error)


async def _suggest_app(request: Request, name: str) -> str:
    """Return a hint with the closest name that the caller may read, or "" if `name` is one or nothing is close."""
    apps = await request.app.state.context.store.apps.list(request.user.list_projects("app.read"))
    names = [app.name for app in apps]
    closest = [] if name in names else get_close_matches(name, names, n=1)
    return f"Did you mean {closest[0]!r}?" if closest else ""


async def _handle_temporal_error(request: Request, error: Exception) -> JSONResponse:
    return problem_response(to_iarnet_error(error))


async def _handle_validation_error(request: Request, error: Exception) -> JSONResponse:
    """Report the first invalid field without echoing its value, which may be a secret."""
    assert isinstance(error, RequestValidationError)
    by_field: dict[str, list[Any]] = {}
    for problem in error.errors():
        by_field.setdefault(_locate_field(problem, error.body), []).append(problem)
    where, problems = next(iter(by_field.items()))
    unknown = _UNKNOWN_INPUTS.get(problems[0]["type"])
    if unknown and (mismatch := explain_unsupported(request.scope, f"{unknown} `{where.partition('.')[2]}`")):
        return problem_response(mismatch)
    rest = len(by_field) - 1
    # A field has one problem for each member of its union type.
    what = ", or ".join(dict.fromkeys(map(_describe_problem, problems)))
    message = f"{where}: {what}" + (f" (and {rest} more)." if rest else ".")
    hint = INVALID_VALUE_HINT if problems[0]["type"] == "value_error" else "See /docs for the request schema."
    return problem_response(InvalidInput(message, where=where, hint=hint))


def _locate_field(problem: Any, body: Any) -> str:
    """Return the path of a field in the request, without the names that Pydantic adds for the members of unions."""
    source, *parts = problem["loc"]
    if source != "body" or problem["type"] == "json_invalid":
        return ".".join(map(_printable, (source, *parts[:1], *(p for p in parts[1:] if isinstance(p, int)))))
    path, value = [source], body
    for position, part in enumerate(parts, start=1):
        if (isinstance(value, dict) and part in value) or (isinstance(value, list) and part in range(len(value))):
            path.append(part)
            value = value[part]
        elif problem["type"] == "missing" and position == len(parts):
            path.append(part)
    return ".".join(map(_printable, path))


def _describe_problem(problem: Any) -> str:
    if form := _PATTERN_DESCRIPTIONS.get(problem.get("ctx", {}).get("pattern")):
        return f"must be {form}"
    return _printable(re.sub("^Input should ", "must ", problem["msg"].removeprefix("Value error, ")))


async def _handle_http_error(request: Request, error: Exception) -> JSONResponse:
    assert isinstance(error, HTTPException)
    path = _printable(request.url.path)
    is_unknown = error.status_code in (404, 405)
    if is_unknown and (mismatch := explain_unsupported(request.scope, f"the operation {request.method} {path}")):
        return problem_response(mismatch)
    if error.status_code == 404:
        return problem_response(NotFound(f"Path {path} not found.", hint="See /docs for the available paths."))
    if error.status_code == 405:
        not_allowed = MethodNotAllowed(
            f"Method {request.method} is not allowed on {path}.", hint="See /docs for the allowed methods."
        )
        return problem_response(not_allowed, {"Allow": ", ".join(_allowed_methods(request))})
    if error.status_code == 413:
        return problem_response(PayloadTooLarge(str(error.detail), hint="Send a smaller request body."))
    return problem_response(InvalidInput(str(error.detail)) if error.status_code < 500 else log_internal_error(error))


def _allowed_methods(request: Request) -> list[str]:
    """Return the methods of all routes that match the path. Starlette reports those of only one route."""

    def is_allowed(method: str) -> bool:
        scope = {**request.scope, "method": method}
        return any(route.matches(scope)[0] is Match.FULL for route in request.app.routes)

    return [method for method in ("DELETE", "GET", "HEAD", "PATCH", "POST", "PUT") if is_allowed(method)]


def _from_rpc_error(error: RPCError) -> IarnetError:
    # Temporal briefly reports its own namespace as missing during startup or when its disk is slow.
    if error.status in _UNAVAILABLE_STATUSES or _NO_NAMESPACE.match(error.message):
        return _temporal_unreachable(error.message)
    if error.status == RPCStatusCode.NOT_FOUND:
        return NotFound(f"Run not found in Temporal: {error.message}", hint="Finished runs are retained for 30 days.")
    if "search attribute" in error.message.lower():
        hint = "Register the IarnetApp, IarnetCause and IarnetNode search attributes (type Keyword) in the namespace."
        return PrerequisiteMissing(f"Temporal rejected the request: {error.message}", where="temporal", hint=hint)
    if error.status in _BROKEN_STATUSES or error.message.startswith("Namespace has invalid state"):
        hint = "Run `iarnet doctor` on the node's machine."
        return PrerequisiteMissing(f"Temporal cannot run workflows: {error.message}", where="temporal", hint=hint)
    return log_internal_error(error)


def _temporal_unreachable(message: str) -> PrerequisiteMissing:
    hint = "Run `iarnet doctor`, and retry when Temporal is available."
    return PrerequisiteMissing(f"Temporal is unreachable: {message}", where="temporal", hint=hint)


def _openapi_response(kinds: list[type[IarnetError]]) -> dict[str, Any]:
    codes = sorted({kind.__name__ for kind in kinds}) or ["BadRequest"]
    content: dict[str, Any] = {
        "application/problem+json": {"schema": {"$ref": "#/components/schemas/ProblemDetails"}}
    }
    if kinds:
        content["application/problem+json"]["examples"] = {kind.__name__: {"value": _example(kind)} for kind in kinds}
    return {"description": "Errors: " + ", ".join(codes), "content": content}


def _example(kind: type[IarnetError]) -> dict[str, Any]:
    return to_problem_details(
        kind("Description of the error.", where="affected object", hint="Suggested fix.")
    ).model_dump(mode="json")


def _title(code: str) -> str:
    return "".join(f" {c}" if c.isupper() else c for c in code).strip().capitalize()


def _printable(part: object) -> str:
    return "".join(c if c.isprintable() else "?" for c in str(part))[:200]
