"""The instructions of a Dockerfile, read by Docker's own parser."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from dockerfile import Command

_LONGEST = 100_000


def instructions(text: str) -> tuple["Command", ...]:
    """Raises `ValueError` for what is no Dockerfile, and for one of more than 100,000 characters: the parser takes
    four times as long for a word twice as long, and minutes for a megabyte."""
    if len(text) > _LONGEST:
        raise ValueError(f"it is longer than {_LONGEST:,} characters")
    # With it come threads of another runtime. A process that is forked from one with them has none, and waits for
    # them for ever as soon as it needs one (`iarnet/cli/respawn.py`).
    from dockerfile import parse_string

    return tuple(parse_string(text))
