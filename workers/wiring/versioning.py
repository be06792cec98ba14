"""Wiring of Temporal's worker versioning."""

from functools import partial

from workers.adapters.node import NodeAdapters
from workers.temporal import versioning
from workers.temporal.version_unpinning import create_unpinning_controller
from workers.wiring.base import Wiring


def wire_versioning(node: NodeAdapters) -> Wiring:
    """Wire the current worker version and the unpinning of runs, if `temporal.build_id` is set."""
    if not (build_id := node.settings.temporal.build_id):
        return Wiring()
    return Wiring(
        startup={"workers": partial(versioning.set_current_worker_version, node.client, build_id)},
        controllers={"workers": [create_unpinning_controller(node.client)]},
    )
