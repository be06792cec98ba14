"""The repository analyzer interface, implemented by the built-in analyzer and by the client for external ones."""

import hashlib
from collections.abc import Awaitable, Callable, Mapping
from functools import cache
from pathlib import Path
from typing import Protocol

import iarnet.analysis
from iarnet.models.analysis import Analysis
from iarnet.models.source import SourceSnapshot

ManifestAnalyzer = Callable[[SourceSnapshot, str, Mapping[str, str]], Awaitable[Analysis]]
"""Analyzes a commit with the text of an uncommitted `iarnet.yaml` and the application variables."""


class Analyzer(Protocol):
    """A service that detects the components of a repository."""

    async def analyze(self, app: str, tree: str, subdir: str, variables: Mapping[str, str]) -> Analysis:
        """Analyze a directory of a Git tree that was fetched for the app. An empty `subdir` means the whole tree.

        `variables` are the application variables, with references in place of secret values.

        Raises:
            NotFound: The tree or directory is not on this node.
            InvalidComponent: The repository declares an invalid component.
            NothingToRun: No component was detected.
        """
        ...


ANALYZER_FALLBACK_WARNING = "analyzer-failed"
"""Code of the warning that the external analyzer failed and the built-in one was used instead."""


@cache
def analyzer_source_digest() -> str:
    """Return a digest of the built-in analyzer's source code, which changes whenever its results may change."""
    digest = hashlib.sha256()
    for path in sorted(Path(iarnet.analysis.__path__[0]).rglob("*.py")):
        digest.update(path.read_bytes())
    return digest.hexdigest()[:16]


def is_analysis_current(analysis: Analysis) -> bool:
    """Return whether this version of the analyzer produced the analysis. A newer version may detect more."""
    return analysis.analyzer_digest == analyzer_source_digest()


def is_analysis_reusable(analysis: Analysis) -> bool:
    """Return whether repeating the analysis would give the same result, that is, it is not a fallback result."""
    return all(warning.code != ANALYZER_FALLBACK_WARNING for warning in analysis.warnings)
