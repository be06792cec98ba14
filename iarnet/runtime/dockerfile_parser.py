"""Dockerfile parsing with Docker's own parser."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from dockerfile import Command

_MAX_LENGTH = 100_000


def parse_dockerfile(text: str) -> tuple["Command", ...]:
    """Parse a Dockerfile into its instructions.

    Raises:
        ValueError: The text is not a valid Dockerfile or exceeds 100,000 characters. Parsing time is quadratic in the
            length of a word, and reaches minutes for a megabyte.
    """
    if len(text) > _MAX_LENGTH:
        raise ValueError(f"it is longer than {_MAX_LENGTH:,} characters")
    # Imported lazily because it starts Go runtime threads. A process forked after that has none of them and hangs as
    # soon as it needs one.
    from dockerfile import parse_string

    return tuple(parse_string(text))
