"""Wiring of a leader's dealings with the other processes of its node."""

from workers.adapters.node import NodeAdapters
from workers.adapters.process_engines import ProcessEngineRegistrar
from workers.recovery.takeover import create_successor_controller, create_sweep_controller
from workers.wiring.base import Wiring


def wire_leadership(node: NodeAdapters) -> Wiring:
    """Wire takeovers, the search for a successor and the processes' engines, if the node can have several."""
    if node.leadership.is_alone:
        return Wiring()
    fence, supervisor = node.term.fence, node.supervisor
    engines = ProcessEngineRegistrar(node.store, node.providers, supervisor.add, supervisor.reconnect)
    return Wiring(
        controllers={
            "workers": [create_successor_controller(node.client, node.leadership, fence)],
            "recovered": [create_sweep_controller(node.client, fence)] if node.term.is_takeover else [],
            "api": [engines.controller],
        }
    )
