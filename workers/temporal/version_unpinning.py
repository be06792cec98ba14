"""Unpins runs whose build has no workers left. They would otherwise wait forever and ignore cancellation.

They continue on the current build, as all runs do without versioning; replay tests verify that it is compatible.
"""

import structlog
from google.protobuf.field_mask_pb2 import FieldMask
from temporalio.api.common.v1 import WorkflowExecution as Run
from temporalio.api.enums.v1 import TaskQueueType
from temporalio.api.taskqueue.v1 import TaskQueue
from temporalio.api.workflow.v1 import VersioningOverride, WorkflowExecutionOptions
from temporalio.api.workflowservice.v1 import DescribeTaskQueueRequest, UpdateWorkflowExecutionOptionsRequest
from temporalio.client import Client, WorkflowExecution
from temporalio.common import SearchAttributeKey
from temporalio.service import RPCError, RPCStatusCode

from activities.options import SHARED_TASK_QUEUE
from iarnet.runtime.controllers import Controller
from workers.temporal.versioning import WORKER_DEPLOYMENT_NAME

_CHECK_INTERVAL_S = 60.0
_VERSION = SearchAttributeKey.for_keyword("TemporalWorkerDeploymentVersion")
_PINNED = (
    f'ExecutionStatus = "Running" AND TaskQueue = "{SHARED_TASK_QUEUE}" '
    'AND TemporalWorkflowVersioningBehavior = "Pinned"'
)
_AUTO_UPGRADE = WorkflowExecutionOptions(versioning_override=VersioningOverride(auto_upgrade=True))

log = structlog.get_logger()


def create_unpinning_controller(client: Client) -> Controller:
    """Return the controller that unpins orphaned runs once a minute."""

    async def unpin() -> None:
        await unpin_orphaned_runs(client)

    return Controller("version-unpinning", unpin, scope="store", interval_s=_CHECK_INTERVAL_S)


async def unpin_orphaned_runs(client: Client) -> int:
    """Unpin the runs whose build has no workers, and return their number.

    Temporal stops listing a worker five minutes after its last poll.
    """
    active = await _list_active_versions(client)
    orphaned = [
        run async for run in client.list_workflows(_PINNED) if run.typed_search_attributes.get(_VERSION) not in active
    ]
    for run in orphaned:
        log.warning("workflow unpinned: its build has no workers", run=run.id)
        await _unpin(client, run)
    return len(orphaned)


async def _list_active_versions(client: Client) -> set[str]:
    """Return the deployment versions that have workers."""
    found = await client.workflow_service.describe_task_queue(
        DescribeTaskQueueRequest(
            namespace=client.namespace,
            task_queue=TaskQueue(name=SHARED_TASK_QUEUE),
            task_queue_type=TaskQueueType.TASK_QUEUE_TYPE_WORKFLOW,
        )
    )
    return {f"{WORKER_DEPLOYMENT_NAME}:{poller.deployment_options.build_id}" for poller in found.pollers}


async def _unpin(client: Client, run: WorkflowExecution) -> None:
    try:
        await client.workflow_service.update_workflow_execution_options(
            UpdateWorkflowExecutionOptionsRequest(
                namespace=client.namespace,
                workflow_execution=Run(workflow_id=run.id, run_id=run.run_id),
                workflow_execution_options=_AUTO_UPGRADE,
                update_mask=FieldMask(paths=["versioning_override"]),
                identity=client.identity,
            )
        )
    except RPCError as error:
        if error.status != RPCStatusCode.NOT_FOUND:  # the run may have ended in the meantime
            raise
