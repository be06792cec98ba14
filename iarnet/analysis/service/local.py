"""The built-in, in-process repository analyzer."""

import asyncio
from collections.abc import Mapping
from typing import Protocol

from iarnet.analysis.overlay_source_tree import OverlaySourceTree
from iarnet.models.analysis import Analysis
from iarnet.models.source import SourceSnapshot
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

    async def analyze_with_manifest(
        self, source: SourceSnapshot, manifest: str, variables: Mapping[str, str]
    ) -> Analysis:
        """Analyze a commit as if the text `manifest` were the `iarnet.yaml` in the application's directory."""
        root, subdir = await self._sources.tree(source.app, source.tree), source.git.subdir
        tree = OverlaySourceTree(root.subtree(subdir) if subdir else root, {"iarnet.yaml": manifest})
        return await asyncio.to_thread(self._analyze, tree, variables=variables)
