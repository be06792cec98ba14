"""Wiring of `iarnet.access`."""

from iarnet.access.quotas.reclaimer import QuotaReclaimer
from workers.adapters.node import NodeAdapters
from workers.wiring.base import Wiring


def wire_access(node: NodeAdapters) -> Wiring:
    """Wire the audit log and the reclaiming of quotas."""
    reclaimer = QuotaReclaimer(node.store, node.watches.changes.force_stop, node.settings.node_name, node.clock)
    return Wiring(controllers={"process": [node.audit.controller], "recovered": [reclaimer.controller]})
