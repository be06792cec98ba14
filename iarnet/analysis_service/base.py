"""Who says what is in a repository: the built-in analysis, or a program elsewhere."""

import hashlib
from functools import cache
from pathlib import Path
from typing import Protocol

import iarnet.analysis
from iarnet.models.analysis import Analysis


class Analyser(Protocol):
    async def analyze(self, app: str, tree: str, folder: str) -> Analysis:
        """Of the folder of a tree that was fetched for the app; "" is all of it. Raises `NotFound` when that is not
        here, `InvalidComponent`, `NothingToRun`."""
        ...


FELL_BACK = "analyser-failed"
"""The code of the warning that somebody else was asked, and could not say."""


@cache
def edition() -> str:
    """Another one whenever the built-in analysis may say something else: a digest of its own source."""
    digest = hashlib.sha256()
    for path in sorted(Path(iarnet.analysis.__path__[0]).rglob("*.py")):
        digest.update(path.read_bytes())
    return digest.hexdigest()[:16]


def is_current(analysis: Analysis) -> bool:
    """Whether this version of the program has made it. What an older one did not understand, this one may."""
    return analysis.analyzer_digest == edition()


def is_final(analysis: Analysis) -> bool:
    """Whether asking again would change nothing."""
    return all(warning.code != FELL_BACK for warning in analysis.warnings)
