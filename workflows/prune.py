"""The `Prune` workflow. Workflow ID: `prune.{suffix}`."""

from temporalio import workflow

from activities.node_selection import NodeSelectionActivities
from activities.options import BACKUP_OPTIONS, LOCAL_ACTIVITY_OPTIONS, PRUNE_OPTIONS, node_task_queue
from activities.retention import BackupPurgeActivities, RetentionActivities
from iarnet.models.retention import PruneReport, PruneRequest
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class Prune:
    """Workflow that applies a node's retention policy or removes deleted backups, without an application's lock."""

    @workflow.run
    async def run(self, request: PruneRequest) -> PruneReport:
        """Prune the node, and return its report."""
        require_workflow_id("prune.*")
        node = request.node or await workflow.execute_local_activity_method(
            NodeSelectionActivities.select_node, **LOCAL_ACTIVITY_OPTIONS
        )
        is_purge = request.scope == "backups"
        return await execute_on_node(
            node_task_queue(node),
            BackupPurgeActivities.purge_backups if is_purge else RetentionActivities.prune_node,
            request,
            summary="list what has expired" if request.dry_run else "remove what has expired",
            options=BACKUP_OPTIONS if is_purge else PRUNE_OPTIONS,
        )
