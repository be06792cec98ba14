"""Recovery of activities that a crashed or deposed leader of this node was running.

Temporal would retry them only after their heartbeat timeout. A workflow task that the process held is left to time
out.
"""

import asyncio
import os
from collections.abc import Sequence
from datetime import timedelta
from secrets import token_hex

import structlog
from temporalio.api.enums.v1 import PendingActivityState
from temporalio.api.workflow.v1 import PendingActivityInfo
from temporalio.api.workflowservice.v1 import DescribeWorkflowExecutionResponse
from temporalio.client import Client, WorkflowExecution
from temporalio.converter import WorkflowSerializationContext
from temporalio.exceptions import ApplicationError
from temporalio.service import RPCError, RPCStatusCode

from activities.options import SHARED_TASK_QUEUE

_CONCURRENCY = 20
# Low, so that recovering a thousand idle watches does not delay user requests.
_LOW_CONCURRENCY = 2
# Overrides the retry policy's backoff, which would grow with every restart of the node.
_RETRY_DELAY = timedelta(milliseconds=10)
_NAMESPACE_TIMEOUT_S, _NAMESPACE_RETRY_INTERVAL_S = 45.0, 0.5

log = structlog.get_logger()


def new_worker_identity(node: str, epoch: int) -> str:
    """Return a unique Temporal identity for this process as the node's leader.

    The random suffix is needed because a restarted container reuses process IDs.
    """
    return f"{node}@{os.getpid()}-{token_hex(4)}#{epoch}"


def parse_worker_epoch(identity: str) -> int:
    """Return the epoch in a worker's identity, or 0 if it has none."""
    epoch = identity.rpartition("#")[2]
    return int(epoch) if epoch.isdecimal() else 0


class StaleActivityRecovery:
    """Fails the activities held by this node's previous processes, recognized by their worker identities."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._node = client.identity.rpartition("@")[0]

    async def list_open_runs(self) -> list[WorkflowExecution]:
        """Return all open runs. Any of them may have activities on this node, whatever its node attribute says.

        Raises:
            RPCError: The request failed, or the server has not found the namespace for 45 s.
        """
        query = f'ExecutionStatus = "Running" AND TaskQueue = "{SHARED_TASK_QUEUE}"'
        deadline = asyncio.get_running_loop().time() + _NAMESPACE_TIMEOUT_S
        while True:
            try:
                return [run async for run in self._client.list_workflows(query)]
            except RPCError as error:
                # A busy server that has just started reports a namespace as missing if reading it times out.
                if error.status != RPCStatusCode.NOT_FOUND or asyncio.get_running_loop().time() > deadline:
                    raise
            await asyncio.sleep(_NAMESPACE_RETRY_INTERVAL_S)

    async def recover(self, runs: Sequence[WorkflowExecution], concurrency: int = _CONCURRENCY) -> None:
        """Fail the stale activities of these runs, so that Temporal retries them immediately."""
        semaphore = asyncio.Semaphore(concurrency)

        async def recover_run(run: WorkflowExecution) -> int:
            async with semaphore:
                return await self._recover_run(run)

        recovered = sum(await asyncio.gather(*(recover_run(run) for run in runs)))
        if recovered:
            log.info("recovered activities of a previous process", activities=recovered)

    async def recover_slowly(self, runs: Sequence[WorkflowExecution]) -> None:
        """Recover low-priority runs with little concurrency. After an error, the rest is left to time out."""
        try:
            await self.recover(runs, _LOW_CONCURRENCY)
        except RPCError as error:
            log.warning("activity recovery failed; waiting for timeouts", problem=error.message)

    async def _recover_run(self, run: WorkflowExecution) -> int:
        found = await _describe(self._client, run)
        if found is None:
            return 0
        stale = [a.activity_id for a in found.pending_activities if self._is_stale(a)]
        await asyncio.gather(*(_fail_activity(self._client, run, activity) for activity in stale))
        return len(stale)

    def _is_stale(self, activity: PendingActivityInfo) -> bool:
        # An activity that awaits a retry still names its last worker. Failing it by ID would hit the next attempt,
        # which this process may have started in the meantime.
        is_waiting = activity.state == PendingActivityState.PENDING_ACTIVITY_STATE_SCHEDULED
        return not is_waiting and self._is_previous_process(activity.last_worker_identity)

    def _is_previous_process(self, worker_identity: str) -> bool:
        return worker_identity.startswith(f"{self._node}@") and worker_identity != self._client.identity


async def _describe(client: Client, run: WorkflowExecution) -> DescribeWorkflowExecutionResponse | None:
    """Describe a run, or return None if it no longer exists."""
    try:
        description = await client.get_workflow_handle(run.id, run_id=run.run_id).describe()
    except RPCError as error:
        if error.status != RPCStatusCode.NOT_FOUND:
            raise
        return None
    return description.raw_description


async def _fail_activity(client: Client, run: WorkflowExecution, activity_id: str) -> None:
    handle = client.get_async_activity_handle(workflow_id=run.id, run_id=run.run_id, activity_id=activity_id)
    # The context binds the failure's payload to this workflow.
    context = WorkflowSerializationContext(namespace=client.namespace, workflow_id=run.id)
    try:
        await handle.with_context(context).fail(
            ApplicationError("The node was restarted.", type="NodeRestarted", next_retry_delay=_RETRY_DELAY)
        )
    except RPCError as error:
        if error.status != RPCStatusCode.NOT_FOUND:
            raise
