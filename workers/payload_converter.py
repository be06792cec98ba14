"""Temporal payload conversion with Pydantic.

Invalid or oversized payloads fail immediately instead of retrying forever.
"""

import dataclasses
from collections.abc import Sequence
from functools import cache
from typing import Any

from pydantic import BaseModel, TypeAdapter, ValidationError
from temporalio.api.common.v1 import Payload
from temporalio.api.failure.v1 import Failure
from temporalio.contrib.pydantic import (
    PydanticJSONPlainPayloadConverter,
    PydanticPayloadConverter,
    pydantic_data_converter,
)
from temporalio.converter import CompositePayloadConverter, DefaultFailureConverter, PayloadConverter
from temporalio.exceptions import FailureError

from activities.errors import to_application_error
from iarnet.errors import InvalidInput, PayloadTooLarge
from iarnet.models.base import WorkflowRequest

# Temporal rejects payloads above 2 MiB, and retries a task that sends one indefinitely.
_MAX_PAYLOAD_BYTES = 2_000_000
_HINT = 'Pass a single JSON object, for example --input \'{"app":"shop"}\'.'

_adapter = cache(TypeAdapter)


class _JsonConverter(PydanticJSONPlainPayloadConverter):
    """JSON conversion that lets processes of different versions work together.

    Unknown fields are ignored, except in workflow requests. Requests are serialized without their defaults, so an
    older worker rejects only those that use a new feature.
    """

    def to_payload(self, value: Any) -> Payload | None:
        if isinstance(value, WorkflowRequest):
            value = value.model_dump(mode="json", exclude_defaults=True)
        return super().to_payload(value)

    def from_payload(self, payload: Payload, type_hint: type | None = None) -> Any:
        kind: Any = type_hint or Any
        is_request = isinstance(kind, type) and issubclass(kind, WorkflowRequest)
        return _adapter(kind).validate_json(payload.data, extra="forbid" if is_request else "ignore")


# Shared, because a converter is created for every run and task and would rebuild its type adapters each time.
_CONVERTERS = tuple({**PydanticPayloadConverter().converters, b"json/plain": _JsonConverter()}.values())


class StrictPayloadConverter(CompositePayloadConverter):
    """Payload converter that turns invalid and oversized payloads into non-retryable errors."""

    def __init__(self) -> None:
        super().__init__(*_CONVERTERS)

    def to_payloads(self, values: Sequence[Any]) -> list[Payload]:
        """Serialize values, failing with `PayloadTooLarge` above 2,000,000 bytes in total."""
        payloads = super().to_payloads(values)
        size = sum(len(payload.data) for payload in payloads)
        if size > _MAX_PAYLOAD_BYTES:
            raise to_application_error(_too_large_error(size, values))
        return payloads

    def from_payloads(self, payloads: Sequence[Payload], type_hints: list[type] | None = None) -> list[Any]:
        """Deserialize payloads, failing with `InvalidInput`."""
        try:
            values = super().from_payloads(payloads, type_hints)
        except ValidationError as error:
            raise to_application_error(_invalid_input_error(error)) from None
        except (KeyError, RuntimeError) as error:
            raise to_application_error(InvalidInput(f"Cannot decode the input: {error}.", hint=_HINT)) from None
        for value, hint in zip(values, type_hints or (), strict=False):
            _require_model(value, hint)
        return values


def _require_model(value: Any, hint: type) -> None:
    """Reject non-JSON encodings, which decode to bytes or None regardless of the type hint."""
    if isinstance(hint, type) and issubclass(hint, BaseModel) and not isinstance(value, hint):
        raise to_application_error(
            InvalidInput(f"The input must be a JSON object of type {hint.__name__}.", hint=_HINT)
        )


def _too_large_error(size: int, values: Sequence[Any]) -> PayloadTooLarge:
    type_names = " and ".join(type(value).__name__ for value in values)
    return PayloadTooLarge(
        f"{type_names} of {size:,} bytes exceeds the workflow payload limit of {_MAX_PAYLOAD_BYTES:,} bytes.",
        where=type_names,
        hint="Move large values into the repository or into files, and reference them instead.",
    )


def _invalid_input_error(error: ValidationError) -> InvalidInput:
    first = error.errors(include_url=False)[0]
    where = ".".join(str(part) for part in first["loc"]) or "input"
    return InvalidInput(
        f"The input is not a valid {error.title}: {where}: {first['msg']}.",
        where=where,
        hint=_HINT,
    )


class _FailureConverter(DefaultFailureConverter):
    """Failure converter that keeps a stack trace only for a bug in workflow code, where it helps the reader."""

    def to_failure(self, exception: BaseException, payload_converter: PayloadConverter, failure: Failure) -> None:
        super().to_failure(exception, payload_converter, failure)
        if isinstance(exception, FailureError):
            failure.stack_trace = ""


DATA_CONVERTER = dataclasses.replace(
    pydantic_data_converter, payload_converter_class=StrictPayloadConverter, failure_converter_class=_FailureConverter
)
