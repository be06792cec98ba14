"""Links from log lines to their traces in an external viewer."""

import re

from iarnet.config.telemetry import TRACE_ID_PLACEHOLDER

# W3C Trace Context, section 3.2. The lowest bit of the flags says whether the trace was recorded.
_TRACEPARENT = re.compile(r"\b00-([0-9a-f]{32})-[0-9a-f]{16}-([0-9a-f]{2})\b")
# The fields that OpenTelemetry's logging integrations write, as JSON or as `key=value`.
_SEPARATOR = r"""["']? ?[=:] ?["']?"""
_TRACE_ID = re.compile(rf"trace[_.-]?id{_SEPARATOR}([0-9a-f]{{32}})\b", re.IGNORECASE)
_UNSAMPLED = re.compile(rf"trace_?(?:sampled{_SEPARATOR}false|flags{_SEPARATOR}0[02])\b", re.IGNORECASE)


def find_trace_url(template: str, line: str) -> str | None:
    """Return the URL of the trace that a line names, or None if it names none that was recorded.

    `template` is the setting `telemetry.viewer_url`. Only hexadecimal digits of the line reach the URL.
    """
    if not template:
        return None
    if found := _TRACEPARENT.search(line):
        is_sampled = bool(int(found[2], 16) & 1)
    elif found := _TRACE_ID.search(line):
        is_sampled = not _UNSAMPLED.search(line)
    else:
        return None
    return template.replace(TRACE_ID_PLACEHOLDER, found[1].lower()) if is_sampled and int(found[1], 16) else None
