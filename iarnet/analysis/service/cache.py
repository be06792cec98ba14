"""Stored analyses, one for each source tree and set of application variables."""

from collections.abc import Mapping

from iarnet.analysis.service.base import Analyzer, analyzer_source_digest
from iarnet.models.analysis import Analysis
from iarnet.models.source import SourceSnapshot
from iarnet.models.variables import compute_variables_digest
from iarnet.store.base import Store


async def find_analysis(store: Store, source: SourceSnapshot, variables: Mapping[str, str]) -> Analysis | None:
    """Return the stored analysis of a source with exactly these variables, or None."""
    return await store.revisions.get_analysis(source.app, source.app_tree, compute_variables_digest(variables))


async def analyze_and_store(
    store: Store, analyzer: Analyzer, source: SourceSnapshot, variables: Mapping[str, str]
) -> Analysis:
    """Analyze a source with these variables and store the result. Errors of the analyzer propagate."""
    analysis = await analyzer.analyze(source.app, source.tree, source.git.subdir, variables)
    key = {"tree": source.app_tree, "variables_digest": compute_variables_digest(variables)}
    analysis = analysis.model_copy(update=key | {"analyzer_digest": analyzer_source_digest()})
    await store.revisions.save_analysis(source.app, analysis)
    return analysis
