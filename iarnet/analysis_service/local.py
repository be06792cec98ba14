"""The built-in, in-process repository analyzer."""

import asyncio
from collections.abc import Callable

from iarnet.models.analysis import Analysis
from iarnet.sources.base import SourceStore, SourceTree


class BuiltInAnalyzer:
    """An `Analyzer` that runs the pure `analyze` function on fetched source trees."""

    def __init__(self, sources: SourceStore, analyze: Callable[[SourceTree], Analysis]) -> None:
        self._sources = sources
        self._analyze = analyze

    async def analyze(self, app: str, tree: str, subdir: str) -> Analysis:
        """Analyze the directory in a thread, because the analysis is CPU-bound."""
        root = await self._sources.tree(app, tree)
        subtree = root.subtree(subdir) if subdir else root
        return await asyncio.to_thread(self._analyze, subtree)
