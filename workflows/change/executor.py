"""Carrying out a plan: each operation starts as soon as everything it stands behind has ended well."""

import asyncio
from collections.abc import Callable, Sequence
from typing import Any

from temporalio import workflow
from temporalio.exceptions import is_cancelled_exception

from activities.builds import Building
from activities.errors import failure_of
from activities.instances import Deploying
from activities.options import BUILD, DEPLOY, REMOVE, Options, undoing
from iarnet.errors import error_from
from iarnet.models.activity_io import OperationInput, Step, StepState
from iarnet.models.plan import Operation, Plan
from iarnet.models.workflow_io import ComponentPhase
from workflows.change.batch import attempt
from workflows.runtime.activity_calls import on_node

OnPhase = Callable[[Operation, ComponentPhase], None]

_BEGUN: dict[str, ComponentPhase] = {
    "build": "building",
    "pull": "pulling",
    "serve": "starting",
    "deploy": "starting",
    "ready": "starting",
    "commit": "starting",
    "remove": "removing",
    "release": "removing",
}


class Execution:
    """One pass over a plan. `begun` holds the IDs of what was begun, `failed` the operations that failed and may have
    left something, in their order; `ends` all that have ended, and whether well.

    `undoing`: the plan takes a change back. One failure then keeps nothing from the rest but what stands behind it,
    and each operation has a deadline instead of a number of attempts.
    """

    def __init__(
        self, plan: Plan, deployment_id: str, epoch: int, on_phase: OnPhase, *, undoing: bool = False
    ) -> None:
        self.plan = plan
        self._deployment_id = deployment_id
        self._epoch = epoch
        self._on_phase = on_phase
        self._undoing = undoing
        self._operations = {op.id: op for op in plan.operations}
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._batches: dict[str, asyncio.Task[None]] = {}
        self._states: dict[str, StepState] = {}
        self._failure: BaseException | None = None
        self.begun: set[str] = set()
        self.failed: list[Operation] = []
        self.ends: list[tuple[Operation, bool]] = []

    async def run(self) -> None:
        """Raises the first failure, once everything that had begun has ended: nothing goes on behind its back.

        What has begun is let finish, so that a retry finds it done; what has not begun does not begin. Cancelled, it
        cancels what runs and waits for that, too.
        """
        batches = self.plan.batches
        self._batches = {
            id: task for ids in batches for task in [asyncio.create_task(self._batch(ids))] for id in ids
        }
        self._tasks = {op.id: asyncio.create_task(self._alone(op)) for op in self.plan.operations}
        await asyncio.gather(*self._tasks.values(), *dict.fromkeys(self._batches.values()), return_exceptions=True)
        if self._failure:
            raise self._failure

    @property
    def missing(self) -> list[Operation]:
        """What has not ended well."""
        return [op for op in self.plan.operations if self._states.get(op.id) != "done"]

    async def _batch(self, ids: Sequence[str]) -> None:
        operations = [self._operations[id] for id in ids]
        if await self._may_begin([id for op in operations for id in op.after if id not in ids]):
            self.begun.update(ids)  # which of them were is not known of one that is cut short
            await attempt([self._effect(op) for op in operations], self._hear, undoing=self._undoing)

    def _hear(self, step: Step) -> None:
        operation = self._operations[step.operation]
        if self._states.get(operation.id) in ("done", "failed"):
            return
        if step.state == "started":
            self._begin(operation)
        else:
            self._end(operation, error_from(step.failure.model_dump()) if step.failure else None)

    async def _alone(self, operation: Operation) -> None:
        """Unless its batch has brought it to an end. What that has begun is finished, whatever else has failed."""
        if batch := self._batches.get(operation.id):
            await workflow.wait([batch])
        state = self._states.get(operation.id)
        if not (state == "started" if state else await self._may_begin(operation.after)):
            return
        self._begin(operation)
        try:
            await self._carry_out(operation)
        except (Exception, asyncio.CancelledError) as error:
            # Also when it was cancelled: whoever waits for this one must not wait for ever.
            self._end(operation, error)
        else:
            self._end(operation)

    async def _may_begin(self, after: Sequence[str]) -> bool:
        # No deadline of its own: each operation that it waits for has one. And no condition: all of those that wait
        # would be asked after each event.
        if before := [self._tasks[id] for id in dict.fromkeys(after) if id in self._tasks]:
            await workflow.wait(before)
        stopped = self._failure is not None and not self._undoing
        return not stopped and all(self._states.get(id) == "done" for id in after)

    def _begin(self, operation: Operation) -> None:
        self.begun.add(operation.id)
        self._states[operation.id] = "started"
        self._on_phase(operation, _BEGUN[operation.kind])

    def _end(self, operation: Operation, error: BaseException | None = None) -> None:
        self._states[operation.id] = "done" if error is None else "failed"
        self.ends.append((operation, error is None))
        if error is None:
            self._on_phase(operation, _ended(operation))
            return
        self._failure = self._failure or error
        if not is_cancelled_exception(error):
            if failure_of(error).code != "SpecMismatch":  # what is not ours is not ours to remove
                self.failed.append(operation)
            self._on_phase(operation, "failed")

    async def _carry_out(self, operation: Operation) -> None:
        if operation.kind == "commit":
            return
        method, options = _METHODS[operation.kind]
        options = undoing(options) if self._undoing else options
        await on_node(operation.queue, method, self._effect(operation), summary=_summary(operation), options=options)

    def _effect(self, operation: Operation) -> OperationInput:
        return OperationInput(
            app=self.plan.app, deployment_id=self._deployment_id, epoch=self._epoch, operation=operation
        )


_METHODS: dict[str, tuple[Any, Options]] = {
    "build": (Building.build_image, BUILD),
    "pull": (Deploying.pull_image, DEPLOY),
    "serve": (Deploying.serve_app, REMOVE),
    "deploy": (Deploying.deploy_instance, DEPLOY),
    "ready": (Deploying.await_instance, DEPLOY),
    "remove": (Deploying.remove_instance, REMOVE),
    "release": (Deploying.release_provider, REMOVE),
}


def _ended(operation: Operation) -> ComponentPhase:
    if operation.kind in ("remove", "release"):
        return "removed"
    if operation.kind in ("build", "pull"):
        return "waiting"
    return "completed" if operation.until == "completed" else "healthy"


def _summary(operation: Operation) -> str:
    what = operation.instance or operation.provider_id or operation.component
    reason = f" ({operation.reason})" if operation.reason else ""
    return f"{operation.kind} {what}{reason}"
