"""Wiring of `iarnet.traffic`."""

from activities.certificates import CertificateActivities
from workers.adapters.node import NodeAdapters
from workers.wiring.base import Wiring


def wire_traffic(node: NodeAdapters) -> Wiring:
    """Wire certificates, the mesh of gateways, relays and the firewall."""
    certificates = CertificateActivities(
        node.store, node.secrets, node.gateway, node.issuers.by_kind, node.clock, lambda: node.gateway.local
    )
    controllers = [node.mesh.controller, node.firewall.controller, node.model_paths.controller]
    return Wiring(
        shared=[
            certificates.get_certificate_status,
            certificates.set_domain_error,
            certificates.delete_certificate_keys,
        ],
        node_local=[certificates.issue_certificate],
        controllers={"workers": controllers, "network": [node.relays.controller]},
        peer_methods=[node.relays.register],
    )
