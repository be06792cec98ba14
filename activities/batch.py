"""Activity that makes the first attempt at many operations. The workflow retries unfinished ones individually."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import timedelta

from temporalio import activity
from temporalio.service import RPCError

from activities.errors import failure_to_application_error, redact_error, to_deployment_failure
from activities.heartbeat import auto_heartbeat
from activities.instances import InstanceActivities
from iarnet.errors import IarnetError
from iarnet.models.activity_io import BatchProgress, BatchStep, OperationBatch, OperationInput
from iarnet.models.deployment import DeploymentFailure
from iarnet.secrets.base import SecretStore

_PROGRESS_INTERVAL_S = 1.0


class BatchActivities:
    """Activities that execute a batch of plan operations."""

    def __init__(self, instances: InstanceActivities, secrets: SecretStore) -> None:
        self._secrets = secrets
        self._handlers: dict[str, Callable[[OperationInput], Awaitable[object]]] = {
            "pull": instances.pull_image,
            "deploy": instances.deploy_instance,
            "ready": instances.await_instance,
            "remove": instances.remove_instance,
        }

    @activity.defn
    async def execute_batch(self, batch: OperationBatch) -> BatchProgress:
        """Execute each operation as soon as its dependencies have succeeded.

        Progress is signaled to the workflow once a second, and the result carries the remaining steps. If an
        operation fails permanently, the activity raises that failure so that it is visible in the Temporal timeline.
        """
        unsent: list[BatchStep] = []
        started_at, started_s = activity.info().started_time, time.monotonic()

        def add_step(step: BatchStep) -> None:
            # Measured from the server's start time, so that it is comparable with the workflow's clock.
            now = started_at + timedelta(seconds=time.monotonic() - started_s)
            unsent.append(step.model_copy(update={"time": now}))

        reporter = asyncio.create_task(_report_periodically(batch.signal, unsent))
        try:
            async with auto_heartbeat():
                failures = await _BatchRun(batch, self._attempt, add_step).run()
        finally:
            reporter.cancel()
        if failures:
            await _signal_progress(batch.signal, unsent)
            raise failure_to_application_error(failures[0])
        return BatchProgress(steps=tuple(unsent))

    async def _attempt(self, op_input: OperationInput) -> BatchStep | None:
        """Attempt one operation and return its final step, or None if it should be retried."""
        operation = op_input.operation
        try:
            result = await self._handlers[operation.kind](op_input)
        except IarnetError as error:
            activity.logger.info("operation failed: %s", error.code)
            redact = await self._secrets.load_app_redactor(op_input.app)
            failure = to_deployment_failure(redact_error(error, redact))
            return None if error.retryable else BatchStep(operation=operation.id, state="failed", failure=failure)
        except Exception:
            activity.logger.exception("unexpected error")
            return None
        return BatchStep(operation=operation.id, state="done", note=result if isinstance(result, str) else "")


class _BatchRun:
    """One pass over the operations of a batch."""

    def __init__(
        self,
        batch: OperationBatch,
        attempt: Callable[[OperationInput], Awaitable[BatchStep | None]],
        on_step: Callable[[BatchStep], None],
    ) -> None:
        self._batch = batch
        self._attempt = attempt
        self._on_step = on_step
        self._failures: list[DeploymentFailure] = []
        self._tasks: dict[str, asyncio.Task[bool]] = {}

    async def run(self) -> list[DeploymentFailure]:
        """Run all operations and return the failures. On cancellation, wait for the cancelled operations."""
        async with asyncio.TaskGroup() as group:
            self._tasks = {
                each.operation.id: group.create_task(self._run_operation(each)) for each in self._batch.operations
            }
        return self._failures

    async def _run_operation(self, op_input: OperationInput) -> bool:
        if dependencies := [self._tasks[id] for id in op_input.operation.after if id in self._tasks]:
            await asyncio.wait(dependencies)
        stopped = self._failures and not self._batch.rolling_back
        if stopped or not all(each.result() for each in dependencies):
            return False
        self._on_step(BatchStep(operation=op_input.operation.id, state="started"))
        if (step := await self._attempt(op_input)) is None:
            return False
        self._on_step(step)
        if step.failure:
            self._failures.append(step.failure)
        return step.state == "done"


async def _report_periodically(signal: str, unsent: list[BatchStep]) -> None:
    while True:
        await asyncio.sleep(_PROGRESS_INTERVAL_S)
        await _signal_progress(signal, unsent)


async def _signal_progress(signal: str, unsent: list[BatchStep]) -> None:
    """Signal the unsent steps. On error they are kept for the next signal, so that work never waits for Temporal."""
    info = activity.info()
    run = activity.client().get_workflow_handle(info.workflow_id or "", run_id=info.workflow_run_id)
    if steps := tuple(unsent):
        with suppress(RPCError):
            await run.signal(signal, BatchProgress(steps=steps))
            del unsent[: len(steps)]
