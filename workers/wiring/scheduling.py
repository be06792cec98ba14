"""Wiring of `iarnet.scheduling`."""

from activities.node_selection import NodeSelectionActivities
from workers.adapters.node import NodeAdapters
from workers.wiring.base import Wiring


def wire_scheduling(node: NodeAdapters) -> Wiring:
    """Wire the selection of the node that runs a change."""
    return Wiring(shared=[NodeSelectionActivities(node.select_node).select_node])
