"""Masking of secret values in text, in time that is linear in the text alone (decision 0267)."""

import asyncio
import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING
from urllib.parse import quote

if TYPE_CHECKING:
    from ahocorasick_rs import BytesAhoCorasick

_MIN_LENGTH, _MAX_LENGTH = 6, 64
_MISSES_PER_BYTE = 4
_MIN_VALUE_SIZE = 10
# Building an automaton holds the GIL. For this many prefixes, it takes about 10 ms.
_MAX_AUTOMATON_PREFIXES = 8192
# Masking a PEM boundary or a single word would hide ordinary text.
_ORDINARY_LINE = re.compile(r"-----.*|\W*[A-Za-z][a-z]{0,18}\W*")


def list_patterns(value: str, *, all_lines: bool = False) -> list[bytes]:
    """Return the patterns that mask a value of six or more characters, its URL-encoded form and its lines.

    Whatever exceeds 64 bytes is cut into pieces of that size. Lines that look ordinary need `all_lines`.
    """
    lines = (line for line in map(str.strip, value.splitlines()) if all_lines or not _ORDINARY_LINE.fullmatch(line))
    forms = {each for each in (value, value.strip(), *lines) if len(each) >= _MIN_LENGTH}
    forms |= {quote(_encode(value), safe="")} if forms else set()
    patterns = []
    for form in map(_encode, forms):
        for start in range(0, len(form) - _MAX_LENGTH, _MAX_LENGTH):
            patterns.append(form[start : start + _MAX_LENGTH])
        patterns.append(form[-_MAX_LENGTH:])
    return patterns


class PatternIndex:
    """A growing set of patterns from `list_patterns`. `size` counts them, and at least ten for each value.

    An Aho-Corasick automaton finds their first six bytes, and a hash table confirms the rest. With too many prefixes
    for a quick build, the table is asked at every position instead.
    """

    def __init__(self) -> None:
        self.size = 0
        # Unlike a set, a dictionary of numbers is skipped by the garbage collector.
        self._hashes: dict[int, None] = {}
        self._lengths: dict[bytes, bytes] = {}
        self._automaton: BytesAhoCorasick | None = None

    def add(self, patterns: list[bytes]) -> None:
        """Add a value's patterns, in time that does not depend on the earlier ones."""
        for pattern in patterns:
            self._hashes[hash(pattern)] = None
            lengths = self._lengths.get(prefix := pattern[:_MIN_LENGTH], b"")
            if len(pattern) not in lengths:
                self._lengths[prefix] = bytes(sorted((*lengths, len(pattern)), reverse=True))
        self.size += max(len(patterns), _MIN_VALUE_SIZE)
        self._automaton = None

    def find_spans(self, data: bytes) -> Iterator[tuple[int, int]]:
        """Yield the start and end of each match that is not within another. They may overlap.

        After too many near matches, the rest of `data` counts as one match.
        """
        covered, misses_left = 0, _MISSES_PER_BYTE * (len(data) + _MAX_LENGTH)
        for start in self._find_prefixes(data):
            for length in self._lengths[data[start : start + _MIN_LENGTH]]:
                if (end := start + length) <= covered:
                    break
                if end <= len(data) and hash(data[start:end]) in self._hashes:
                    covered = end
                    yield start, end
                elif (misses_left := misses_left - 1) < 0:
                    yield start, len(data)
                    return

    def _find_prefixes(self, data: bytes) -> list[int]:
        if not (prefixes := self._lengths):
            return []
        if len(prefixes) > _MAX_AUTOMATON_PREFIXES:
            return [n for n in range(len(data) - _MIN_LENGTH + 1) if data[n : n + _MIN_LENGTH] in prefixes]
        if (automaton := self._automaton) is None:
            from ahocorasick_rs import BytesAhoCorasick, Implementation  # the client package lacks it

            automaton = BytesAhoCorasick(known := list(prefixes), implementation=Implementation.ContiguousNFA)
            self._automaton = automaton
            if len(known) != len(prefixes):  # any thread may log, while the event loop adds patterns
                self._automaton = None
        # For `bytes` the library releases the GIL, and getting it back can take far longer than the search.
        return [start for _, start, _ in automaton.find_matches_as_indexes(bytearray(data), overlapping=True)]


@dataclass(frozen=True)
class Redactor:
    """A function that masks the patterns of whichever indexes `list_indexes` returns at that time."""

    list_indexes: Callable[[], Iterable[PatternIndex]] = tuple

    def __call__(self, text: str) -> str:
        """Replace each run of overlapping or adjacent matches with `***`."""
        if not (spans := self._find_spans(data := _encode(text))):
            return text
        kept: list[bytes] = []
        position = 0
        for start, end in spans:
            if start > position or not kept:
                kept.append(data[position:start])
            position = max(position, end)
        # A piece of a long value may end within a character.
        return b"***".join((*kept, data[position:])).decode(errors="replace")

    def find_patterns(self, text: str) -> set[bytes]:
        """Return the patterns that mask something in a text."""
        data = _encode(text)
        return {data[start:end] for start, end in self._find_spans(data)}

    async def extend(self, values: Iterable[str]) -> "Redactor":
        """Return a redactor that also masks `values`, and each of their lines of six or more characters.

        Use it for the output of a program that received the values. Elsewhere, short lines would hide ordinary words.
        """
        index = PatternIndex()
        for value in set(values):
            index.add(list_patterns(value, all_lines=True))
            await asyncio.sleep(0)
        return Redactor(lambda: (*self.list_indexes(), index))

    def _find_spans(self, data: bytes) -> list[tuple[int, int]]:
        return sorted(span for index in self.list_indexes() for span in index.find_spans(data))


def _encode(text: str) -> bytes:
    return text.encode(errors="surrogatepass")
