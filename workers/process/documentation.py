"""Where the API says what it can do."""

import sys


def address(node: str, token: str) -> str:
    """With the token on a terminal alone: whatever else is written to is a file or a journal, which others may read.
    A browser is asked for it then."""
    return f"{node}/docs?token={token}" if sys.stdout.isatty() else f"{node}/docs"
