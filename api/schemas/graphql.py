"""The body of a GraphQL request."""

import json
from typing import Any, Self

from pydantic import BaseModel, Field, model_validator


class GraphQLRequest(BaseModel):
    """A document with its variables. Other members, such as `extensions`, are ignored."""

    query: str
    variables: dict[str, Any] | None = None
    operation_name: str | None = Field(default=None, alias="operationName")

    @model_validator(mode="after")
    def _require_standard_json(self) -> Self:
        try:
            json.dumps(dict(self), ensure_ascii=False, allow_nan=False).encode()
        except ValueError:
            raise ValueError("must contain only valid Unicode and finite numbers") from None
        return self
