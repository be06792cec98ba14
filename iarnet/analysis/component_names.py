"""Component naming rules and "did you mean" suggestions."""

import difflib
import re
from collections.abc import Iterable

FRONTEND_NAMES = frozenset({"web", "frontend", "front", "client", "ui", "www", "site", "webapp", "website"})
"""Names commonly given to the component that browsers connect to."""


def to_component_name(text: str) -> str:
    """Normalize text to a component name: lowercase letters, digits and single dashes.

    The result has at most 40 characters and is `app` if nothing remains.
    """
    return re.sub(r"[^a-z0-9]+", "-", text.lower()).strip("-")[:40].strip("-") or "app"


def name_from_directory(path: str) -> str:
    """Derive a component name from a directory, using its parent if it is a generic one such as `src`."""
    parts = path.split("/")
    return to_component_name(parts[-2] if len(parts) > 1 and is_generic_source_dir(path) else parts[-1])


def is_generic_source_dir(path: str) -> bool:
    """Return whether a directory has a generic source name: `src`, `source` or `code`."""
    return path.rpartition("/")[2] in _GENERIC_SOURCE_DIRS


_GENERIC_SOURCE_DIRS = frozenset({"src", "source", "code"})


def make_unique_name(name: str, taken: Iterable[str]) -> str:
    """Return `name`, with a numeric suffix if it is already taken."""
    taken = set(taken)
    if name not in taken:
        return name
    numbered = (f"{name[:36]}-{number}" for number in range(2, len(taken) + 3))
    return next(candidate for candidate in numbered if candidate not in taken)


def did_you_mean(name: str, valid: Iterable[str]) -> str:
    """Return a hint that suggests the closest valid name, or lists all valid names if none is close."""
    valid = sorted(valid)
    closest = difflib.get_close_matches(name, valid, n=1, cutoff=0.5)
    if closest:
        return f"Did you mean {closest[0]!r}?"
    return f"Valid values: {', '.join(valid)}." if valid else ""


def split_into_word_set(text: str) -> frozenset[str]:
    """Split whitespace-separated text into a set of words."""
    return frozenset(text.split())
