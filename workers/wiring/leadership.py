"""Wiring of a leader's defenses against the other processes of its node."""

from workers.adapters.node import NodeAdapters
from workers.recovery.takeover import create_successor_controller, create_sweep_controller
from workers.wiring.base import Wiring


def wire_leadership(node: NodeAdapters) -> Wiring:
    """Wire the recovery after a takeover and the search for a successor, if the node can have several processes."""
    if node.leadership.is_alone:
        return Wiring()
    fence = node.term.fence
    return Wiring(
        controllers={
            "workers": [create_successor_controller(node.client, node.leadership, fence)],
            "recovered": [create_sweep_controller(node.client, fence)] if node.term.is_takeover else [],
        }
    )
