"""Wiring of `iarnet.inference`."""

from iarnet.runtime.controllers import Controller
from workers.adapters.node import NodeAdapters
from workers.wiring.base import Stage, Wiring


def wire_inference(node: NodeAdapters) -> Wiring:
    """Wire model servers, their checks and the calls of members."""
    services = node.inference
    # The meter starts first, so that it stops after the last request.
    controllers: dict[Stage, list[Controller]] = {"process": [services.meter.controller], "recovered": []}
    # A worker checks the servers too, because it stores its providers' models for placement.
    controllers["process" if node.role == "api" else "recovered"].append(services.replicas.controller)
    return Wiring(
        controllers=controllers,
        peer_methods=[services.catalog.register, services.router.register],
    )
