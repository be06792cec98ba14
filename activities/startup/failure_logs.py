"""Attachment of an instance's last log lines to its startup error."""

import re
from collections.abc import Sequence

from iarnet.errors import IarnetError, InstanceExited
from iarnet.models.instance import InstanceSpec, LogQuery
from iarnet.monitoring.exit_reason import find_exit_reason
from iarnet.providers.base import Provider

_MAX_LINE_CHARS = 2000
_ATTACHED_LINES, _READ_LINES = 30, 300
_MIN_DEDUPLICATED_CHARS = 40
"""Shorter lines are usually fragments of multi-line output and may legitimately repeat."""

_MISSING_WORDS = re.compile(r"(?i:\b(?:set|required|missing|provided?|defined|KeyError)\b)")
_ENV_VAR_NAME = re.compile(r"\b(?!ERR_)[A-Z][A-Z0-9]{0,30}(?:_[A-Z0-9]{1,30}){1,8}\b")


async def attach_failure_logs(error: IarnetError, provider: Provider, spec: InstanceSpec) -> None:
    """Add the component name and the instance's log tail to `error`, in place.

    If the instance exited, the log line that explains the exit is appended to the message.
    """
    error.component = error.component or spec.component
    if error.log:
        return
    lines = await read_log_tail(provider, spec.name)
    error.log = deduplicate_log_tail(lines, _ATTACHED_LINES)
    if isinstance(error, InstanceExited) and (exit_reason := find_exit_reason(lines)):
        error.message = f"{error.message.removesuffix('.')}: {exit_reason}"
        error.hint = " ".join(filter(None, (error.hint, _missing_variable_hint(exit_reason, spec))))


def _missing_variable_hint(exit_reason: str, spec: InstanceSpec) -> str:
    """Return a hint for setting the environment variable that the exit reason reports as missing, or ""."""
    match = _ENV_VAR_NAME.search(exit_reason) if _MISSING_WORDS.search(exit_reason) else None
    return (
        f"To set the missing variable: `iarnet retry {spec.app} --set {spec.component}.env.{match[0]}=…`."
        if match
        else ""
    )


async def read_log_tail(provider: Provider, name: str) -> list[str]:
    """Read the instance's log tail. Return no lines if the provider cannot supply them."""
    try:
        return [line.text[:_MAX_LINE_CHARS] async for line in provider.logs(name, LogQuery(tail=_READ_LINES))]
    except IarnetError:
        return []


def deduplicate_log_tail(lines: Sequence[str], limit: int) -> tuple[str, ...]:
    """Return the last `limit` lines, collapsing repeats that differ only in digits, such as health check logs."""
    seen: set[str] = set()
    unique: list[str] = []
    for line in reversed(lines):
        normalized = re.sub(r"\d+", "0", line)
        if normalized not in seen or len(line) < _MIN_DEDUPLICATED_CHARS:
            unique.append(line)
        seen.add(normalized)
    return tuple(reversed(unique[:limit]))
