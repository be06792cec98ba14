"""Parsing and formatting of resource quantities such as "16Gi", "100MB" and "250m"."""

import re

_SIZE = re.compile(r"(\d+(?:\.\d+)?)\s*([kmgtp]?)(i?)b?", re.IGNORECASE | re.ASCII)
_NUMBER = re.compile(r"(\d+(?:\.\d+)?)(m?)", re.ASCII)
_DURATION = re.compile(r"(\d{1,15}(?:\.\d+)?)(ms|s|m|h|d)?", re.ASCII)
_BANDWIDTH = re.compile(r"(\d{1,15}(?:\.\d{1,9})?)\s*(?:([kKMGT]?)bit(?:/s)?)?", re.ASCII)
_UNITS_S = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0, "d": 86400.0, None: 1.0}
_MAX_INT64 = 2**63 - 1


def parse_size(value: object) -> int:
    """Parse a size into bytes.

    `Ki`, `Mi`, `Gi`, `Ti` and `Pi` are powers of 1024. `k`, `M`, `G`, `T` and `P` are powers of 1000. A trailing `B`
    is optional.

    Raises:
        ValueError: The value is malformed or too large.
    """
    match = _SIZE.fullmatch(str(value).strip())
    if isinstance(value, bool) or not match:
        raise ValueError("must be a size such as 16Gi, 512Mi or 100MB")
    base = 1024 if match[3] else 1000
    power = " kmgtp".index(match[2].lower()) if match[2] else 0
    if match[3] and not power:
        raise ValueError("must be a size such as 16Gi, 512Mi or 100MB")
    return _scale(float(match[1]) if "." in match[1] else int(match[1]), base**power)


def parse_milli_units(value: object) -> int:
    """Parse cores or devices into thousandths: "8" is 8000, "0.5" is 500 and "250m" is 250.

    Raises:
        ValueError: The value is malformed, too large, or so small that it would be rounded to zero.
    """
    match = _NUMBER.fullmatch(str(value).strip())
    if isinstance(value, bool) or not match:
        raise ValueError("must be a number such as 8, 0.5 or 250m")
    amount = float(match[1]) if "." in match[1] else int(match[1])
    millis = _scale(amount, 1 if match[2] else 1000)
    if amount and not millis:
        raise ValueError("is too small; the smallest amount is 0.001")
    return millis


def parse_duration(value: object) -> float:
    """Parse a number of seconds, or text with the unit `ms`, `s`, `m`, `h` or `d`, into seconds.

    Raises:
        ValueError: The value is malformed.
    """
    if isinstance(value, int | float) and not isinstance(value, bool):
        return value
    if not (match := _DURATION.fullmatch(value) if isinstance(value, str) else None):
        raise ValueError("must be a number of seconds, or a duration such as 500ms, 30s or 2m")
    return float(match[1]) * _UNITS_S[match[2]]


def parse_bandwidth(value: object) -> int:
    """Parse a rate such as `10Mbit` into bits per second. `k`, `M`, `G` and `T` are powers of 1000.

    Raises:
        ValueError: The value is malformed or too large.
    """
    match = _BANDWIDTH.fullmatch(str(value).strip())
    if isinstance(value, bool) or not match:
        raise ValueError("must be a rate in bits per second, such as 500kbit, 10Mbit or 1Gbit")
    power = " kmgt".index(match[2].lower()) if match[2] else 0
    return _scale(float(match[1]) if "." in match[1] else int(match[1]), 1000**power)


def format_bandwidth(bits_per_s: int) -> str:
    """Format bits per second exactly, in the largest unit that divides them: "10Mbit", "1500kbit"."""
    power = max(p for p in range(5) if bits_per_s % 1000**p == 0) if bits_per_s else 0
    return f"{bits_per_s // 1000**power}{' kMGT'[power].strip()}bit"


def format_size(size: int) -> str:
    """Format bytes in the shortest exact form ("16Gi", "100M"), or rounded to two decimals ("1.53Mi")."""
    if size % 1024 and size % 1000 == 0 and size:
        power = max(p for p in range(1, 6) if size % 1000**p == 0)
        return f"{size // 1000**power}{'kMGTP'[power - 1]}"
    for power, unit in ((5, "Pi"), (4, "Ti"), (3, "Gi"), (2, "Mi"), (1, "Ki")):
        if size >= 1024**power:
            return f"{size / 1024**power:.2f}".rstrip("0").rstrip(".") + unit
    return str(size)


def format_milli_units(millis: int) -> str:
    """Format thousandths as a decimal number: 500 is "0.5"."""
    return f"{millis / 1000:.3f}".rstrip("0").rstrip(".")


def format_uptime(seconds: float) -> str:
    """Format a duration in its two largest units, rounded down: "45s", "5m3s", "2h0m", "3d4h"."""
    whole = int(seconds)
    for unit, size, smaller_unit, smaller_size in (("d", 86_400, "h", 3600), ("h", 3600, "m", 60), ("m", 60, "s", 1)):
        if whole >= size:
            return f"{whole // size}{unit}{whole % size // smaller_size}{smaller_unit}"
    return f"{whole}s"


def _scale(amount: float, factor: int) -> int:
    # Check the 64-bit bound before multiplying, so that a 400-digit number raises ValueError, not OverflowError.
    if amount > _MAX_INT64 // factor:
        raise ValueError("is too large")
    return round(amount * factor)
