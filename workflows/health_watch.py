"""The `HealthWatch` workflow. Workflow ID: `watch.{app}`. It runs while the application is deployed.

It restarts instances in place (same name, provider and spec), so healing does not need the application's lock and
does not wait for a deployment. It leaves alone only the instances that a change is starting or removing.
Instances that a self-healing provider restarts are only reported here, if they keep failing.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from datetime import timedelta
from functools import partial

from temporalio import workflow
from temporalio.exceptions import FailureError, is_cancelled_exception

from activities.errors import to_deployment_failure
from activities.instance_recovery import RecoveryActivities
from activities.options import RESTART_OPTIONS, SHARED_TASK_QUEUE, WATCH_OPTIONS, node_task_queue
from activities.watches import WatchActivities
from iarnet.models.activity_io import ProviderEventBatch, RestartInput, RestartResult
from iarnet.models.provider import ProviderEvent
from iarnet.models.watch_state import AutoRestartHold, HealthWatchState, RestartHistory
from iarnet.models.workflow_io import ChangeRequest
from workflows.runtime.interceptor import single_input_workflow_init
from workflows.runtime.restart_budget import RestartBudgets
from workflows.runtime.search_attributes import set_search_attributes
from workflows.runtime.workflow_id import require_workflow_id

_HOLD_CHECK_INTERVAL_S = 30.0
_HELD_INSTANCE_CHECK_INTERVAL_S = 5.0
_CHANGE_RETRY_DELAY_S = 10.0
_FIRST_MIGRATION_RETRY_S, _MAX_MIGRATION_RETRY_S = 30.0, 900.0
_MAX_MIGRATION_RETRIES = 100  # about a day
_FAILURE_EVENTS = ("died", "oom", "unhealthy", "removed")
_PLATFORM_REPORTS = ("crash-loop", "unavailable", "recovered")
# Task names. They contain a dot, so they cannot collide with restart tasks, which are named after instances.
_START_CHANGE_TASK = "start.change"
_RETRY_DELAY_TASK = "pause.change"
_HOLD_CHECK_TASK = "guard.holds"
_MIGRATION_RETRY_TASK = "pause.migration"


@workflow.defn
class HealthWatch:
    """Workflow that restarts an application's failed instances, and starts a change if that is not enough."""

    @single_input_workflow_init
    def __init__(self, state: HealthWatchState) -> None:
        self._app = state.app
        self._load_state(state)
        self._ended = False
        # Set when a change starts after the `end` signal: the application will run again and needs watching.
        self._resumed = False
        # Insertion-ordered, because the cancellation order must be deterministic for replay.
        self._tasks: dict[str, asyncio.Task[None]] = {}
        # Instances in crash-loop backoff. Their event stays pending, so continue-as-new is safe.
        self._backing_off: set[str] = set()

    def _load_state(self, state: HealthWatchState) -> None:
        self._holds: dict[str, AutoRestartHold] = {hold.run_id: hold for hold in state.holds}
        self._budgets = RestartBudgets(state.restarts)
        # Latest event per instance. More may arrive while it is being restarted or held.
        self._pending: dict[str, ProviderEvent] = {e.instance.name: e for e in state.pending}
        self._unreachable: set[str] = set(state.lost)
        self._pending_change: ChangeRequest | None = state.heal
        # Removed instances that only a change can recreate, with their events.
        self._missing: dict[str, ProviderEvent] = {}
        self._failed_migrations = state.failed_migrations
        self._retries_migration = state.retries_migration

    @workflow.run
    async def run(self, state: HealthWatchState) -> None:
        """Watch the application until the `end` signal, continuing as new when the history grows."""
        require_workflow_id(f"watch.{state.app}")
        set_search_attributes(app=state.app)
        while True:
            await self._watch()
            await self._cancel_tasks()
            if not self._resumed:
                return
            self._ended = self._resumed = False

    @workflow.signal
    def provider_events(self, batch: ProviderEventBatch) -> None:
        """Receive instance events, or notice that a provider became unreachable or active again."""
        self._pending |= {e.instance.name: e for e in batch.events if e.kind in _FAILURE_EVENTS + _PLATFORM_REPORTS}
        if batch.status:
            self._failed_migrations, self._retries_migration = 0, False
        if batch.status == "unreachable":
            self._unreachable.add(batch.provider_id)
            self._pending_change = self._build_migration()
        if batch.status == "active":
            self._unreachable.discard(batch.provider_id)
            self._pending_change = ChangeRequest(app=self._app, cause="heal", fetch=False)

    @workflow.signal
    def hold(self, hold: AutoRestartHold) -> None:
        """Acquire or release a change's hold. Held instances are not restarted."""
        if not hold.release:
            if self._ended and not self._resumed:
                # The old state refers to instances that no longer exist.
                self._load_state(HealthWatchState(app=self._app))
                self._resumed = True
            self._holds[hold.run_id] = hold
            return
        self._holds.pop(hold.run_id, None)
        self._budgets.prune(workflow.time())
        # The change may have recreated the missing instances, so look at them again before starting another.
        self._pending, self._missing = self._missing | self._pending, {}
        if hold.is_failed_migration and self._unreachable and self._failed_migrations < _MAX_MIGRATION_RETRIES:
            self._failed_migrations += 1
            self._retries_migration = True

    @workflow.signal
    def end(self) -> None:
        """Signal that the application was stopped or deleted."""
        self._ended, self._resumed = True, False

    @workflow.query
    def state(self) -> HealthWatchState:
        """Return the holds, restart history and pending events."""
        return self._snapshot_state()

    async def _watch(self) -> None:
        while not self._ended:
            workflow.set_current_details(self._render_details())
            # No timeout: a watch waits for work for as long as its application exists.
            await workflow.wait_condition(self._has_work)
            self._start_ready_tasks()
            if self._can_continue_as_new():
                await self._cancel_tasks()
                if not self._ended:
                    workflow.continue_as_new(self._snapshot_state())

    def _has_work(self) -> bool:
        unguarded = bool(self._holds) and _HOLD_CHECK_TASK not in self._tasks
        return (
            self._ended
            or unguarded
            or bool(self._actionable_events())
            or self._can_start_change()
            or self._needs_migration_timer()
            or self._can_continue_as_new()
        )

    def _actionable_events(self) -> list[ProviderEvent]:
        if any(hold.all_instances for hold in self._holds.values()):
            return []
        return [event for name, event in self._pending.items() if name not in self._tasks]

    def _can_start_change(self) -> bool:
        return (
            self._get_next_change() is not None
            and not self._holds
            and not self._tasks.keys() & {_START_CHANGE_TASK, _RETRY_DELAY_TASK}
        )

    def _get_next_change(self) -> ChangeRequest | None:
        if self._missing and not self._pending_change:
            return ChangeRequest(app=self._app, cause="heal", fetch=False)
        return self._pending_change

    def _needs_migration_timer(self) -> bool:
        return self._retries_migration and _MIGRATION_RETRY_TASK not in self._tasks

    def _can_continue_as_new(self) -> bool:
        """Check whether the history is long and no work is in progress that a new run would lose."""
        busy = self._tasks.keys() - {_RETRY_DELAY_TASK, _HOLD_CHECK_TASK, _MIGRATION_RETRY_TASK} - self._backing_off
        return workflow.info().is_continue_as_new_suggested() and not busy

    def _start_ready_tasks(self) -> None:
        if self._ended:
            return
        for event in self._actionable_events():
            del self._pending[event.instance.name]
            handle = self._handle_platform_report if event.kind in _PLATFORM_REPORTS else self._heal_instance
            self._start_task(event.instance.name, partial(handle, event))
        if self._can_start_change():
            self._start_task(_START_CHANGE_TASK, self._start_change)
        if self._holds and _HOLD_CHECK_TASK not in self._tasks:
            self._start_task(_HOLD_CHECK_TASK, self._expire_orphaned_holds)
        if self._needs_migration_timer():
            self._start_task(_MIGRATION_RETRY_TASK, self._retry_migration)

    def _start_task(self, name: str, work: Callable[[], Awaitable[None]]) -> None:
        task = asyncio.create_task(self._run_logging_errors(name, work))
        self._tasks[name] = task
        task.add_done_callback(lambda _: self._on_task_done(name))

    def _on_task_done(self, name: str) -> None:
        del self._tasks[name]
        workflow.set_current_details(self._render_details())

    async def _run_logging_errors(self, name: str, work: Callable[[], Awaitable[None]]) -> None:
        """Run a task and log its failure, so that it does not end the watch for other instances."""
        try:
            await work()
        except FailureError as error:
            if not is_cancelled_exception(error):
                _log_failure(name, error)

    async def _cancel_tasks(self) -> None:
        for task in list(self._tasks.values()):
            task.cancel()
        # No timeout: it waits only for the cancelled tasks and the running handlers.
        await workflow.wait_condition(lambda: not self._tasks and workflow.all_handlers_finished())

    async def _handle_platform_report(self, event: ProviderEvent) -> None:
        """Update the application's status for an instance that its platform restarts."""
        name, target = event.instance.name, _restart_input(self._app, event)
        if event.kind == "unavailable":
            target = target.model_copy(update={"reason": "unavailable", "detail": event.instance.message})
        if event.kind == "recovered":
            if self._budgets.is_crash_looping(name):
                await self._handle_healthy(name)
        elif not self._holds:  # the end of a change resets the status, and the monitor then reports again
            await self._report_crash_loop(target)

    async def _heal_instance(self, event: ProviderEvent) -> None:
        """Restart the instance until it is healthy again."""
        while latest := await self._wait_for_restart(event):
            event = latest
            result = await self._restart(_restart_input(self._app, event))
            # An activity that completes despite cancellation does not raise in its caller, so check the flag.
            if self._ended or await self._handle_result(event, result):
                return

    async def _wait_for_restart(self, event: ProviderEvent) -> ProviderEvent | None:
        """Wait until the next restart is due. Return the instance's latest event, or None if the watch ended."""
        if not await self._wait_for_release(event.instance.name):
            return None
        delay_s = self._budgets.consume(event.instance.name, workflow.time())
        if delay_s is None:
            await self._report_crash_loop(_restart_input(self._app, event))
            if self._ended:
                return None
            event = await self._back_off(event)
        elif delay_s:
            await asyncio.sleep(delay_s)
        return event if delay_s == 0 or await self._wait_for_release(event.instance.name) else None

    async def _wait_for_release(self, name: str) -> bool:
        """Wait until no change holds the instance. Return False if the watch has ended."""
        while await self._is_held(name) and not self._ended:
            with suppress(TimeoutError):
                await workflow.wait_condition(lambda: not self._holds, timeout=_HELD_INSTANCE_CHECK_INTERVAL_S)
        return not self._ended

    async def _is_held(self, name: str) -> bool:
        """Ask the running change about a failed instance. A signal per operation would slow every deployment."""
        for hold in list(self._holds.values()):
            if hold.all_instances or await workflow.execute_activity_method(
                WatchActivities.is_instance_held,
                args=[self._app, hold.run_id, name],
                task_queue=SHARED_TASK_QUEUE,
                **WATCH_OPTIONS,
            ):
                return True
        return False

    async def _back_off(self, event: ProviderEvent) -> ProviderEvent:
        """Wait out the crash-loop backoff, or until a change resets the budget.

        The event stays pending meanwhile, so it survives continue-as-new.
        """
        name = event.instance.name
        delay_s = self._budgets.backoff_s(name, workflow.time())
        self._pending.setdefault(name, event)
        self._backing_off.add(name)
        try:
            with suppress(TimeoutError):
                await workflow.wait_condition(lambda: not self._budgets.is_crash_looping(name), timeout=delay_s)
        finally:
            self._backing_off.discard(name)
        return self._pending.pop(name, event)

    async def _handle_result(self, event: ProviderEvent, result: RestartResult) -> bool:
        """Process a restart result and return whether to stop restarting.

        A crash-looping instance has recovered only if it is still healthy when its next restart is due.
        """
        name = event.instance.name
        if result.outcome == "restarted":
            return not self._budgets.is_crash_looping(name)
        if result.outcome == "gone":
            self._missing[name] = event
        if result.outcome == "ignored":
            await self._handle_healthy(name)
        return result.outcome != "failed"

    async def _report_crash_loop(self, target: RestartInput) -> None:
        """Report a crash loop, once until the instance recovers or a change resets its budget."""
        name = target.instance
        if self._budgets.is_crash_looping(name):
            return
        self._budgets.set_crash_looping(name)
        try:
            await workflow.execute_activity_method(
                WatchActivities.mark_degraded, target, task_queue=SHARED_TASK_QUEUE, **WATCH_OPTIONS
            )
        except FailureError:
            # Report it again next time. Releasing a hold may have cleared the flag meanwhile.
            if self._budgets.is_crash_looping(name):
                self._budgets.set_crash_looping(name, looping=False)
            raise

    async def _handle_healthy(self, name: str) -> None:
        """Handle an instance that needed no restart. Report recovery when the last crash loop ends."""
        if not self._budgets.is_crash_looping(name):
            self._budgets.refund(name)
            return
        self._budgets.reset(name)
        if not self._budgets.is_crash_looping():
            await workflow.execute_activity_method(
                WatchActivities.mark_recovered, self._app, task_queue=SHARED_TASK_QUEUE, **WATCH_OPTIONS
            )

    async def _restart(self, target: RestartInput) -> RestartResult:
        """Restart one instance. An unreachable provider counts as a failed restart."""
        try:
            return await workflow.execute_activity_method(
                RecoveryActivities.restart_instance,
                target,
                task_queue=await self._provider_queue(target.provider_id),
                summary=f"{target.component}: restart {target.instance} ({target.reason})",
                **RESTART_OPTIONS,
            )
        except FailureError as error:
            if is_cancelled_exception(error):
                raise
            return RestartResult(outcome="failed", detail=to_deployment_failure(error).message)

    async def _provider_queue(self, provider_id: str) -> str:
        home = await workflow.execute_local_activity_method(
            WatchActivities.get_home_node, provider_id, start_to_close_timeout=timedelta(seconds=10)
        )
        return node_task_queue(home)

    async def _start_change(self) -> None:
        """Start the pending healing change, or retry later if it cannot start now."""
        request, pending, missing = self._get_next_change(), self._pending_change, self._missing
        self._pending_change, self._missing = None, {}
        if request is None or await self._try_start_change(request) or self._ended:
            return
        self._pending_change, self._missing = self._pending_change or pending, missing | self._missing
        # The delay is a separate task that does not block continue-as-new. Otherwise a change that never starts would
        # grow the history without bound.
        self._start_task(_RETRY_DELAY_TASK, partial(workflow.sleep, _CHANGE_RETRY_DELAY_S))

    async def _try_start_change(self, request: ChangeRequest) -> bool:
        try:
            return await workflow.execute_activity_method(
                WatchActivities.start_change,
                request,
                task_queue=SHARED_TASK_QUEUE,
                summary=f"start change ({request.cause})",
                **WATCH_OPTIONS,
            )
        except FailureError as error:
            if is_cancelled_exception(error):
                raise
            _log_failure(_START_CHANGE_TASK, error)
            return False

    def _build_migration(self) -> ChangeRequest:
        # A rollback would target the same revision on the same providers, so what could be moved stays.
        avoided = tuple(sorted(self._unreachable))
        return ChangeRequest(app=self._app, cause="migrate", fetch=False, on_failure="hold", avoid_providers=avoided)

    async def _retry_migration(self) -> None:
        """Request the failed migration again after a backoff, unless a provider's status changes first."""
        delay_s = min(_FIRST_MIGRATION_RETRY_S * 2 ** (self._failed_migrations - 1), _MAX_MIGRATION_RETRY_S)
        try:
            await workflow.wait_condition(lambda: not self._retries_migration, timeout=delay_s)
        except TimeoutError:
            if self._retries_migration:
                self._retries_migration = False
                self._pending_change = self._pending_change or self._build_migration()

    async def _expire_orphaned_holds(self) -> None:
        """Drop the holds of terminated changes, which never release them, and request a recovery."""
        while self._holds and not self._ended:
            with suppress(TimeoutError):
                await workflow.wait_condition(lambda: not self._holds, timeout=_HOLD_CHECK_INTERVAL_S)
            for hold in list(self._holds.values()):
                if not await self._is_change_running(hold) and hold.run_id in self._holds:
                    del self._holds[hold.run_id]
                    self._pending_change = self._pending_change or ChangeRequest(
                        app=self._app, cause="recover", fetch=False
                    )

    async def _is_change_running(self, hold: AutoRestartHold) -> bool:
        return await workflow.execute_activity_method(
            WatchActivities.is_change_running,
            args=[self._app, hold.run_id],
            task_queue=SHARED_TASK_QUEUE,
            **WATCH_OPTIONS,
        )

    def _snapshot_state(self) -> HealthWatchState:
        return HealthWatchState(
            app=self._app,
            holds=tuple(self._holds.values()),
            restarts=tuple(self._budgets),
            pending=tuple(self._pending.values()),
            lost=tuple(sorted(self._unreachable)),
            heal=self._get_next_change(),
            failed_migrations=self._failed_migrations,
            retries_migration=self._retries_migration,
        )

    def _render_details(self) -> str:
        """Render the workflow's current details as Markdown for the Temporal web UI."""
        lines = [f"Watching **{self._app}**" + ("; a change is running" if self._holds else ""), ""]
        if self._unreachable:
            lines += [f"unreachable providers: {', '.join(sorted(self._unreachable))}", ""]
        if restarts := sorted(self._budgets, key=lambda r: r.instance):
            lines += ["| instance | restarts | state |", "|---|---|---|"]
            lines += [f"| {r.instance} | {len(r.times)} | {self._restart_status(r)} |" for r in restarts]
        return "\n".join(lines)

    def _restart_status(self, restarts: RestartHistory) -> str:
        if restarts.crash_looping:
            return "❌ crash loop"
        return "⏳ restarting" if restarts.instance in self._tasks else "✅ restarted"


def _restart_input(app: str, event: ProviderEvent) -> RestartInput:
    return RestartInput(
        app=app,
        component=event.instance.component,
        instance=event.instance.name,
        provider_id=event.instance.provider_id,
        reason="unhealthy" if event.kind == "unhealthy" else "died",
    )


def _log_failure(name: str, error: FailureError) -> None:
    workflow.logger.warning("%s: %s", name, to_deployment_failure(error).message)
