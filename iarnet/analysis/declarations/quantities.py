"""Parsing of memory sizes, CPU amounts, durations and command lines in declaration files.

`where` is the location to report in an `InvalidComponent` error.
"""

import re
import shlex

from iarnet.analysis.declarations.yaml_tree import YamlNode, get_yaml_node
from iarnet.errors import InvalidComponent
from iarnet.models.component import HealthCheck
from iarnet.models.container import MAX_CPU_LIMIT_MILLIS, MIN_CPU_LIMIT_MILLIS, require_valid_bandwidth
from iarnet.models.quantity import parse_bandwidth
from iarnet.models.release_phase import ReleasePhase

_BYTES = re.compile(r"([0-9]{1,15}(?:\.[0-9]{1,6})?)\s*([kmgt]?)(i?)(b?)", re.IGNORECASE)
_CPU = re.compile(r"([0-9]{1,6}(?:\.[0-9]{1,9})?)(m?)")
_DURATION = re.compile(r"([0-9]{1,9}(?:\.[0-9]{1,9})?)(us|ms|s|m|h)")
_EXPONENTS = {"": 0, "k": 1, "m": 2, "g": 3, "t": 4}
_SECONDS = {"us": 1e-6, "ms": 1e-3, "s": 1.0, "m": 60.0, "h": 3600.0}
_SHELL_SYNTAX = re.compile(r"[|&;<>()$`*?~#{}\n!]|^\s*[A-Za-z_][A-Za-z0-9_]*=|^\s*(cd|export|source|\.|exec)\s")


def parse_memory_bytes(text: str, where: str) -> int:
    """Parse `512m`, `512Mi`, `0.5GB` or a byte count. All units are powers of 1024, as in container engines."""
    found = _BYTES.fullmatch(text.strip())
    if not found:
        raise InvalidComponent(
            f"{text[:60]!r} is not a valid memory size.", where=where, hint="Use a value such as 512Mi or 1Gi."
        )
    return int(float(found[1]) * 1024 ** _EXPONENTS[found[2].lower()])


def is_memory_only_reserved(resources: YamlNode | None) -> bool:
    """Return whether the `resources` of Compose or Kubernetes reserve memory without limiting it."""
    is_reserved = any(get_yaml_node(resources, key, "memory") for key in ("reservations", "requests"))
    return is_reserved and not get_yaml_node(resources, "limits", "memory")


def parse_cpu_limit_millis(text: str, where: str) -> int:
    """Parse a CPU limit as `parse_cpu_millis` does. 0 selects the default."""
    millis = parse_cpu_millis(text, where)
    is_zero = not text.strip().strip("0.m")
    if not (is_zero or MIN_CPU_LIMIT_MILLIS <= millis <= MAX_CPU_LIMIT_MILLIS):
        raise InvalidComponent(
            f"A CPU limit must be between {MIN_CPU_LIMIT_MILLIS}m and {MAX_CPU_LIMIT_MILLIS // 1000} cores.",
            where=where,
            hint="Use a value such as 0.5 or 500m, or 0 for the default.",
        )
    return millis


def parse_cpu_millis(text: str, where: str) -> int:
    """Parse a CPU amount, given in cores (`0.5`) or millicores (`500m`), into millicores."""
    found = _CPU.fullmatch(text.strip())
    if not found:
        raise InvalidComponent(
            f"{text[:60]!r} is not a valid number of cores.", where=where, hint="Use a value such as 0.5 or 500m."
        )
    return int(float(found[1]) * (1 if found[2] else 1000))


def parse_bandwidth_bps(text: str, where: str) -> int:
    """Parse a bandwidth limit such as `10Mbit` into bits per second. `0` means no limit."""
    try:
        return require_valid_bandwidth(parse_bandwidth(text))
    except ValueError as error:
        raise InvalidComponent(
            f"The bandwidth {text[:60]!r} {error}.", where=where, hint="Use a value such as 10Mbit."
        ) from None


def parse_duration_s(text: str, where: str) -> float:
    """Parse a duration such as `1m30s` or `500ms` into seconds. A bare number is in seconds."""
    text = text.strip()
    if re.fullmatch(r"[0-9]{1,9}(\.[0-9]{1,9})?", text):
        return float(text)
    parts = _DURATION.findall(text)
    if not parts or "".join(number + unit for number, unit in parts) != text:
        raise InvalidComponent(
            f"{text[:60]!r} is not a valid duration.", where=where, hint="Use a value such as 30s or 1m30s."
        )
    return sum(float(number) * _SECONDS[unit] for number, unit in parts)


def split_command(text: str, where: str) -> tuple[str, ...]:
    """Split a command line into arguments by shell quoting rules, without running a shell."""
    try:
        return tuple(shlex.split(text))
    except ValueError as error:
        raise InvalidComponent(f"{text[:60]!r} has an unclosed quote.", where=where) from error


def command_to_argv(text: str, where: str) -> tuple[str, ...]:
    """Convert a shell command line to an argument vector, using `/bin/sh -c` only if it has shell syntax."""
    return ("/bin/sh", "-c", text) if _SHELL_SYNTAX.search(text) else split_command(text, where)


def set_release_command(release: ReleasePhase, key: str, text: str) -> ReleasePhase:
    """Apply `release_command` or `setup_command`. `none` turns it off, and `auto` selects the detected migrations.

    Raises:
        InvalidComponent: The command is malformed, or there are no migrations to select.
    """
    if text.strip() == "auto":
        if key == "setup_command" or not release.migration:
            hint = "Write the command as you would type it in a shell."
            raise InvalidComponent("No command was detected that `auto` could stand for.", where=key, hint=hint)
        return release.model_copy(update={"migrate": "always"})
    argv = () if text.strip() == "none" else command_to_argv(text, key)
    if key == "setup_command":
        return release.model_copy(update={"setup": argv})
    return release.model_copy(update={"command": argv, "migrate": "never" if release.migration else "internal"})


def parse_entrypoint(text: str, where: str) -> tuple[str, ...]:
    """Split an entrypoint into arguments, without a shell. `none` gives `()`, which clears the image's entrypoint."""
    return () if text.strip() == "none" else split_command(text, where)


def with_min_start_period(check: HealthCheck) -> HealthCheck:
    """Raise a health check's start period to at least the default.

    In Docker, the start period only delays counting failures and never stops a container, so authors write 5 s even
    where the first start takes a minute.
    """
    default_s = HealthCheck().start_period_s
    return check.model_copy(update={"start_period_s": max(default_s, check.start_period_s)})
