"""Base classes and field types shared by all models."""

from datetime import datetime
from typing import Annotated

from pydantic import AwareDatetime, BaseModel, BeforeValidator, ConfigDict, Field, Strict, StringConstraints

NAME_PATTERN = r"^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$"
_NAME = StringConstraints(pattern=NAME_PATTERN)
# The OpenAPI document shows these examples for every field of the type.
AppName = Annotated[str, _NAME, Field(examples=["shop"])]
ComponentName = Annotated[str, _NAME, Field(examples=["web"])]
PlainText = Annotated[str, StringConstraints(pattern=r"^[^\x00-\x1f\x7f]*$", max_length=255)]
Timestamp = Annotated[datetime, AwareDatetime, Field(examples=["2026-12-24T18:00:00Z"])]


def require_number(value: object) -> object:
    """Return the value unchanged, but reject booleans and strings, which Pydantic would coerce to numbers."""
    if isinstance(value, bool | str):
        raise ValueError("must be a number")
    return value


# Client input follows JSON Schema: 3 and 3.0 are integers, "3" and true are not, and 1 is not a boolean. Put
# `STRICT_NUMBER` after the bounds, or Pydantic omits them from the schema.
STRICT_NUMBER = BeforeValidator(require_number)
StrictBoolean = Annotated[bool, Strict()]


class Value(BaseModel):
    """Base class of immutable, serializable models. Unknown fields are rejected, not dropped."""

    model_config = ConfigDict(
        frozen=True,
        extra="forbid",
        populate_by_name=True,
        serialize_by_alias=True,
        validate_default=True,
        # Infinity and NaN would be stored as null, and the document could never be read again.
        allow_inf_nan=False,
        # A process uses a fraction of the models, and their validators would take more memory than all other code.
        defer_build=True,
    )


class WorkflowRequest(Value):
    """Base class of workflow inputs, which users may also write by hand.

    A request with unknown fields is rejected rather than partly executed. Default values are not serialized, so they
    must never change. In all other payloads, unknown fields are ignored so that older processes can read them (see
    `workers.payload_converter`).
    """
