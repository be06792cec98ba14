"""Wiring of `iarnet.inference`."""

from workers.adapters.node import NodeAdapters
from workers.wiring.base import Wiring


def wire_inference(node: NodeAdapters) -> Wiring:
    """Wire model servers, their checks and the calls of members."""
    return Wiring(
        controllers={"api": []},
        peer_methods=[node.inference.router.register],
    )
