"""The `OpenBackupTarget` workflow. Workflow ID: `backup-target.{project}.{name}`."""

from temporalio import workflow

from activities.manifests import ManifestActivities
from activities.node_selection import NodeSelectionActivities
from activities.options import LOCAL_ACTIVITY_OPTIONS, OPEN_TARGET_OPTIONS, node_task_queue
from iarnet.models.backup_target import OpenTargetRequest
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class OpenBackupTarget:
    """Workflow that lists the backups in a target, from a node that makes backups. It initializes a new one."""

    @workflow.run
    async def run(self, request: OpenTargetRequest) -> None:
        """Open the target."""
        require_workflow_id(request.workflow_id)
        node = await workflow.execute_local_activity_method(
            NodeSelectionActivities.select_node, **LOCAL_ACTIVITY_OPTIONS
        )
        await execute_on_node(
            node_task_queue(node),
            ManifestActivities.open_backup_target,
            request,
            summary=f"open {request.name}",
            options=OPEN_TARGET_OPTIONS,
        )
