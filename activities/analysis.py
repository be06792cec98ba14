"""Activity that analyzes a source tree. Results are cached per tree."""

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from iarnet.analysis_service.base import Analyzer, analyzer_source_digest, is_analysis_current, is_analysis_reusable
from iarnet.errors import NotFound
from iarnet.models.analysis import Analysis
from iarnet.models.source import SourceSnapshot
from iarnet.models.workflow_io import AnalyzeRequest, AnalyzeResult
from iarnet.store.base import Store


class AnalysisActivities:
    """Activities that detect an application's components and edges."""

    def __init__(self, store: Store, analyzer: Analyzer) -> None:
        self._store = store
        self._analyzer = analyzer

    @activity.defn
    async def analyze_source(self, request: AnalyzeRequest) -> AnalyzeResult:
        """Analyze a commit's tree, or return the stored analysis if it is current and final.

        Raises:
            NotFound: The commit has not been imported.
        """
        async with auto_heartbeat():
            source = await self._store.revisions.get_source(request.app, request.commit)
            if source is None:
                raise NotFound(
                    f"{request.app} has no imported commit {request.commit or ''}".rstrip() + ".",
                    where=request.app,
                    hint=f"iarnet import {request.app}",
                )
            analysis = await self._store.revisions.get_analysis(request.app, source.app_tree)
            if analysis is not None and is_analysis_current(analysis) and is_analysis_reusable(analysis):
                return _to_result(source, analysis, cached=True)
            fresh = await self._analyzer.analyze(request.app, source.tree, source.git.subdir)
            fresh = fresh.model_copy(update={"tree": source.app_tree, "analyzer_digest": analyzer_source_digest()})
            await self._store.revisions.save_analysis(request.app, fresh)
            return _to_result(source, fresh, cached=False)


def _to_result(source: SourceSnapshot, analysis: Analysis, *, cached: bool) -> AnalyzeResult:
    return AnalyzeResult(
        app=source.app,
        commit=source.commit,
        tree=analysis.tree,
        components=tuple(c.name for c in analysis.components),
        edges=len(analysis.edges),
        warnings=tuple(w.message for w in analysis.warnings),
        cached=cached,
    )
