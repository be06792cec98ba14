"""A change that pins components to another provider, and copies their volumes in the middle of its plan.

The source's instances are removed before the switch, and the target's are created after it. The switch is one
transaction that every later plan obeys, so at most one copy is ever writable (decision 0192).
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import datetime
from typing import Any, TypeVar

from temporalio import workflow
from temporalio.exceptions import FailureError

from activities.moves import MoveActivities
from activities.options import (
    COPY_VOLUMES_OPTIONS,
    FINISH_CHANGE_OPTIONS,
    LOCAL_ACTIVITY_OPTIONS,
    PREPARE_OPTIONS,
    REMOVE_OPTIONS,
    ActivityOptions,
    node_task_queue,
)
from iarnet.models.activity_io import ChangeKind, PrepareChangeInput
from iarnet.models.deployment import Deployment, DeploymentFailure, DeploymentStatus
from iarnet.models.move import FinishMoveInput, Move, MoveRequest, MoveStep, MoveStepInput, OpenMoveInput
from iarnet.models.plan import Operation, Plan
from iarnet.models.workflow_io import ChangeRequest, ChangeResult
from iarnet.planning.moves import require_requested_placement, select_image_operations, split_plan
from workflows.change.executor import PlanExecutor
from workflows.change.saga import ChangeSaga
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.actor import get_run_actor
from workflows.runtime.cancellation import raise_if_cancelled, shield_from_cancel

R = TypeVar("R")


class MoveSaga(ChangeSaga):
    """One run of a move. Its deployment is a migration of the running revision."""

    _move: Move

    def __init__(self, request: MoveRequest) -> None:
        # The target is not part of this request, which is stored: a retry must not repeat a move without its copy.
        change = ChangeRequest(
            app=request.app, cause="migrate", fetch=False, on_failure="rollback", may_add_capabilities=False
        )
        super().__init__("deploy", change)
        self._move_request = request
        self._has_changed_anything = False
        self._is_switched = False
        self._stopped_at: datetime | None = None
        self._helper_removal: asyncio.Task[None] | None = None

    async def _begin(self) -> Deployment:
        opening = OpenMoveInput(request=self._move_request, run_id=workflow.info().run_id, actor=get_run_actor())
        self._move = await workflow.execute_local_activity_method(
            MoveActivities.open_move, opening, **LOCAL_ACTIVITY_OPTIONS
        )
        return await super()._begin()

    async def _apply(self, deployment: Deployment) -> None:
        if self._move.plan.volumes:
            await self._record_step(deployment, "preparing")
            # Only a preview: it refuses an impossible move early, and a reservation could expire during the copy.
            self._plan = await self._prepare(deployment, self._request, "deploy", dry_run=True)
            await self._acquire_hold()
            await self._execute(deployment, select_image_operations(self._plan))
            self._enter_step("copying")
            await self._run_on_node(MoveActivities.copy_volumes, self._describe_step(deployment), "copy the volumes")
        await super()._apply(deployment)

    async def _prepare(
        self, deployment: Deployment, request: ChangeRequest, kind: ChangeKind, *, dry_run: bool = False
    ) -> Plan:
        move = self._move.plan
        pins = dict.fromkeys(move.components, move.target)
        prepare = PrepareChangeInput(deployment=deployment, request=request, kind=kind, pins=pins, dry_run=dry_run)
        plan = await self._request_plan(prepare, PREPARE_OPTIONS)
        require_requested_placement(plan, move)
        return plan

    async def _prepare_execution(self, deployment: Deployment, plan: Plan) -> Plan:
        self._has_changed_anything = True
        if not self._move.plan.volumes or self._is_switched:
            await self._record_step(deployment, "starting")
            return plan
        preparation, stop, rest = split_plan(plan, self._move.plan.components)
        await self._execute(deployment, preparation)
        await self._record_step(deployment, "stopping")
        self._stopped_at = workflow.now()
        await self._execute(deployment, stop)
        step = self._describe_step(deployment)
        self._enter_step("synchronizing")
        checksum = await self._run_on_node(MoveActivities.synchronize_volumes, step, "copy the rest")
        self._enter_step("verifying")
        verified = step.model_copy(update={"checksum": checksum})
        await self._run_on_node(MoveActivities.verify_volumes, verified, "verify the copy")
        self._enter_step("starting")
        await shield_from_cancel(self._switch(step))
        raise_if_cancelled()
        return rest

    async def _switch(self, step: MoveStepInput) -> None:
        await workflow.execute_local_activity_method(MoveActivities.switch_volumes, step, **LOCAL_ACTIVITY_OPTIONS)
        self._is_switched = True
        # Concurrently with the start, which it would delay. On a cluster, a helper may hold a claim on another node.
        self._helper_removal = asyncio.create_task(
            self._try_on_node(MoveActivities.remove_move_helpers, step, "remove the helpers")
        )

    async def _compensate(
        self, deployment: Deployment, status: DeploymentStatus, failure: DeploymentFailure | None
    ) -> tuple[DeploymentStatus, DeploymentFailure | None]:
        if not self._has_changed_anything:
            return "rolled-back" if status == "failed" else status, failure
        if self._is_switched and status == "failed" and not self._list_ready_times():
            # If this fails, the data stays on the target, and the rollback starts the components there.
            with suppress(FailureError):
                await self._return_to_source(deployment)
        if (change := self._move.placement_change) and not self._is_switched:
            deployment = deployment.model_copy(update={"previous_revision": change.previous_revision})
        return await super()._compensate(deployment, status, failure)

    async def _return_to_source(self, deployment: Deployment) -> None:
        """Undo the switch, unless a client may have written to the target."""
        step, target = self._describe_step(deployment), self._move.plan.target
        names = await workflow.execute_local_activity_method(
            MoveActivities.list_unused_instances, step, **LOCAL_ACTIVITY_OPTIONS
        )
        if names is None:
            return
        queue = node_task_queue(deployment.node)
        removals = (
            Operation(id=name, kind="remove", instance=name, provider_id=target, queue=queue) for name in names
        )
        await self._execute(
            deployment, Plan(app=deployment.app, revision=0, cause="rollback", operations=(*removals,))
        )
        await workflow.execute_local_activity_method(
            MoveActivities.switch_volumes_back, step, **LOCAL_ACTIVITY_OPTIONS
        )
        self._is_switched = False

    async def _finish(
        self, deployment: Deployment, status: DeploymentStatus, failure: DeploymentFailure | None, duration_s: float
    ) -> ChangeResult:
        if self._helper_removal:
            await self._helper_removal
        if self._move.plan.volumes:
            await self._try_on_node(MoveActivities.clean_up_move, self._describe_step(deployment), "clean up")
        ready_at = max(self._list_ready_times(), default=None) if status == "succeeded" else None
        finish = FinishMoveInput(
            move_id=self._move.id,
            outcome="succeeded" if status == "succeeded" else "failed" if failure else "cancelled",
            failure=failure,
            downtime_s=(ready_at - self._stopped_at).total_seconds() if ready_at and self._stopped_at else None,
        )
        await workflow.execute_local_activity_method(MoveActivities.finish_move, finish, **FINISH_CHANGE_OPTIONS)
        return await super()._finish(deployment, status, failure, duration_s)

    def _list_ready_times(self) -> list[datetime]:
        """Return when each instance of the moved components became healthy or completed, in any attempt."""
        operations = self._plan.operations if self._plan else ()
        early = {op.id for op in operations if op.until == "started"}
        return [
            span.finished_at
            for span in self.tracker.timeline.timeline.operations
            if span.kind in ("deploy", "ready") and span.component in self._move.plan.components
            if span.state == "succeeded" and span.finished_at and span.id not in early
        ]

    async def _record_step(self, deployment: Deployment, name: MoveStep) -> None:
        self._enter_step(name)
        await workflow.execute_local_activity_method(
            MoveActivities.record_move_step, args=[self._describe_step(deployment), name], **LOCAL_ACTIVITY_OPTIONS
        )

    async def _execute(self, deployment: Deployment, plan: Plan) -> None:
        executor = PlanExecutor(plan, deployment.id, deployment.epoch, lambda *_: None, self.held_instances)
        await executor.run()
        self._early_notes += executor.notes

    def _describe_step(self, deployment: Deployment) -> MoveStepInput:
        return MoveStepInput(move_id=self._move.id, deployment=deployment)

    async def _run_on_node(
        self,
        method: Callable[[Any, MoveStepInput], Awaitable[R]],
        step: MoveStepInput,
        summary: str,
        options: ActivityOptions = COPY_VOLUMES_OPTIONS,
    ) -> R:
        queue = node_task_queue(step.deployment.node)
        return await execute_on_node(queue, method, step, summary=summary, options=options)

    async def _try_on_node(
        self, method: Callable[[Any, MoveStepInput], Awaitable[None]], step: MoveStepInput, summary: str
    ) -> None:
        """Run a cleanup, which the node repeats in the background if it fails."""
        try:
            await self._run_on_node(method, step, summary, REMOVE_OPTIONS)
        except FailureError as error:
            workflow.logger.warning("%s failed: %s", summary, error.cause or error)
