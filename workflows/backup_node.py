"""The `BackupNode` workflow. Workflow ID: `backup-node.{project}.{target}.{suffix}`."""

from temporalio import workflow
from temporalio.exceptions import FailureError

from activities.errors import failure_to_application_error, to_deployment_failure
from activities.node_backups import NodeBackupActivities
from activities.node_selection import NodeSelectionActivities
from activities.options import BACKUP_OPTIONS, LOCAL_ACTIVITY_OPTIONS, node_task_queue
from iarnet.models.backup_target import NodeBackupRequest
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.cancellation import raise_if_cancelled
from workflows.runtime.workflow_id import require_workflow_id


@workflow.defn
class BackupNode:
    """Workflow that backs up the node's store and keys to a target, and then applies the retention."""

    @workflow.run
    async def run(self, request: NodeBackupRequest) -> None:
        """Back up the node, unless the target has no enabled schedule for that."""
        require_workflow_id(f"{request.schedule_id}.*")
        try:
            node = await workflow.execute_local_activity_method(
                NodeSelectionActivities.select_node, **LOCAL_ACTIVITY_OPTIONS
            )
            await execute_on_node(
                node_task_queue(node),
                NodeBackupActivities.back_up_node,
                request,
                summary=f"back up the node to {request.target}",
                options=BACKUP_OPTIONS,
            )
        except FailureError as error:
            raise_if_cancelled()
            failure = to_deployment_failure(error)
            await workflow.execute_local_activity_method(
                NodeBackupActivities.report_failed_node_backup, args=[request, failure], **LOCAL_ACTIVITY_OPTIONS
            )
            raise failure_to_application_error(failure) from None
