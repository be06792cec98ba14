"""Many operations in one activity: the first attempt at each. What it leaves open, its run tries one by one."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

from temporalio import activity
from temporalio.service import RPCError

from activities.errors import failure_of, redacted, typed
from activities.heartbeat import heartbeating
from activities.instances import Deploying
from iarnet.errors import IarnetError
from iarnet.models.activity_io import BatchProgress, OperationBatch, OperationInput, Step
from iarnet.models.workflow_io import Failure
from iarnet.secrets.base import Secrets

_TELL_S = 1.0


class Batching:
    def __init__(self, deploying: Deploying, secrets: Secrets) -> None:
        self._secrets = secrets
        self._effects: dict[str, Callable[[OperationInput], Awaitable[object]]] = {
            "pull": deploying.pull_image,
            "deploy": deploying.deploy_instance,
            "ready": deploying.await_instance,
            "remove": deploying.remove_instance,
        }

    @activity.defn
    async def execute_batch(self, batch: OperationBatch) -> BatchProgress:
        """Each as soon as those that it stands behind are done. Its run hears once a second what has happened, and
        of the rest by the result. It fails with the first of them that has, so that the timeline shows where."""
        untold: list[Step] = []
        telling = asyncio.create_task(_keep_telling(batch.signal, untold))
        try:
            async with heartbeating():
                failures = await _Pass(batch, self._attempt, untold.append).run()
        finally:
            telling.cancel()
        if failures:
            await _tell(batch.signal, untold)
            raise typed(failures[0])
        return BatchProgress(steps=tuple(untold))

    async def _attempt(self, effect: OperationInput) -> Step | None:
        """How it ended; None where another attempt may end otherwise."""
        operation = effect.operation
        try:
            await self._effects[operation.kind](effect)
        except IarnetError as error:
            activity.logger.info("refused: %s", error.code)
            failure = failure_of(redacted(error, self._secrets))
            return None if error.retryable else Step(operation=operation.id, state="failed", failure=failure)
        except Exception:
            activity.logger.exception("unexpected")
            return None
        return Step(operation=operation.id, state="done")


class _Pass:
    """Once through a batch."""

    def __init__(
        self,
        batch: OperationBatch,
        attempt: Callable[[OperationInput], Awaitable[Step | None]],
        note: Callable[[Step], None],
    ) -> None:
        self._batch = batch
        self._attempt = attempt
        self._note = note
        self._failures: list[Failure] = []
        self._tasks: dict[str, asyncio.Task[bool]] = {}

    async def run(self) -> list[Failure]:
        """Cancelled, it waits for what it has cancelled."""
        async with asyncio.TaskGroup() as group:
            self._tasks = {each.operation.id: group.create_task(self._done(each)) for each in self._batch.operations}
        return self._failures

    async def _done(self, effect: OperationInput) -> bool:
        if before := [self._tasks[id] for id in effect.operation.after if id in self._tasks]:
            await asyncio.wait(before)
        stopped = self._failures and not self._batch.rolling_back
        if stopped or not all(each.result() for each in before):
            return False
        self._note(Step(operation=effect.operation.id, state="started"))
        if (end := await self._attempt(effect)) is None:
            return False
        self._note(end)
        if end.failure:
            self._failures.append(end.failure)
        return end.state == "done"


async def _keep_telling(signal: str, untold: list[Step]) -> None:
    while True:
        await asyncio.sleep(_TELL_S)
        await _tell(signal, untold)


async def _tell(signal: str, untold: list[Step]) -> None:
    """What can't be told now is told with the next, or left open: the work does not wait for Temporal."""
    info = activity.info()
    run = activity.client().get_workflow_handle(info.workflow_id or "", run_id=info.workflow_run_id)
    if steps := tuple(untold):
        with suppress(RPCError):
            await run.signal(signal, BatchProgress(steps=steps))
            del untold[: len(steps)]
