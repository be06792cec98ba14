"""What a program said last, for whoever reads why it failed."""

import re
from collections.abc import Sequence

from activities.startup.exit_reason import reason
from iarnet.errors import IarnetError, InstanceExited
from iarnet.models.instance import InstanceSpec, LogQuery
from iarnet.providers.base import Provider

_LONGEST = 2000
_LAST_LINES, _READ_LINES = 30, 300
_TELLING = 40
"""Characters. Shorter lines are parts of something, and may well come twice."""

_LACKING = re.compile(r"(?i:\b(?:set|required|missing|provided?|defined|KeyError)\b)")
_SETTING = re.compile(r"\b(?!ERR_)[A-Z][A-Z0-9]{0,30}(?:_[A-Z0-9]{1,30}){1,8}\b")


async def explain(error: IarnetError, provider: Provider, spec: InstanceSpec) -> None:
    """Add whose error it is and what the instance said last, of one that has ended first the line that says why."""
    error.component = error.component or spec.component
    if error.log:
        return
    lines = await _last_lines(provider, spec.name)
    error.log = once(lines, _LAST_LINES)
    if isinstance(error, InstanceExited) and (why := reason(lines)):
        error.message = f"{error.message.removesuffix('.')}: {why}"
        error.hint = " ".join(filter(None, (error.hint, _setting(why, spec))))


def _setting(why: str, spec: InstanceSpec) -> str:
    """How to give it the variable that it says it lacks."""
    named = _SETTING.search(why) if _LACKING.search(why) else None
    return f"To set what it lacks: `iarnet fork {spec.app} --set {spec.component}.env.{named[0]}=…`." if named else ""


async def _last_lines(provider: Provider, name: str) -> list[str]:
    """A provider that can't tell has nothing to add to the error."""
    try:
        return [line.text[:_LONGEST] async for line in provider.logs(name, LogQuery(tail=_READ_LINES))]
    except IarnetError:
        return []


def once(lines: Sequence[str], most: int) -> tuple[str, ...]:
    """The last of them. What is said again and again, to each health check for example, is there once."""
    known: set[str] = set()
    kept: list[str] = []
    for line in reversed(lines):
        plain = re.sub(r"\d+", "0", line)
        if plain not in known or len(line) < _TELLING:
            kept.append(line)
        known.add(plain)
    return tuple(reversed(kept[:most]))
