"""The patterns of https://git-scm.com/docs/gitignore, without POSIX character classes.

As in Git, a pattern matches an entry itself. `pathspec` also matches everything below it, so that `!dist/` would
send `dist/.env`.
"""

import glob
import re
from collections.abc import Iterable, Sequence
from fnmatch import fnmatchcase
from typing import NamedTuple


class IgnorePattern(NamedTuple):
    """One line, with a shell pattern or `**` for each level."""

    levels: tuple[str, ...]
    is_negated: bool
    needs_directory: bool

    def matches(self, names: Sequence[str], *, is_directory: bool) -> bool:
        """Return whether the pattern matches a path that is relative to its file."""
        if (self.needs_directory and not is_directory) or not fnmatchcase(names[-1], self.levels[-1]):
            return False
        reached = {0}
        for level in self.levels:
            if level == "**" and reached:
                reached = {*range(min(reached), len(names) + 1)}
            else:
                reached = {at + 1 for at in reached if at < len(names) and fnmatchcase(names[at], level)}
        return len(names) in reached


def parse_ignore_patterns(lines: Iterable[str]) -> list[IgnorePattern]:
    """Parse the lines of an ignore file."""
    stripped = (text + " " * text.endswith("\\") for text in (line.rstrip(" ") for line in lines))
    return [_parse_line(line) for line in stripped if line and not line.startswith("#")]


def _parse_line(line: str) -> IgnorePattern:
    text = line.removeprefix("!").removesuffix("/")
    text = re.sub(r"\\(.)|\[\^", lambda match: glob.escape(match[1]) if match[1] else "[!", text)
    levels = text.removeprefix("/").split("/") if "/" in text else ["**", text]
    return IgnorePattern((*levels, *["*"] * (levels[-1] == "**")), line.startswith("!"), line.endswith("/"))
