"""Extraction of the log line that explains why a process exited."""

import re
from collections.abc import Sequence

_MAX_REASON_CHARS = 300
_EXCEPTION = re.compile(
    r"""^(?:Caused\ by:\ |Exception\ in\ thread\ "[^"]*"\ |Unhandled\ exception\.\ )(.+)
      | ^((?:[\w$]+\.)*[\w$]*(?:Error|Exception)(?:\ \[\w+\])?:\ .+)    # Python, Node
      | ^((?:\w+\.)+[A-Z]\w*:\ .+)                                      # Python, other class names
      | ^\S+:\d+:in\ .+?:\ (.+\ \([A-Z][\w:]*\))$                       # Ruby
      | ^((?:PHP\ )?(?:Fatal|Parse)\ error:\ .+)
      | ^((?:panic|fatal\ error):\ .+)                                  # Go""",
    re.VERBOSE,
)
_FATAL = re.compile(r"\b(?:fatal|emerg)(?:\]:?|:)\s+(?:\d+#\d+: )?(\S.*)", re.IGNORECASE)
_ERROR = re.compile(r"\berror(?:\]:?|:)\s+(\S.*)", re.IGNORECASE)
_SYNTAX_ERROR = re.compile(r"(?:Syntax|Indentation|Tab)Error\b")
_SOURCE_LOCATION = re.compile(r"^\s+File \"(.+)\", line (\d+)$|^(/\S+):(\d+)$")


def find_exit_reason(lines: Sequence[str]) -> str:
    """Return the log line that best explains an exit, or "" if none stands out.

    Exceptions rank above fatal messages, and those above error messages. Within a rank the last match wins, because
    root causes are printed last.
    """
    for pattern in (_EXCEPTION, _FATAL, _ERROR):
        for index in reversed(range(len(lines))):
            if found := pattern.search(lines[index]):
                message = " ".join(str(found[found.lastindex or 0]).split())[:_MAX_REASON_CHARS]
                return message + _find_location(lines[:index]) if _SYNTAX_ERROR.match(message) else message
    return ""


def _find_location(above: Sequence[str]) -> str:
    """Return the file and line number printed above a syntax error as " (file:line)", or ""."""
    found = next(filter(None, map(_SOURCE_LOCATION.match, reversed(above[-5:]))), None)
    return f" ({':'.join(filter(None, found.groups()))})" if found else ""
