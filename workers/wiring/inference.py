"""Wiring of `iarnet.inference`."""

from workers.adapters.node import NodeAdapters
from workers.wiring.base import Wiring


def wire_inference(node: NodeAdapters) -> Wiring:
    """Wire model servers, their checks and the calls of members."""
    services = node.inference
    return Wiring(
        controllers={
            # A worker checks the servers too, because it stores its providers' models for placement.
            "process" if node.role == "api" else "recovered": [services.replicas.controller],
        },
        peer_methods=[services.catalog.register, services.router.register],
    )
