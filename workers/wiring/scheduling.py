"""Wiring of `iarnet.scheduling`."""

from activities.node_selection import NodeSelectionActivities
from workers.adapters.node import NodeAdapters
from workers.wiring.base import Wiring


def wire_scheduling(node: NodeAdapters) -> Wiring:
    """Wire the activity that tells workflows the name of the node."""
    return Wiring(shared=[NodeSelectionActivities(node.settings.node_name).select_node])
