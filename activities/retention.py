"""The activities of `Prune`."""

from temporalio import activity

from activities.heartbeat import auto_heartbeat
from iarnet.apps.retention.pruner import Pruner
from iarnet.data.backups.janitor import BackupJanitor
from iarnet.models.retention import PruneReport, PruneRequest, PurgeReport


class RetentionActivities:
    """Activities that remove expired images, commits and records."""

    def __init__(self, pruner: Pruner) -> None:
        self._pruner = pruner

    @activity.defn
    async def prune_node(self, request: PruneRequest) -> PruneReport:
        """Remove what has expired on this node and its providers or, in a dry run, list it."""
        async with auto_heartbeat():
            if request.scope == "deleted-files":
                return await self._pruner.remove_deleted_files(dry_run=request.dry_run)
            report = await self._pruner.prune(dry_run=request.dry_run, only_images=request.scope == "images")
        for problem in report.problems:
            activity.logger.warning("pruning of %s is incomplete: %s", problem.where, problem.message)
        return report


class BackupPurgeActivities:
    """Activities that remove the data of deleted backups from the targets that the node `node` reaches."""

    def __init__(self, janitor: BackupJanitor, node: str) -> None:
        self._janitor = janitor
        self._node = node

    @activity.defn
    async def purge_backups(self, request: PruneRequest) -> PurgeReport:
        """Remove the data of deleted backups or, in a dry run, list them."""
        async with auto_heartbeat():
            return await self._janitor.purge_deleted(self._node, dry_run=request.dry_run)
