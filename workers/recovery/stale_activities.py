"""What a node that was killed holds in Temporal: activities that wait for heartbeats, and runs for their task."""

import asyncio
import os
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from secrets import token_hex

import structlog
from google.protobuf.timestamp_pb2 import Timestamp
from temporalio.api.enums.v1 import PendingWorkflowTaskState
from temporalio.api.workflowservice.v1 import DescribeWorkflowExecutionResponse
from temporalio.client import Client, WorkflowExecution
from temporalio.exceptions import ApplicationError
from temporalio.service import RPCError, RPCStatusCode

from activities.options import QUEUE
from workers.recovery.stale_workflow_task import give_back

_AT_ONCE = 20
# Of a thousand that nobody waits for, so many may be in the way of what somebody asks for.
_LATER_AT_ONCE = 2
# Not the retry policy's pause, which grows with every restart of the node.
_PAUSE = timedelta(milliseconds=10)

log = structlog.get_logger()


def identity(node: str) -> str:
    """What a process of this node is called in Temporal. A container that starts again has the same processes, by
    their numbers."""
    return f"{node}@{os.getpid()}-{token_hex(4)}"


class Former:
    """The processes that this node was before, each of which had an `identity` of its own.

    `began`: when this one did, where it has Temporal to itself; None where other nodes' workers may be at it as well.
    """

    def __init__(self, client: Client, began: datetime | None) -> None:
        self._client = client
        self._began = began
        self._node = client.identity.rpartition("@")[0]

    async def runs(self) -> list[WorkflowExecution]:
        """All that are open: whichever node has set the attribute of one, its activities may be held here."""
        query = f'ExecutionStatus = "Running" AND TaskQueue = "{QUEUE}"'
        return [run async for run in self._client.list_workflows(query)]

    async def release(self, runs: Sequence[WorkflowExecution], at_once: int = _AT_ONCE) -> None:
        """Fail what they hold of these runs, so that it is taken up now and not after its timeout."""
        room = asyncio.Semaphore(at_once)

        async def release_run(run: WorkflowExecution) -> int:
            async with room:
                return await self._release(run)

        released = sum(await asyncio.gather(*(release_run(run) for run in runs)))
        if released:
            log.info("took over from a former process", tasks=released)

    async def release_later(self, runs: Sequence[WorkflowExecution]) -> None:
        """The same for those that nobody waits for; what can't be asked for goes on after its timeout."""
        try:
            await self.release(runs, _LATER_AT_ONCE)
        except RPCError as error:
            log.warning("what a former process held is left to its timeout", problem=error.message)

    async def _release(self, run: WorkflowExecution) -> int:
        found = await _described(self._client, run)
        if found is None:
            return 0
        held = [a.activity_id for a in found.pending_activities if self._held(a.last_worker_identity)]
        await asyncio.gather(*(_fail(self._client, run, activity) for activity in held))
        task = found.pending_workflow_task
        began = task.state == PendingWorkflowTaskState.PENDING_WORKFLOW_TASK_STATE_STARTED
        return len(held) + (began and await give_back(self._client, run, self._held))

    def _held(self, holder: str, since: Timestamp | None = None) -> bool:
        """Temporal does not say who has a task that has failed before."""
        if holder or self._began is None or since is None:
            return holder.startswith(f"{self._node}@") and holder != self._client.identity
        return since.ToDatetime(UTC) < self._began


async def _described(client: Client, run: WorkflowExecution) -> DescribeWorkflowExecutionResponse | None:
    """None of a run that has gone meanwhile."""
    try:
        description = await client.get_workflow_handle(run.id, run_id=run.run_id).describe()
    except RPCError as error:
        if error.status != RPCStatusCode.NOT_FOUND:
            raise
        return None
    return description.raw_description


async def _fail(client: Client, run: WorkflowExecution, activity_id: str) -> None:
    handle = client.get_async_activity_handle(workflow_id=run.id, run_id=run.run_id, activity_id=activity_id)
    try:
        await handle.fail(ApplicationError("the node was restarted", type="NodeRestarted", next_retry_delay=_PAUSE))
    except RPCError as error:
        if error.status != RPCStatusCode.NOT_FOUND:
            raise
