"""The activities of the `RunTask` and `GpuClaim` workflows, and the client that notifies them."""

import asyncio
from datetime import timedelta

from temporalio import activity
from temporalio.client import Client
from temporalio.common import WorkflowIDConflictPolicy
from temporalio.service import RPCError, RPCStatusCode

from activities.errors import may_be_last_attempt
from activities.heartbeat import auto_heartbeat
from activities.options import SHARED_TASK_QUEUE
from iarnet.errors import NotFound, ProviderUnavailable
from iarnet.models.access import ACTOR_MEMO_KEY
from iarnet.models.claim import SubmitClaimInput
from iarnet.models.task import (
    AttemptStep,
    CollectOutputsRequest,
    RunTaskRequest,
    SubmitTaskInput,
    Task,
    TaskKind,
    TaskNotice,
    TaskResult,
)
from iarnet.runtime.local_health import sleep_real_time
from iarnet.tasks.claims import ClaimService
from iarnet.tasks.runner import TaskRunner
from iarnet.tasks.service import TaskService

# Rare, because a hundred tasks may run at once, and a request to stop arrives through the store.
_HEARTBEAT_INTERVAL_S = 10.0
_RPC_TIMEOUT = timedelta(seconds=30)
# Longer than that of other workflows. An array starts dozens at once, and on a busy machine, workflow tasks that time
# out are repeated faster than they complete. In return, a crash can delay a task's next step by this long.
_WORKFLOW_TASK_TIMEOUT = timedelta(seconds=30)
# Each takes a request with the row's `id`, and the signal `changed`.
_WORKFLOW_TYPES: dict[TaskKind, str] = {"task": "RunTask", "claim": "GpuClaim", "allocation": "RunTask"}


class TemporalTaskWorkflows:
    """Implements `TaskWorkflows`."""

    def __init__(self, client: Client) -> None:
        self._client = client

    async def notify(self, task: Task, notice: TaskNotice) -> None:
        """Signal the workflow with a signal-with-start."""
        try:
            await self._client.start_workflow(
                _WORKFLOW_TYPES[task.kind],
                RunTaskRequest(id=task.id),
                id=task.workflow_id,
                task_queue=SHARED_TASK_QUEUE,
                start_signal="changed",
                start_signal_args=[notice],
                static_summary=f"run the {task.spec.type} {task.kind} {task.spec.name or task.id}",
                task_timeout=_WORKFLOW_TASK_TIMEOUT,
                memo={ACTOR_MEMO_KEY: task.actor},
                rpc_timeout=_RPC_TIMEOUT,
            )
        except RPCError as error:
            raise _build_unavailable_error(error) from error

    async def notify_existing(self, workflow_id: str, notice: TaskNotice) -> None:
        """Signal the workflow's current run."""
        try:
            await self._client.get_workflow_handle(workflow_id).signal("changed", notice, rpc_timeout=_RPC_TIMEOUT)
        except RPCError as error:
            if error.status != RPCStatusCode.NOT_FOUND:
                raise _build_unavailable_error(error) from error

    async def collect_outputs(self, task: Task, actor: str, *, replace: bool) -> None:
        """Start the workflow."""
        request, policy = CollectOutputsRequest(id=task.id), WorkflowIDConflictPolicy
        try:
            await self._client.start_workflow(
                "CollectOutputs",
                request,
                id=request.workflow_id,
                task_queue=SHARED_TASK_QUEUE,
                id_conflict_policy=policy.TERMINATE_EXISTING if replace else policy.USE_EXISTING,
                static_summary=f"collect the outputs of the task {task.spec.name or task.id}",
                memo={ACTOR_MEMO_KEY: actor},
                rpc_timeout=_RPC_TIMEOUT,
            )
        except RPCError as error:
            raise _build_unavailable_error(error) from error

    async def list_open(self) -> set[str]:
        """Query Temporal's visibility store."""
        types = ", ".join(f'"{name}"' for name in sorted({*_WORKFLOW_TYPES.values()}))
        query = f'ExecutionStatus = "Running" AND WorkflowType IN ({types})'
        try:
            return {run.id async for run in self._client.list_workflows(query, rpc_timeout=_RPC_TIMEOUT)}
        except RPCError as error:
            raise _build_unavailable_error(error) from error


class TaskActivities:
    """Activities on tasks."""

    def __init__(self, service: TaskService, runner: TaskRunner) -> None:
        self._service = service
        self._runner = runner

    @activity.defn
    async def submit_task(self, request: SubmitTaskInput) -> None:
        """Queue the task of a workflow that was started directly in Temporal."""
        await self._service.submit_with_id(request.id, request.spec, request.actor)

    @activity.defn
    async def submit_claim(self, request: SubmitClaimInput) -> None:
        """Queue the claim of a workflow that was started directly in Temporal."""
        await ClaimService(self._service).create(request.spec, request.actor, claim_id=request.id)

    @activity.defn
    async def build_task_image(self, build_id: str) -> None:
        """Build the image for which a task or an array waits. A failed build fails the tasks, not the activity."""
        async with auto_heartbeat():
            await self._service.builds.build(build_id, may_be_last_attempt)

    @activity.defn
    async def stop_task(self, task_id: str) -> None:
        """Request that a task stops."""
        await self._service.stop(task_id)

    @activity.defn
    async def prepare_task_attempt(self, task_id: str) -> TaskResult:
        """Start the task's active attempt, if it has one. One that cannot start is ended."""
        return await self._run_step(task_id, "prepare")

    @activity.defn
    async def run_task_attempt(self, task_id: str) -> TaskResult:
        """Supervise the task's active attempt, and end it unless it leaves files to collect."""
        return await self._run_step(task_id, "run")

    @activity.defn
    async def collect_task_attempt(self, task_id: str) -> TaskResult:
        """Save the files of the task's active attempt, and end it."""
        return await self._run_step(task_id, "collect")

    async def _run_step(self, task_id: str, step: AttemptStep) -> TaskResult:
        heartbeats = asyncio.create_task(_send_heartbeats())
        try:
            task = await self._runner.run_attempt(task_id, until=step)
        except NotFound:  # it has finished and was removed
            return TaskResult(state="stopped", is_finished=True)
        finally:
            heartbeats.cancel()
        result = TaskResult(
            state=task.state, is_finished=task.is_finished, exit_code=task.exit_code, error=task.error
        )
        if attempt := task.active_attempt:
            return result.model_copy(update={"next_step": "collect" if attempt.outcome else "run"})
        return result


async def _send_heartbeats() -> None:
    while True:
        await sleep_real_time(_HEARTBEAT_INTERVAL_S)
        activity.heartbeat()


def _build_unavailable_error(error: RPCError) -> ProviderUnavailable:
    return ProviderUnavailable(f"Temporal does not respond: {error.message}", hint="Run `iarnet doctor`.")
