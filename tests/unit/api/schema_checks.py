"""Custom Schemathesis check. The Schemathesis CLI loads this module as a hook."""

from typing import Any

import schemathesis
from schemathesis import Case, CheckContext, GenerationMode, Response

from api.errors import INVALID_VALUE_HINT

PARTS = ("body", "query", "path", "header")


@schemathesis.check
def valid_request_passes_validation(ctx: CheckContext, response: Response, case: Case) -> None:
    """A schema-valid request may be rejected for its content, such as a taken name, but not for its shape."""
    if response.status_code != 400 or case.meta is None or case.meta.generation.mode != GenerationMode.POSITIVE:
        return
    problem = response.json()
    is_schema_error = problem["where"].split(".")[0] in PARTS and problem["hint"] != INVALID_VALUE_HINT
    assert not is_schema_error, f"the schema allows this request: {problem['detail']}"


@schemathesis.hook
def before_load_schema(context: schemathesis.HookContext, raw_schema: dict[str, Any]) -> None:
    """Generate no idempotency keys. They would collide, and a replay may describe a deleted object."""
    for operation in (each for methods in raw_schema["paths"].values() for each in methods.values()):
        operation["parameters"] = [
            each for each in operation.get("parameters", ()) if each["name"] != "Idempotency-Key"
        ]
