"""Plan execution: each operation starts as soon as all of its dependencies have succeeded."""

import asyncio
from collections.abc import Callable, Sequence
from datetime import datetime
from textwrap import shorten
from typing import Any

from temporalio import workflow
from temporalio.exceptions import is_cancelled_exception

from activities.builds import BuildActivities
from activities.errors import to_deployment_failure
from activities.instances import InstanceActivities
from activities.options import (
    BUILD_OPTIONS,
    DEPLOY_OPTIONS,
    MEMBER_COMMAND_OPTIONS,
    REMOVE_INSTANCE_OPTIONS,
    REMOVE_OPTIONS,
    ActivityOptions,
    with_rollback_deadline,
)
from iarnet.errors import error_from_details
from iarnet.models.activity_io import BatchStep, BatchStepState, OperationInput
from iarnet.models.deployment import ComponentPhase, DeploymentFailure, OperationState
from iarnet.models.instance import Instance
from iarnet.models.plan import Operation, Plan
from iarnet.planning.member_order import PROMOTE_OPERATION_ID
from workflows.change.batch import MAX_SUMMARY_LENGTH, run_operation_batch
from workflows.runtime.activity_calls import execute_on_node

PhaseCallback = Callable[[Operation, ComponentPhase], None]
StateCallback = Callable[[Operation, OperationState, datetime], None]
FailureCallback = Callable[[Operation, DeploymentFailure], None]

_START_PHASES: dict[str, ComponentPhase] = {
    "build": "building",
    "pull": "pulling",
    "serve": "starting",
    "deploy": "starting",
    "ready": "starting",
    "exec": "starting",
    "commit": "starting",
    "step-down": "removing",
    "remove": "removing",
    "release": "removing",
}


class PlanExecutor:
    """Executes a plan once.

    With `rolling_back`, a failure blocks only the operations that depend on it, and each operation is retried until a
    deadline instead of for a number of attempts.

    `held` is updated in place with the names of the instances that must not be healed: each is added when its
    creation or removal starts, and dropped when it is ready or gone. One that failed to start stays.

    Attributes:
        started: IDs of the operations that were started.
        failed: Operations that failed and may have left something behind, in order of failure.
        results: Each finished operation, with whether it succeeded.
        notes: Notes for the user from finished operations, such as a forced kill.
    """

    def __init__(
        self,
        plan: Plan,
        deployment_id: str,
        epoch: int,
        on_phase: PhaseCallback,
        held: set[str],
        *,
        rolling_back: bool = False,
        on_state: StateCallback = lambda *_: None,
        on_failure: FailureCallback = lambda *_: None,
    ) -> None:
        self.plan = plan
        self._deployment_id = deployment_id
        self._epoch = epoch
        self._on_phase = on_phase
        self._on_state = on_state
        self._on_failure = on_failure
        self._held = held
        self._rolling_back = rolling_back
        self._operations = {op.id: op for op in plan.operations}
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._batches: dict[str, asyncio.Task[None]] = {}
        self._states: dict[str, BatchStepState] = {}
        self._failure: BaseException | None = None
        self.started: set[str] = set()
        self.failed: list[Operation] = []
        self.results: list[tuple[Operation, bool]] = []
        self.notes: list[str] = []

    async def run(self) -> None:
        """Execute the plan and raise the first failure, but only after all started operations have ended.

        After a failure, started operations are allowed to finish so that a retry finds them done, and no new ones
        start. On cancellation, running operations are cancelled and awaited.
        """
        batches = self.plan.batches
        self._batches = {
            id: task for ids in batches for task in [asyncio.create_task(self._run_batch(ids))] for id in ids
        }
        self._tasks = {op.id: asyncio.create_task(self._run_operation(op)) for op in self.plan.operations}
        await asyncio.gather(*self._tasks.values(), *dict.fromkeys(self._batches.values()), return_exceptions=True)
        if self._failure:
            raise self._failure

    def cancel_builds(self) -> None:
        """Cancel the running builds. `run` waits until they have stopped."""
        for operation in self.plan.operations:
            if operation.kind == "build" and self._states.get(operation.id) == "started":
                self._tasks[operation.id].cancel()

    @property
    def unfinished(self) -> list[Operation]:
        """Operations that have not succeeded."""
        return [op for op in self.plan.operations if self._states.get(op.id) != "done"]

    async def _run_batch(self, ids: Sequence[str]) -> None:
        operations = [self._operations[id] for id in ids]
        if await self._await_dependencies([id for op in operations for id in op.after if id not in ids]):
            self.started.update(ids)  # if the batch is interrupted, any of them may have started
            self._held.update(op.instance for op in operations if op.instance)
            await run_operation_batch(
                [self._activity_input(op) for op in operations], self._on_batch_step, rolling_back=self._rolling_back
            )

    def _on_batch_step(self, step: BatchStep) -> None:
        operation = self._operations[step.operation]
        if self._states.get(operation.id) in ("done", "failed"):
            return
        if step.note:
            self.notes.append(step.note)
        if step.state == "started":
            self._mark_started(operation, step.time)
        else:
            error = error_from_details(step.failure.model_dump()) if step.failure else None
            self._mark_finished(operation, error, step.time)

    async def _run_operation(self, operation: Operation) -> None:
        """Run an operation as its own activity, unless its batch has finished it.

        An operation that the batch started is completed even if another one has failed.
        """
        if batch := self._batches.get(operation.id):
            # No timeout: the batch has one.
            await workflow.wait([batch])
        state = self._states.get(operation.id)
        if not (state == "started" if state else await self._await_dependencies(operation.after)):
            return
        self._mark_started(operation)
        try:
            await self._execute(operation)
        except (Exception, asyncio.CancelledError) as error:
            # Includes cancellation, so that dependent operations do not wait forever.
            self._mark_finished(operation, error)
        else:
            self._mark_finished(operation)

    async def _await_dependencies(self, after: Sequence[str]) -> bool:
        # `wait_condition` would evaluate the condition of every waiting operation after each event.
        if dependencies := [self._tasks[id] for id in dict.fromkeys(after) if id in self._tasks]:
            # No timeout: every dependency has one.
            await workflow.wait(dependencies)
        stopped = self._failure is not None and not self._rolling_back
        return not stopped and all(self._states.get(id) == "done" for id in after)

    def _mark_started(self, operation: Operation, time: datetime | None = None) -> None:
        self._on_state(operation, "running", time or workflow.now())
        self.started.add(operation.id)
        if operation.instance and not operation.command:  # a member that dies during a command is restarted
            self._held.add(operation.instance)
        self._states[operation.id] = "started"
        self._on_phase(operation, _START_PHASES[operation.kind])

    def _mark_finished(
        self, operation: Operation, error: BaseException | None = None, time: datetime | None = None
    ) -> None:
        self._on_state(operation, _final_state(error), time or workflow.now())
        self._states[operation.id] = "done" if error is None else "failed"
        self.results.append((operation, error is None))
        if error is None:
            if operation.until != "started":
                self._held.discard(operation.instance)
            self._on_phase(operation, _final_phase(operation))
            return
        self._failure = self._failure or error
        if not is_cancelled_exception(error):
            failure = to_deployment_failure(error)
            if failure.code != "SpecMismatch":  # never remove an unmanaged container
                self.failed.append(operation)
            self._on_failure(operation, failure)
        elif operation.kind == "build":
            self._on_phase(operation, "cancelled")

    async def _execute(self, operation: Operation) -> None:
        if operation.kind == "commit":
            return
        method, options = _ACTIVITIES[operation.kind]
        options = with_rollback_deadline(options) if self._rolling_back else options
        result = await execute_on_node(
            operation.queue, method, self._activity_input(operation), summary=_summarize(operation), options=options
        )
        if isinstance(result, str):
            self.notes.append(result)
        elif isinstance(result, Instance):
            self.notes += [note for note in result.notes if note not in self.notes]

    def _activity_input(self, operation: Operation) -> OperationInput:
        return OperationInput(
            app=self.plan.app, deployment_id=self._deployment_id, epoch=self._epoch, operation=operation
        )


_ACTIVITIES: dict[str, tuple[Any, ActivityOptions]] = {
    "build": (BuildActivities.build_image, BUILD_OPTIONS),
    "pull": (InstanceActivities.pull_image, DEPLOY_OPTIONS),
    "serve": (InstanceActivities.serve_app, REMOVE_OPTIONS),
    "deploy": (InstanceActivities.deploy_instance, DEPLOY_OPTIONS),
    "ready": (InstanceActivities.await_instance, DEPLOY_OPTIONS),
    "exec": (InstanceActivities.run_member_command, MEMBER_COMMAND_OPTIONS),
    "step-down": (InstanceActivities.run_member_command, MEMBER_COMMAND_OPTIONS),
    "remove": (InstanceActivities.remove_instance, REMOVE_INSTANCE_OPTIONS),
    "release": (InstanceActivities.release_provider, REMOVE_OPTIONS),
}


def _final_state(error: BaseException | None) -> OperationState:
    if error is None:
        return "succeeded"
    return "cancelled" if is_cancelled_exception(error) else "failed"


def _final_phase(operation: Operation) -> ComponentPhase:
    if operation.kind in ("remove", "release"):
        return "removed"
    if operation.kind in ("build", "pull", "step-down") or operation.id == PROMOTE_OPERATION_ID:
        return "waiting"
    return "completed" if operation.until == "completed" else "healthy"


def _summarize(operation: Operation) -> str:
    """Return the label of an operation in Temporal's timeline, which starts with its component."""
    component = f"{operation.component}: " if operation.component else ""
    target = operation.instance or (f"on {operation.provider_id}" if operation.provider_id else "image")
    reason = f" ({operation.reason})" if operation.reason else ""
    return shorten(f"{component}{operation.kind} {target}{reason}", MAX_SUMMARY_LENGTH, placeholder=" ...")
