"""Wiring of `iarnet.federation`."""

from functools import partial

from activities.adoption import AdoptionActivities
from activities.groups import GroupActivities
from activities.leases import LeaseActivities
from iarnet.federation.sharing.domains import DomainIntake
from iarnet.federation.sharing.supervisor import LeaseSupervisor
from iarnet.federation.sharing.traffic import BorrowedGateways
from iarnet.network.base import PeerMethods
from workers.adapters.builds import register_build_methods
from workers.adapters.gateways import create_borrowed_domains
from workers.adapters.node import NodeAdapters
from workers.wiring.base import Wiring


def wire_federation(node: NodeAdapters) -> Wiring:
    """Wire the lending of providers, groups and adoption."""
    sharing, exchange, standby = node.sharing, node.control.exchange, node.control.standby
    intake = DomainIntake(create_borrowed_domains(node.settings, node.store), node.secrets, node.clock)
    gateways = BorrowedGateways(sharing.scopes, node.store.traffic, node.gateways, intake)
    supervisor = LeaseSupervisor(
        sharing.leases, sharing.controllers, standby, gateways.resume_endpoints, node.network.get_node_id
    )
    return Wiring(
        node_local=[
            LeaseActivities(sharing.leases).check_lease,
            GroupActivities(node.groups).reconcile_group,
            AdoptionActivities(node.control.adoption).adopt_app,
        ],
        startup={"recovered": sharing.leases.recover},
        controllers={
            "network": [*(each.controller for each in (exchange, standby, supervisor)), *node.groups.controllers]
        },
        peer_methods=[
            *(each.register for each in (exchange, standby, gateways, node.groups)),
            node.control.forwarding.register,
            partial(_offer_providers, node),
        ],
    )


def _offer_providers(node: NodeAdapters, methods: PeerMethods) -> None:
    # Imported lazily: the workers do not need it to resume their work.
    from iarnet.providers.peer.dispatcher import register_provider_methods

    scopes = node.sharing.scopes
    register_provider_methods(methods, scopes)
    register_build_methods(methods, scopes, node.settings, sources=node.sources, pool=node.builder, clock=node.clock)
