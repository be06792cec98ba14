"""Unpins runs whose build is not the leader's. They would otherwise wait forever and ignore cancellation.

They continue on the current build, as all runs do without versioning; replay tests verify that it is compatible.
"""

from collections.abc import Callable

import structlog
from google.protobuf.field_mask_pb2 import FieldMask
from temporalio.api.common.v1 import WorkflowExecution as Run
from temporalio.api.workflow.v1 import VersioningOverride, WorkflowExecutionOptions
from temporalio.api.workflowservice.v1 import UpdateWorkflowExecutionOptionsRequest
from temporalio.client import Client, WorkflowExecution
from temporalio.common import SearchAttributeKey
from temporalio.service import RPCError, RPCStatusCode

from activities.options import SHARED_TASK_QUEUE
from iarnet.runtime.controllers import Controller
from workers.process.leadership import Leadership
from workers.temporal.versioning import WORKER_DEPLOYMENT_NAME

_CHECK_INTERVAL_S = 5.0
_VERSION = SearchAttributeKey.for_keyword("TemporalWorkerDeploymentVersion")
_PINNED = (
    f'ExecutionStatus = "Running" AND TaskQueue = "{SHARED_TASK_QUEUE}" '
    'AND TemporalWorkflowVersioningBehavior = "Pinned"'
)
_AUTO_UPGRADE = WorkflowExecutionOptions(versioning_override=VersioningOverride(auto_upgrade=True))

log = structlog.get_logger()


def create_version_controller(client: Client, leadership: Leadership, is_versioned: Callable[[], bool]) -> Controller:
    """Return the controller that unpins the runs of other builds, and hands over to a newer one once drained."""
    build_id = leadership.process.build_id

    async def reconcile() -> None:
        pinned = await unpin_orphaned_runs(client, build_id) if is_versioned() else 0
        better = leadership.find_better_candidate()
        if better and not pinned:
            log.info("handing over to a newer build", process=better.name, build=better.build_id)
            leadership.hand_over()

    return Controller("versions", reconcile, interval_s=_CHECK_INTERVAL_S, starts_at_once=True)


async def unpin_orphaned_runs(client: Client, build_id: str) -> int:
    """Unpin the runs of all builds but the leader's, and return how many are pinned to that."""
    runs = [run async for run in client.list_workflows(_PINNED)]
    orphaned = [
        run for run in runs if run.typed_search_attributes.get(_VERSION) != f"{WORKER_DEPLOYMENT_NAME}:{build_id}"
    ]
    for run in orphaned:
        log.warning("workflow unpinned: its build has no workers", run=run.id)
        await _unpin(client, run)
    return len(runs) - len(orphaned)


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
