"""Wiring of `iarnet.analysis`."""

from activities.analysis import AnalysisActivities
from activities.sources import SourceActivities
from workers.adapters.analysis import create_analyzer
from workers.adapters.node import NodeAdapters
from workers.wiring.base import Wiring


def wire_analysis(node: NodeAdapters) -> Wiring:
    """Wire the import and the analysis of repositories."""
    sources = SourceActivities(node.store, node.sources, node.secrets, node.builder, node.clock)
    analysis = AnalysisActivities(node.store, create_analyzer(node.settings, node.sources))
    return Wiring(
        shared=[sources.abandon_import],
        node_local=[sources.import_source, sources.delete_source, analysis.analyze_source],
    )
