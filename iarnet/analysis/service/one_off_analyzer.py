"""One-off analysis of a repository, without importing it or leaving files behind."""

import asyncio
from collections.abc import Callable, Mapping
from pathlib import Path

from iarnet.analysis.service.base import Analyzer
from iarnet.analysis.service.temp_dirs import TempDirectories
from iarnet.models.analysis import Analysis
from iarnet.models.source import GitSource
from iarnet.sources.base import SourceStore

_MAX_CONCURRENT = 4
_APP_NAME = "analysis"


class OneOffAnalyzer:
    """Fetches a repository into a temporary directory and analyzes it there.

    `sources` creates a Git object store in a directory, and `analyzer` creates an analyzer for that store.
    """

    def __init__(
        self,
        temp_dirs: TempDirectories,
        sources: Callable[[Path], SourceStore],
        analyzer: Callable[[SourceStore], Analyzer],
    ) -> None:
        self._temp_dirs = temp_dirs
        self._sources = sources
        self._analyzer = analyzer
        self._semaphore = asyncio.Semaphore(_MAX_CONCURRENT)

    async def analyze(self, git: GitSource, variables: Mapping[str, str]) -> Analysis:
        """Fetch and analyze a repository. Errors of the fetch and of the analyzer propagate."""
        async with self._semaphore, self._temp_dirs.create() as directory:
            sources = self._sources(directory)
            source = await sources.fetch(_APP_NAME, git, await sources.resolve(git))
            analysis = await self._analyzer(sources).analyze(_APP_NAME, source.tree, git.subdir, variables)
            return analysis.model_copy(update={"tree": source.app_tree})
