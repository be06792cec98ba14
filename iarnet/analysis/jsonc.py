"""A lenient JSON parser that accepts comments, trailing commas and JSON5's unquoted keys."""

import json
import re
from typing import Any

MAX_JSONC_LENGTH = 300_000
_TOKEN = re.compile(
    r"(?P<string>\"(?:[^\"\\\n]|\\.){0,5000}\")|//[^\n]*|/\*.{0,20000}?\*/"
    r"|(?P<key>[A-Za-z_$][\w$]{0,100})(?=[ \t]{0,20}:)",
    re.DOTALL,
)
_TRAILING_COMMA = re.compile(r",(\s{0,500}[\]}])")


def parse_jsonc(text: str) -> dict[str, Any]:
    """Parse a JSON object that may contain comments, trailing commas and unquoted keys.

    Raises:
        ValueError: The text is too long, is invalid or is not an object.
        RecursionError: The object is nested too deeply.
    """
    if len(text) > MAX_JSONC_LENGTH:
        raise ValueError(f"longer than {MAX_JSONC_LENGTH} characters")
    value = json.loads(_TRAILING_COMMA.sub(r"\1", _TOKEN.sub(_to_strict_token, text)))
    if not isinstance(value, dict):
        raise ValueError("not a mapping")
    return value


def _to_strict_token(found: re.Match[str]) -> str:
    if found["string"] is not None:
        return found["string"]
    return f'"{found["key"]}"' if found["key"] else " " + "\n" * found[0].count("\n")
