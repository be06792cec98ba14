"""Wiring of `iarnet.network`."""

from activities.gossip import GossipActivities
from workers.adapters.node import NodeAdapters
from workers.recovery.missing_workflows import create_gossip_controller
from workers.wiring.base import Wiring


def wire_network(node: NodeAdapters) -> Wiring:
    """Wire the workflow that follows the peer table."""
    gossip = GossipActivities(node.store.peers, node.client)
    restarter = create_gossip_controller(node.client, node.settings.node_name)
    return Wiring(
        shared=[gossip.sync_discovered_providers],
        watches=[gossip.follow_peers],
        controllers={"workers": [restarter]},
    )
