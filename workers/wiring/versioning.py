"""Wiring of Temporal's worker versioning."""

from workers.adapters.node import NodeAdapters
from workers.temporal import versioning
from workers.temporal.version_unpinning import create_version_controller
from workers.wiring.base import Wiring


def wire_versioning(node: NodeAdapters) -> Wiring:
    """Wire the current worker version and the unpinning of runs, if any process may have `temporal.build_id`."""
    build_id = node.settings.temporal.build_id
    if node.leadership.is_alone and not build_id:
        return Wiring()
    is_versioned = False

    async def set_current_version() -> None:
        nonlocal is_versioned
        if is_versioned := bool(build_id) or await versioning.is_versioned(node.client):
            await versioning.set_current_worker_version(node.client, build_id)

    controller = create_version_controller(node.client, node.leadership, lambda: is_versioned)
    return Wiring(startup={"workers": set_current_version}, controllers={"recovered": [controller]})
