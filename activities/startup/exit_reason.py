"""The line of a program's log that says why it ended."""

import re
from collections.abc import Sequence

_LONGEST = 300
_THROWN = re.compile(
    r"""^(?:Caused\ by:\ |Exception\ in\ thread\ "[^"]*"\ |Unhandled\ exception\.\ )(.+)
      | ^((?:[\w$]+\.)*[\w$]*(?:Error|Exception)(?:\ \[\w+\])?:\ .+)    # Python, Node
      | ^((?:\w+\.)+[A-Z]\w*:\ .+)                                      # Python, with any other name
      | ^\S+:\d+:in\ .+?:\ (.+\ \([A-Z][\w:]*\))$                       # Ruby
      | ^((?:PHP\ )?(?:Fatal|Parse)\ error:\ .+)
      | ^((?:panic|fatal\ error):\ .+)                                  # Go""",
    re.VERBOSE,
)
_FATAL = re.compile(r"\b(?:fatal|emerg)(?:\]:?|:)\s+(?:\d+#\d+: )?(\S.*)", re.IGNORECASE)
_ERROR = re.compile(r"\berror(?:\]:?|:)\s+(\S.*)", re.IGNORECASE)
_UNREAD = re.compile(r"(?:Syntax|Indentation|Tab)Error\b")
_PLACE = re.compile(r"^\s+File \"(.+)\", line (\d+)$|^(/\S+):(\d+)$")


def reason(lines: Sequence[str]) -> str:
    """Of the kind that tells most the last, as the cause of a cause comes after it; empty where none stands out."""
    for kind in (_THROWN, _FATAL, _ERROR):
        for at in reversed(range(len(lines))):
            if found := kind.search(lines[at]):
                says = " ".join(str(found[found.lastindex or 0]).split())[:_LONGEST]
                return says + _place(lines[:at]) if _UNREAD.match(says) else says
    return ""


def _place(above: Sequence[str]) -> str:
    """Of a file that can't be parsed: the line is shown there, and its number before."""
    found = next(filter(None, map(_PLACE.match, reversed(above[-5:]))), None)
    return f" ({':'.join(filter(None, found.groups()))})" if found else ""
