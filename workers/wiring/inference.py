"""Wiring of `iarnet.inference`."""

from activities.model_servers import ModelServerActivities
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.runtime.controllers import Controller
from workers.adapters.node import NodeAdapters
from workers.wiring.base import Stage, Wiring


def wire_inference(node: NodeAdapters) -> Wiring:
    """Wire model servers, their checks and the calls of members."""
    services = node.inference
    # The meter starts first, so that it stops after the last request.
    controllers: dict[Stage, list[Controller]] = {
        "process": [services.meter.controller],
        "recovered": [services.replicas.controller],
    }
    helpers = VolumeHelpers(node.store, node.providers, node.builder, node.owner, node.settings.volumes.helper_image)
    servers = ModelServerActivities(
        node.store, node.providers, helpers, node.clock, services.hub.read_file, services.replicas
    )
    return Wiring(
        shared=[servers.check_model_server, servers.plan_model_server_removal],
        node_local=[servers.fetch_weights, servers.verify_model_server],
        controllers=controllers,
        peer_methods=[services.catalog.register, services.router.register],
    )
