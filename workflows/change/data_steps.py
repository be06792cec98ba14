"""The steps that backups and restores share: running activities on the controlling node, and pausing instances."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from typing import Any, TypeVar

from temporalio import workflow

from activities.backups import BackupActivities, PauseActivities
from activities.errors import to_deployment_failure
from activities.instance_recovery import RecoveryActivities
from activities.node_selection import NodeSelectionActivities
from activities.options import (
    BACKUP_OPTIONS,
    FINISH_CHANGE_OPTIONS,
    LOCAL_ACTIVITY_OPTIONS,
    RESTART_OPTIONS,
    ActivityOptions,
    node_task_queue,
    with_rollback_deadline,
)
from activities.watches import WatchActivities
from iarnet.errors import InstanceFailed
from iarnet.models.activity_io import RestartInput
from iarnet.models.backup import BackupPlan, BackupResult, FinishInput, PauseInput, SavePartInput
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.watch_state import AutoRestartHold
from workflows.runtime.activity_calls import execute_on_node
from workflows.runtime.cancellation import is_cancel_requested, raise_if_cancelled

A = TypeVar("A")
R = TypeVar("R")


class DataSteps:
    """The steps of one run that holds an application's lock. `held_instances` backs the query of that name."""

    def __init__(self, app: str) -> None:
        self._app = app
        self._queue = ""
        self._paused: tuple[RestartInput, ...] = ()
        self._has_hold = False
        self.held_instances: set[str] = set()

    async def execute(
        self,
        method: Callable[[Any, A], Awaitable[R]],
        argument: A,
        summary: str,
        options: ActivityOptions = BACKUP_OPTIONS,
    ) -> R:
        """Execute an activity on the application's controlling node."""
        if not self._queue:
            node = await workflow.execute_local_activity_method(
                NodeSelectionActivities.select_node, **LOCAL_ACTIVITY_OPTIONS
            )
            self._queue = node_task_queue(node)
        return await execute_on_node(self._queue, method, argument, summary=summary, options=options)

    async def save_parts(self, plan: BackupPlan, users: Sequence[RestartInput]) -> None:
        """Stop the instances that use the volumes of a safety backup, and store those. The instances stay stopped."""
        if users:
            await self.execute(BackupActivities.check_backup_target, plan.id, "check the target")
            raise_if_cancelled()
            await self.pause(users)
        for source in plan.sources:
            await self._save_part(SavePartInput(backup_id=plan.id, source=source))

    async def finish_backup(self, id: str, failure: DeploymentFailure | None) -> BackupResult:
        """Record the result of a backup."""
        return await workflow.execute_local_activity_method(
            BackupActivities.finish_backup, FinishInput(id=id, failure=failure), **FINISH_CHANGE_OPTIONS
        )

    async def pause(self, instances: Sequence[RestartInput], options: ActivityOptions = BACKUP_OPTIONS) -> None:
        """Stop instances, and keep them stopped until `resume`.

        The hold makes the health watch postpone their events, and recover the application if this run is terminated.
        """
        self._paused = tuple(instances)
        self.held_instances.update(each.instance for each in instances)
        if not self._has_hold:
            self._has_hold = True
            hold = AutoRestartHold(run_id=workflow.info().run_id)
            await workflow.execute_local_activity_method(
                WatchActivities.ensure_watch, args=[self._app, hold], **LOCAL_ACTIVITY_OPTIONS
            )
        pause = PauseInput(app=self._app, instances=self._paused)
        await self.execute(PauseActivities.pause_instances, pause, "stop instances", options)

    async def resume(self) -> None:
        """Start all paused instances in order, and wait until each is healthy. Raises `InstanceFailed` afterward."""
        instances, self._paused = self._paused, ()
        if not instances:
            return
        await workflow.execute_local_activity_method(
            PauseActivities.unpause_instances, PauseInput(app=self._app, instances=instances), **FINISH_CHANGE_OPTIONS
        )
        problems = []
        for each in instances:
            options = with_rollback_deadline(RESTART_OPTIONS)
            result = await self.execute(
                RecoveryActivities.restart_instance, each, f"{each.component}: start", options
            )
            if result.outcome in ("failed", "gone"):
                problems.append(f"{each.component} did not start again. {result.detail}")
        if problems:
            raise InstanceFailed(problems[0], where=self._app, hint=f"See `iarnet logs {self._app}`.")

    async def release_hold(self) -> None:
        """Let the health watch heal the instances that are no longer paused."""
        if self._has_hold:
            self._has_hold = False
            hold = AutoRestartHold(run_id=workflow.info().run_id, release=True)
            await workflow.execute_local_activity_method(
                WatchActivities.signal_health_watch, args=[self._app, hold], **LOCAL_ACTIVITY_OPTIONS
            )

    async def _save_part(self, part: SavePartInput) -> None:
        raise_if_cancelled()
        summary = f"{part.source.component}: save {part.source.volume}"
        await self.execute(BackupActivities.save_backup_part, part, summary)


async def capture_failure(work: Awaitable[object]) -> DeploymentFailure | None:
    """Await `work`, and return why it failed or that it was cancelled, or None."""
    try:
        await work
    except (Exception, asyncio.CancelledError) as error:
        failure = to_deployment_failure(error)
        if is_cancel_requested() and (isinstance(error, asyncio.CancelledError) or failure.code == "CancelledError"):
            return DeploymentFailure(code="Cancelled", message="It was cancelled.", hint="Start it again.")
        return failure
    return None
