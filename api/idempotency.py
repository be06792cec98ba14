"""Idempotency keys: the operations that accept one, and the record of a key (decision 0247).

The semantics follow draft-ietf-httpapi-idempotency-key-header.
"""

import re
from collections.abc import Iterable
from datetime import timedelta
from typing import Annotated, Any

from fastapi import Depends
from fastapi.routing import APIRoute
from pydantic import ConfigDict
from starlette.requests import HTTPConnection
from starlette.routing import BaseRoute

from api.errors import error_responses
from api.permissions import is_public
from iarnet.errors import IdempotencyKeyReused, InvalidInput, RequestInProgress, RequestOutcomeUnknown
from iarnet.models.access import Action, Resource
from iarnet.models.base import Timestamp, Value

KEY_HEADER, REPLAY_HEADER = "Idempotency-Key", "Idempotent-Replayed"
KEY_LIFETIME = timedelta(hours=24)
RESUMABLE_OPERATIONS = frozenset({"compatCreateTask", "createClaim", "requestAllocation", "submitTasks"})
"""These derive the IDs of what they create from the key, so an unfinished request can safely run again."""

_KEY_PATTERN = "^[!-~]{1,200}$"
_CREATING_STATUSES = (201, 202)
_OTHER_CREATING_OPERATIONS = (
    "exposeService",
    "inviteToGroup",
    "registerService",
    "rotateSigningKey",
)
# An upload is too large to buffer, and its ID is a hash of its content.
_UPLOAD_OPERATION = "uploadTaskInput"
_PARAMETER = {
    "name": KEY_HEADER,
    "in": "header",
    "required": False,
    "description": "A unique value, such as a UUID. For 24 hours, repeating the request with it returns the first "
    "response and has no further effect.",
    "schema": {"type": "string", "pattern": _KEY_PATTERN},
}


class StoredResponse(Value):
    """A successful response, with what its caller was allowed to do.

    Attributes:
        checks: The permission checks that the route recorded, which name a replay in the audit log.
        permissions: The caller's actions in each project that the request concerned, and under "" on the node.
    """

    model_config = ConfigDict(ser_json_bytes="base64", val_json_bytes="base64")

    status: int
    headers: dict[str, str]
    body: bytes
    checks: tuple[tuple[Action, Resource], ...]
    permissions: dict[str, frozenset[Action]]


class KeyRecord(Value):
    """The first request with a key. It is stored encrypted, because requests and responses can contain secrets.

    Attributes:
        fingerprint: A hash of the path, the query and the body.
        has_failed: It has ended with a server error, possibly after it took effect.
        response: None until it has succeeded.
    """

    fingerprint: str
    started_at: Timestamp
    has_failed: bool = False
    response: StoredResponse | None = None


def accepts_idempotency_key(route: BaseRoute) -> bool:
    """Return whether a route creates something or starts a run for an authenticated caller."""
    if not isinstance(route, APIRoute) or route.methods != {"POST"} or is_public(route):
        return False
    is_creating = route.status_code in _CREATING_STATUSES or route.operation_id in _OTHER_CREATING_OPERATIONS
    return is_creating and route.operation_id != _UPLOAD_OPERATION


async def read_idempotency_key(connection: HTTPConnection) -> str | None:
    """Return the request's key, if it has one. Quotes are optional. Raises `InvalidInput`."""
    if not (values := connection.headers.getlist(KEY_HEADER)):
        return None
    if len(values) > 1 or not re.fullmatch(_KEY_PATTERN, values[0]):
        hint = "Send one key of 1 to 200 visible ASCII characters, such as a UUID."
        raise InvalidInput("The idempotency key is invalid.", where=KEY_HEADER, hint=hint)
    return re.sub(r'^"(.+)"$', r"\1", values[0])


IdempotencyKeyDep = Annotated[str | None, Depends(read_idempotency_key)]


def declare_idempotency_keys(schema: dict[str, Any], routes: Iterable[BaseRoute]) -> None:
    """Add the header and its errors to the operations of an OpenAPI document that accept it."""
    errors = error_responses(IdempotencyKeyReused, RequestInProgress, RequestOutcomeUnknown)
    for route in filter(accepts_idempotency_key, routes):
        assert isinstance(route, APIRoute)
        operation = schema["paths"][route.path_format]["post"]
        operation.setdefault("parameters", []).append(dict(_PARAMETER))
        for status in (RequestInProgress.status, IdempotencyKeyReused.status):
            operation["responses"].setdefault(str(status), errors[status])
