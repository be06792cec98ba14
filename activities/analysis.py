"""Activity that analyzes a source tree. Results are cached per tree and application variables."""

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from iarnet.analysis.service.base import Analyzer, is_analysis_current, is_analysis_reusable
from iarnet.analysis.service.cache import analyze_and_store, find_analysis
from iarnet.errors import NotFound
from iarnet.models.analysis import Analysis
from iarnet.models.source import SourceSnapshot
from iarnet.models.workflow_io import AnalyzeRequest, AnalyzeResult
from iarnet.planning.override_merge import get_requested_variables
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
                    hint=f"iarnet apps import {request.app}",
                )
            variables = get_requested_variables((await self._store.apps.get(request.app)).settings, request)
            analysis = await find_analysis(self._store, source, variables)
            if analysis is not None and is_analysis_current(analysis) and is_analysis_reusable(analysis):
                return _to_result(source, analysis, cached=True)
            fresh = await analyze_and_store(self._store, self._analyzer, source, variables)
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
        variables_digest=analysis.variables_digest,
    )
