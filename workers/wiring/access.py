"""Wiring of `iarnet.access`."""

from workers.adapters.node import NodeAdapters
from workers.adapters.quotas import create_reclaimer
from workers.wiring.base import Wiring


def wire_access(node: NodeAdapters) -> Wiring:
    """Wire the audit log and the reclaiming of quotas."""
    reclaimer = create_reclaimer(node.store, node.watches, node.client, node.settings.node_name, node.clock)
    return Wiring(controllers={"process": [node.audit.controller], "recovered": [reclaimer.controller]})
