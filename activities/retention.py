"""The activity that applies a node's retention policy."""

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from iarnet.apps.retention.pruner import Pruner
from iarnet.models.retention import PruneReport, PruneRequest


class RetentionActivities:
    """Activities that remove expired images, commits and records."""

    def __init__(self, pruner: Pruner) -> None:
        self._pruner = pruner

    @activity.defn
    async def prune_node(self, request: PruneRequest) -> PruneReport:
        """Remove what has expired on this node and its providers or, in a dry run, list it."""
        async with auto_heartbeat():
            return await self._pruner.prune(dry_run=request.dry_run)
