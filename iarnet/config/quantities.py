"""Types of settings that accept a number or text with a unit."""

from typing import Annotated

from pydantic import BeforeValidator

from iarnet.models.quantity import parse_duration, parse_milli_units, parse_size


def _coerce_millis(value: object) -> int:
    return value if isinstance(value, int) and not isinstance(value, bool) else parse_milli_units(value)


SizeBytes = Annotated[int, BeforeValidator(parse_size)]
"""A size in bytes, given as a number or as text for `parse_size`."""

Millis = Annotated[int, BeforeValidator(_coerce_millis)]
"""Thousandths of a core or device, given as an integer or as text for `parse_milli_units`."""

Seconds = Annotated[float, BeforeValidator(parse_duration)]
"""A duration in seconds, given as a number or as text for `parse_duration`."""
