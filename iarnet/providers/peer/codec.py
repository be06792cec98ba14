"""JSON encoding of the arguments, results and errors of provider methods. Both directions are untrusted."""

import re
import time
from functools import cache
from typing import Any

from pydantic import JsonValue, NonNegativeFloat, TypeAdapter, ValidationError
from pydantic_core import from_json, to_json

from iarnet.errors import (
    BadRequest,
    BuildFailed,
    Conflict,
    Forbidden,
    IarnetError,
    InstanceFailed,
    InsufficientCapacity,
    InvalidInput,
    NodeUnreachable,
    NotFound,
    PayloadTooLarge,
    ProviderError,
    ProviderRefused,
    ProviderUnavailable,
    StoreUnavailable,
    Unauthorized,
    error_from_details,
)
from iarnet.models.base import Value
from iarnet.network.compatibility import (
    VERSION_HINT,
    parse_request,
)
from iarnet.providers.peer.methods import Arguments

MAX_ARGUMENT_BYTES = 2 * 1024 * 1024
"""A spec is part of a plan, which is smaller than this."""

_MAX_TEXT_CHARS = 4096
_MAX_LOG_LINES = 50
# Sums of such numbers still fit into a database's 64 bits.
_MAX_NUMBER = 2**56
_CONTROL_CHARACTERS = re.compile(r"[\x00-\x08\x0b-\x1f\x7f-\x9f]")
_COMPONENT = re.compile(r"[a-z0-9-]{1,40}")
_PROVIDER_ERRORS = (
    BadRequest,
    BuildFailed,
    Conflict,
    Forbidden,
    InstanceFailed,
    InsufficientCapacity,
    NotFound,
    ProviderError,
)


class _Failure(Value):
    code: str
    message: str
    where: str = ""
    hint: str = ""
    component: str = ""
    log: tuple[str, ...] = ()
    observed: dict[str, str] = {}
    since_answer_s: NonNegativeFloat | None = None
    """Age of `ProviderUnavailable.answered_at`, which is a reading of the owner's clock."""


def decode_arguments(kind: type[Arguments], payload: bytes) -> Arguments:
    """Validate a borrower's payload. An empty one stands for `{}`.

    Raises:
        PayloadTooLarge: It exceeds `MAX_ARGUMENT_BYTES`.
        InvalidInput: It is malformed. The message never repeats a value, which may be a secret.
    """
    if len(payload) > MAX_ARGUMENT_BYTES:
        message = f"The payload has {len(payload):,} bytes, and at most {MAX_ARGUMENT_BYTES:,} are allowed."
        raise PayloadTooLarge(message, where="payload", hint="Make the component's files and variables smaller.")
    arguments = parse_request(kind, payload or b"{}", "The payload")
    try:
        _check_numbers(arguments)
    except ValueError as error:
        raise InvalidInput(
            f"The payload is invalid: {_describe_problem(error)}.", where="payload", hint=VERSION_HINT
        ) from None
    return arguments


def encode_result(result: object) -> bytes:
    """Return the reply that carries a result."""
    return to_json({"result": result})


def encode_error(error: IarnetError) -> bytes:
    """Return the reply that carries an error with all its details."""
    details = error.details()
    if isinstance(error, ProviderUnavailable) and error.answered_at:
        details["since_answer_s"] = time.monotonic() - error.answered_at
    return to_json({"error": details})


def decode_reply(kind: Any, reply: bytes, provider_id: str, *, verbatim: bool = False) -> Any:
    """Return the result in an owner's reply as the type `kind`, or raise the error in it.

    Text is shortened and loses its control characters, except in a `verbatim` result.

    Raises:
        ProviderRefused: The reply is malformed.
    """
    try:
        document = from_json(reply, allow_inf_nan=False)
        if not isinstance(document, dict) or not document.keys() & {"result", "error"}:
            raise ValueError("it has neither a result nor an error")
        if "error" not in document:
            return validate_result(kind, document["result"], verbatim=verbatim)
        failure = _Failure.model_validate(_clean_text(document["error"]), extra="ignore")
    except ValueError as error:
        raise invalid_reply_error(provider_id, _describe_problem(error)) from None
    details = failure.model_dump() | {"log": failure.log[-_MAX_LOG_LINES:]}
    reported = translate_error(error_from_details(details), provider_id)
    if isinstance(reported, ProviderUnavailable) and failure.since_answer_s is not None:
        reported.answered_at = time.monotonic() - failure.since_answer_s
    raise reported


def validate_result(kind: Any, document: JsonValue, *, verbatim: bool = False) -> Any:
    """Return an owner's result as the type `kind`, with bounded numbers and text. Raises `ValueError`."""
    result = _get_adapter(kind).validate_python(document if verbatim else _clean_text(document), extra="ignore")
    _check_numbers(result)
    return result


def translate_error(error: IarnetError, provider_id: str) -> IarnetError:
    """Return an error of the owner or of the connection as one that the provider contract allows."""
    if isinstance(error, NodeUnreachable | StoreUnavailable | Unauthorized):
        hint = error.hint or "See `iarnet network peers ls`."
        return ProviderUnavailable(error.message, where=provider_id, hint=hint)
    if not isinstance(error, _PROVIDER_ERRORS):
        kind = ProviderRefused if isinstance(error, InvalidInput) else ProviderError
        return kind(error.message, where=provider_id, hint=error.hint or "See the log of that node.")
    error.where = error.where if isinstance(error, InstanceFailed | BadRequest | BuildFailed) else provider_id
    error.component = error.component if _COMPONENT.fullmatch(error.component) else ""
    # A deployment applies these as overrides, so a peer could change any setting of the application with them.
    key = f"{error.component}.port"
    error.observed = {k: v for k, v in error.observed.items() if k == key and re.fullmatch(r"[0-9]{1,5}", v)}
    return error


def invalid_reply_error(provider_id: str, problem: str) -> ProviderRefused:
    """Return the error for a reply that the owner must not have sent."""
    return ProviderRefused(
        f"Provider {provider_id} sent an invalid reply: {problem}.", where=provider_id, hint=VERSION_HINT
    )


@cache
def _get_adapter(kind: Any) -> TypeAdapter[Any]:
    return TypeAdapter(kind)


def _check_numbers(value: object) -> None:
    """Check a value after its validation, which also makes numbers from strings."""
    if isinstance(value, Value | dict | list | tuple):
        for each in value.items() if isinstance(value, dict) else value:
            _check_numbers(each)
    elif isinstance(value, int | float) and not abs(value) <= _MAX_NUMBER:
        raise ValueError("a number is too large")


def _clean_text(value: Any) -> Any:
    if isinstance(value, str):
        return _CONTROL_CHARACTERS.sub("?", value[:_MAX_TEXT_CHARS])
    if isinstance(value, dict):
        return {_clean_text(key): _clean_text(each) for key, each in value.items()}
    return [_clean_text(each) for each in value] if isinstance(value, list) else value


def _describe_problem(error: ValueError) -> str:
    if not isinstance(error, ValidationError):
        return str(error)
    first = error.errors()[0]
    return str(_clean_text(f"{'.'.join(map(str, first['loc']))[:200] or 'the document'}: {first['msg']}"))
