"""Matching of `.dockerignore` patterns without backtracking. Pure.

As regular expressions, patterns with many stars take exponential time in Python. This module instead simulates an NFA
of all patterns at once, with one bit per state (R. Baeza-Yates and G. H. Gonnet, "A New Approach to Text Searching",
1992). Matching costs the length of the path times the total length of the patterns.
"""

import re
from collections.abc import Iterable, Iterator
from functools import lru_cache

# Character classes are limited in length; otherwise repeated searches for `]` would take quadratic time.
_PART = re.compile(r"\*\*/?|\[!?+\]?+[^\]]{0,250}+\]|.", re.DOTALL)
_RANGE = re.compile(r"(.)-(.)|(.)", re.DOTALL)

_STAR, _REST, _SKIP, _DIRECTORIES, _END = "star", "rest", "skip", "directories", "end"
"""States that are not a character: `*`; a trailing `**`; the entry to any other `**`, which may match nothing; the
inside of that `**`, up to a slash; and the accepting state.
"""


class DockerignoreMatcher:
    """Matches paths against normalized `.dockerignore` patterns, with the semantics of docker-py."""

    def __init__(self, patterns: Iterable[str]) -> None:
        each = [(not pattern.startswith("!"), _compile(pattern.removeprefix("!"))) for pattern in patterns]
        self._states = [state for _, states in each for state in states]
        self._skips = _bits(state == _SKIP for state in self._states)
        self._optional = _bits(state in (_STAR, _REST) for state in self._states)
        self._ends = _bits(state == _END for state in self._states)
        self._ignoring = _bits(ignoring for ignoring, states in each for _ in states)
        self._starts = self._epsilon_closure(_bits(at == 0 for _, states in each for at in range(len(states))))
        self._transitions = lru_cache(maxsize=256)(self._compute_transitions)

    def is_ignored(self, path: str) -> bool:
        """Return whether the last pattern that matches the path or a parent directory is not a `!` exception."""
        reached, hits = self._starts, 0
        for char in f"{path}/".lower():
            if char == "/":
                hits |= reached & self._ends
            advancing, looping = self._transitions(char)
            reached = self._epsilon_closure((reached & advancing) << 1 | reached & looping)
            if not reached:
                break
        last = 1 << hits.bit_length() >> 1
        return bool(last & self._ignoring)

    def _epsilon_closure(self, reached: int) -> int:
        """Add the states that are reachable without input: after a star, and both branches of `**`."""
        skips = reached & self._skips
        reached |= skips << 1 | skips << 2
        return reached | (reached & self._optional) << 1

    def _compute_transitions(self, char: str) -> tuple[int, int]:
        """Return the masks of the states that advance on the character and of those that loop on it."""
        loops = (_DIRECTORIES, _REST) if char == "/" else (_DIRECTORIES, _REST, _STAR)
        advancing = _bits(_accepts(state, char) for state in self._states)
        return advancing, _bits(state in loops for state in self._states)


def _compile(pattern: str) -> list[str]:
    path = "/".join(part for part in pattern.lower().split("/") if part not in ("", ".", ".."))
    return [*_to_states(_PART.findall(path)), _END] if path else []


def _to_states(parts: list[str]) -> Iterator[str]:
    for part, following in zip(parts, [*parts[1:], ""], strict=True):
        if not part.startswith("**"):
            yield _STAR if part == "*" else part
        elif not following:
            yield _REST
        # Consecutive `**` are equivalent to one.
        elif not following.startswith("**"):
            yield from (_SKIP, _DIRECTORIES)


def _accepts(state: str, char: str) -> bool:
    if state == "?":
        return char != "/"
    if state == _DIRECTORIES:
        return char == "/"
    if state[0] == "[" and state[-1] == "]":
        return _in_class(state[1:-1], char)
    return state == char


def _in_class(members: str, char: str) -> bool:
    ranges = _RANGE.findall(members.removeprefix("!"))
    return members.startswith("!") != any(first <= char <= last or char == one for first, last, one in ranges)


def _bits(flags: Iterable[bool]) -> int:
    """Pack the flags into an integer, with the first as the least significant bit."""
    return int("".join("01"[flag] for flag in flags)[::-1] or "0", 2)
