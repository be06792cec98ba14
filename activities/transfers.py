"""Activities of `TransferFiles`."""

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from iarnet.data.volumes.lifecycle import VolumeHelpers
from iarnet.errors import InstanceFailed, InsufficientCapacity, ProviderError
from iarnet.models.volume_helper import VolumeHelper


class TransferActivities:
    """Activities that start and remove the helper of a transfer."""

    def __init__(self, helpers: VolumeHelpers) -> None:
        self._helpers = helpers

    @activity.defn
    async def start_transfer_helper(self, helper: VolumeHelper) -> None:
        """Start a helper. Raises like `VolumeHelpers.start`."""
        async with auto_heartbeat():
            try:
                await self._helpers.start(helper)
            except (ProviderError, InsufficientCapacity, InstanceFailed):
                await self._helpers.try_remove(helper)
                raise

    @activity.defn
    async def remove_transfer_helper(self, helper: VolumeHelper) -> None:
        """Remove a helper, or else leave that to the node's cleanup."""
        async with auto_heartbeat():
            await self._helpers.try_remove(helper)
