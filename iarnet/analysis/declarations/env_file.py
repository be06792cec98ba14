"""Strict parsing of the env files that users supply. Errors never quote a value, which may be a secret."""

import re
from collections.abc import Mapping
from io import StringIO

from dotenv.parser import parse_stream

from iarnet.analysis.declarations.interpolation import VariableInterpolator, get_binding_line, is_single_quoted
from iarnet.errors import InvalidInput
from iarnet.models.variables import VARIABLE_NAME_PATTERN

_LITERAL_HINT = "To keep a literal $, put the value in single quotes."


def parse_env_file(text: str, source: str, *, earlier: Mapping[str, str] | None = None) -> dict[str, str]:
    """Parse an env file as Docker Compose does, and return its variables merged over `earlier`.

    Later lines win, and can refer to earlier ones as `${NAME}`.

    Raises:
        InvalidInput: A line is invalid. The location is `source` and the line number.
    """
    found = dict(earlier or {})
    interpolator = VariableInterpolator(found)
    for binding in parse_stream(StringIO(text)):
        where = f"{source}:{get_binding_line(binding)}"
        if binding.key is None and not binding.error:
            continue
        if binding.key is None or binding.value is None or "\0" in binding.value:
            hint = "Close each quote, and start comments with #."
            raise InvalidInput("The line is not of the form NAME=VALUE.", where=where, hint=hint)
        if not re.fullmatch(VARIABLE_NAME_PATTERN, binding.key):
            hint = "Use letters, digits and underscores, and do not start with a digit."
            raise InvalidInput("The variable name is invalid.", where=where, hint=hint)
        value, missing = binding.value, dict[str, str | None]()
        if not is_single_quoted(binding):
            value = interpolator.interpolate(value, missing, where)
        found[binding.key] = value
        if missing:
            raise InvalidInput(
                f"The value of {binding.key} refers to a variable that no earlier line sets.",
                where=where,
                hint=_LITERAL_HINT,
            )
    return found
