"""The built-in, in-process repository analyzer."""

import asyncio
from collections.abc import Mapping
from typing import Protocol

from iarnet.models.analysis import Analysis
from iarnet.sources.base import SourceStore, SourceTree


class TreeAnalyzer(Protocol):
    """The signature of the pure `analyze` function."""

    def __call__(self, tree: SourceTree, *, variables: Mapping[str, str]) -> Analysis:
        """Analyze a source tree with the application variables."""
        ...


class BuiltInAnalyzer:
    """An `Analyzer` that runs the pure `analyze` function on fetched source trees."""

    def __init__(self, sources: SourceStore, analyze: TreeAnalyzer) -> None:
        self._sources = sources
        self._analyze = analyze

    async def analyze(self, app: str, tree: str, subdir: str, variables: Mapping[str, str]) -> Analysis:
        """Analyze the directory in a thread, because the analysis is CPU-bound."""
        root = await self._sources.tree(app, tree)
        subtree = root.subtree(subdir) if subdir else root
        return await asyncio.to_thread(self._analyze, subtree, variables=variables)
