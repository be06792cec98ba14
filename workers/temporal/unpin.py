"""Runs that are pinned to a build of which no worker is left: they would wait for ever, and hear of no cancellation.

They go on with the current build, as all do without versions: recorded histories show that it can carry them on.
"""

import asyncio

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

from activities.options import QUEUE
from workers.temporal.versioning import DEPLOYMENT

_LOOK_S = 60.0
_VERSION = SearchAttributeKey.for_keyword("TemporalWorkerDeploymentVersion")
_PINNED = f'ExecutionStatus = "Running" AND TaskQueue = "{QUEUE}" AND TemporalWorkflowVersioningBehavior = "Pinned"'
_MOVES = WorkflowExecutionOptions(versioning_override=VersioningOverride(auto_upgrade=True))

log = structlog.get_logger()


async def unpin_for_ever(client: Client) -> None:
    while True:
        await asyncio.sleep(_LOOK_S)
        try:
            await unpin(client)
        except RPCError as error:
            log.warning("runs whose workers are gone can't be looked for now", problem=error.message)


async def unpin(client: Client) -> int:
    """How many there were. A worker counts as gone when Temporal has not heard of it for five minutes."""
    there = await _versions(client)
    left = [
        run async for run in client.list_workflows(_PINNED) if run.typed_search_attributes.get(_VERSION) not in there
    ]
    for run in left:
        log.warning("no worker of its build is left: the current one carries it on", run=run.id)
        await _unpin(client, run)
    return len(left)


async def _versions(client: Client) -> set[str]:
    """Those that have workers."""
    found = await client.workflow_service.describe_task_queue(
        DescribeTaskQueueRequest(
            namespace=client.namespace,
            task_queue=TaskQueue(name=QUEUE),
            task_queue_type=TaskQueueType.TASK_QUEUE_TYPE_WORKFLOW,
        )
    )
    return {f"{DEPLOYMENT}:{poller.deployment_options.build_id}" for poller in found.pollers}


async def _unpin(client: Client, run: WorkflowExecution) -> None:
    try:
        await client.workflow_service.update_workflow_execution_options(
            UpdateWorkflowExecutionOptionsRequest(
                namespace=client.namespace,
                workflow_execution=Run(workflow_id=run.id, run_id=run.run_id),
                workflow_execution_options=_MOVES,
                update_mask=FieldMask(paths=["versioning_override"]),
                identity=client.identity,
            )
        )
    except RPCError as error:
        if error.status != RPCStatusCode.NOT_FOUND:  # it has ended meanwhile
            raise
