"""`HealthWatch`, under the ID `watch.{app}`, while the app is deployed.

It is the only one that may restart an instance outside of a change, in place: same name, provider and spec. So
healing needs no lock and never waits for a deployment; a change first takes the components it touches (`hold`).
"""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from datetime import timedelta
from functools import partial

from temporalio import workflow
from temporalio.exceptions import FailureError, is_cancelled_exception

from activities.errors import application_error, failure_of
from activities.options import LOOK, MEND, QUEUE, WATCH, node_queue
from activities.watches import Watching
from iarnet.errors import InstanceFailed
from iarnet.models.activity_io import (
    HealthWatchState,
    Hold,
    ProviderEventBatch,
    RestartHistory,
    RestartInput,
    RestartResult,
)
from iarnet.models.provider import ProviderEvent
from iarnet.models.workflow_io import ChangeRequest, RestartRequest
from workflows.runtime.interceptor import one_input
from workflows.runtime.restart_budget import Budgets
from workflows.runtime.search_attributes import found_by
from workflows.runtime.workflow_id import require_id

_HOLD_CHECK_S = 30.0
_BUSY_S = 10.0
_BAD = ("died", "oom", "unhealthy", "removed")
# Names of tasks besides those of instances, which have dashes and no dots.
_CHANGE = "start.change"
_PAUSE = "pause.change"
_GUARD = "guard.holds"


@workflow.defn
class HealthWatch:
    @one_input
    def __init__(self, state: HealthWatchState) -> None:
        self._app = state.app
        self._know(state)
        self._asked: set[str] = set()
        self._ended = False
        # A change began after the end: the app will run, and wants to be watched.
        self._wanted = False
        # In the order in which they began: the order in which they are cancelled must be the same in a replay.
        self._tasks: dict[str, asyncio.Task[None]] = {}
        # Instances whose task only waits, while their event is pending.
        self._resting: set[str] = set()

    def _know(self, state: HealthWatchState) -> None:
        self._holds: dict[str, Hold] = {hold.run_id: hold for hold in state.holds}
        self._budgets = Budgets(state.restarts)
        # The newest of each instance: while it is mended, or held, more may happen to it.
        self._pending: dict[str, ProviderEvent] = {e.instance.name: e for e in state.pending}
        self._lost: set[str] = set(state.lost)
        self._heal: ChangeRequest | None = state.heal

    @workflow.run
    async def run(self, state: HealthWatchState) -> None:
        require_id(f"watch.{state.app}")
        found_by(app=state.app)
        while True:
            await self._watch()
            await self._finish_up()
            if not self._wanted:
                return
            self._ended = self._wanted = False

    @workflow.signal
    def provider_events(self, news: ProviderEventBatch) -> None:
        """Instances changed on a provider, or the provider itself went or came back."""
        self._pending |= {e.instance.name: e for e in news.events if e.kind in _BAD}
        if news.status == "unreachable":
            self._lost.add(news.provider_id)
            self._heal = ChangeRequest(
                app=self._app, cause="migrate", fetch=False, avoid_providers=tuple(sorted(self._lost))
            )
        if news.status == "active":
            self._lost.discard(news.provider_id)
            self._heal = ChangeRequest(app=self._app, cause="heal", fetch=False)

    @workflow.signal
    def hold(self, hold: Hold) -> None:
        """A change takes components, or gives them back; what it holds is not mended meanwhile."""
        if not hold.release:
            if self._ended and not self._wanted:
                # What was known is of instances that are gone.
                self._know(HealthWatchState(app=self._app))
                self._wanted = True
            self._holds[hold.run_id] = hold
            return
        self._holds.pop(hold.run_id, None)
        self._budgets.renew(workflow.time())

    @workflow.signal
    def end(self) -> None:
        """The app is stopped or deleted."""
        self._ended, self._wanted = True, False

    @workflow.update
    async def restart(self, request: RestartRequest) -> int:
        """Restart instances in place, replicas in turn; how many. Fails when one does not come up again."""
        targets = await workflow.execute_activity_method(
            Watching.list_restart_targets, args=[self._app, request.component], task_queue=QUEUE, **LOOK
        )
        # Its end is what was asked for, and no reason to restart it once more.
        asked = {mend.instance for mend in targets} - self._asked
        self._asked |= asked
        rows = _replicas(targets)
        try:
            ended = await asyncio.gather(*(self._restart_in_turn(row) for row in rows))
        finally:
            self._asked -= asked
        failed = [each for each in ended if each]
        if failed:
            raise application_error(
                InstanceFailed(
                    f"{', '.join(mend.instance for mend, _ in failed)} did not come up again: {failed[0][1]}",
                    component=failed[0][0].component,
                    hint=f"iarnet logs {self._app}",
                )
            )
        return len(targets)

    @workflow.query
    def state(self) -> HealthWatchState:
        return self._state()

    async def _watch(self) -> None:
        while not self._ended:
            workflow.set_current_details(self._details())
            await workflow.wait_condition(self._has_work)
            self._begin_what_can_be()
            if self._may_renew():
                await self._finish_up()
                if not self._ended:
                    workflow.continue_as_new(self._state())

    def _has_work(self) -> bool:
        unguarded = bool(self._holds) and _GUARD not in self._tasks
        return self._ended or unguarded or bool(self._free()) or self._may_change() or self._may_renew()

    def _free(self) -> list[ProviderEvent]:
        held = self._held()
        busy = self._tasks.keys() | self._asked
        return [e for name, e in self._pending.items() if name not in busy and e.instance.component not in held]

    def _held(self) -> set[str]:
        return {component for hold in self._holds.values() for component in hold.components}

    def _may_change(self) -> bool:
        return self._heal is not None and not self._holds and not self._tasks.keys() & {_CHANGE, _PAUSE}

    def _may_renew(self) -> bool:
        """The history is long, and nothing is under way that a new run would not know of."""
        busy = self._tasks.keys() - {_PAUSE, _GUARD} - self._resting
        return workflow.info().is_continue_as_new_suggested() and not busy

    def _begin_what_can_be(self) -> None:
        if self._ended:
            return
        for event in self._free():
            del self._pending[event.instance.name]
            self._begin(event.instance.name, partial(self._mend, event))
        if self._may_change():
            self._begin(_CHANGE, self._start_change)
        if self._holds and _GUARD not in self._tasks:
            self._begin(_GUARD, self._guard)

    def _begin(self, name: str, work: Callable[[], Awaitable[None]]) -> None:
        task = asyncio.create_task(self._carefully(name, work))
        self._tasks[name] = task
        task.add_done_callback(lambda _: self._forget(name))

    def _forget(self, name: str) -> None:
        del self._tasks[name]
        workflow.set_current_details(self._details())

    async def _carefully(self, name: str, work: Callable[[], Awaitable[None]]) -> None:
        """What goes wrong with one thing must not end the watch over all others, nor go unheard."""
        try:
            await work()
        except FailureError as error:
            if not is_cancelled_exception(error):
                _tell(name, error)

    async def _finish_up(self) -> None:
        for task in list(self._tasks.values()):
            task.cancel()
        await workflow.wait_condition(lambda: not self._tasks and workflow.all_handlers_finished())

    def _is_over(self) -> bool:
        """Asked after an activity: one that ends well although it was cancelled leaves its caller uncancelled."""
        return self._ended

    async def _mend(self, event: ProviderEvent) -> None:
        """Until it is well again."""
        while newest := await self._next(event):
            event = newest
            mended = await self._restart(_order(self._app, event))
            if self._is_over() or await self._is_done(event.instance.name, mended):
                return

    async def _next(self, event: ProviderEvent) -> ProviderEvent | None:
        """When the next restart is due: the newest that has happened to the instance."""
        pause = self._budgets.take(event.instance.name, workflow.time())
        if pause is None:
            await self._give_up(_order(self._app, event))
            if self._ended:
                return None
            event = await self._rest(event)
        elif pause:
            await asyncio.sleep(pause)
        await workflow.wait_condition(lambda: event.instance.component not in self._held())
        return event

    async def _rest(self, event: ProviderEvent) -> ProviderEvent:
        """A pause, unless a change gives the instance another chance. Its event is pending: a new run knows of it."""
        name = event.instance.name
        pause = self._budgets.pause_s(name, workflow.time())
        self._pending.setdefault(name, event)
        self._resting.add(name)
        try:
            with suppress(TimeoutError):
                await workflow.wait_condition(lambda: not self._budgets.given_up(name), timeout=pause)
        finally:
            self._resting.discard(name)
        return self._pending.pop(name, event)

    async def _is_done(self, name: str, mended: RestartResult) -> bool:
        """What kept failing is well when it has been so since its last restart."""
        if mended.outcome == "restarted":
            return not self._budgets.given_up(name)
        if mended.outcome == "gone":
            self._heal = self._heal or ChangeRequest(app=self._app, cause="heal", fetch=False)
        if mended.outcome == "ignored":
            await self._take_back(name)
        return mended.outcome != "failed"

    async def _give_up(self, mend: RestartInput) -> None:
        """Said once, until it is well or a change gives it another chance."""
        name = mend.instance
        if self._budgets.given_up(name):
            return
        self._budgets.give_up(name)
        try:
            await workflow.execute_activity_method(Watching.mark_degraded, mend, task_queue=QUEUE, **WATCH)
        except FailureError:
            # Said the next time, then. A release may have cleared it meanwhile.
            if self._budgets.given_up(name):
                self._budgets.give_up(name, given_up=False)
            raise

    async def _take_back(self, name: str) -> None:
        """Nothing is wrong with it, after all or any more. The last of those that were given up is said."""
        if not self._budgets.given_up(name):
            self._budgets.give_back(name)
            return
        self._budgets.forget(name)
        if not self._budgets.given_up():
            await workflow.execute_activity_method(Watching.mark_recovered, self._app, task_queue=QUEUE, **WATCH)

    async def _restart_in_turn(self, mends: Sequence[RestartInput]) -> tuple[RestartInput, str] | None:
        """The first that does not come up again, and why. The others are left alone: they may be all that serves."""
        for mend in mends:
            mended = await self._restart(mend)
            if mended.outcome == "failed":
                return mend, mended.detail
        return None

    async def _restart(self, mend: RestartInput) -> RestartResult:
        """A provider that can't be asked counts as a restart that did not help."""
        try:
            return await workflow.execute_activity_method(
                Watching.restart_instance,
                mend,
                task_queue=await self._queue(mend.provider_id),
                summary=f"restart {mend.instance}: {mend.reason}",
                **MEND,
            )
        except FailureError as error:
            if is_cancelled_exception(error):
                raise
            return RestartResult(outcome="failed", detail=failure_of(error).message)

    async def _queue(self, provider_id: str) -> str:
        home = await workflow.execute_local_activity_method(
            Watching.get_home_node, provider_id, start_to_close_timeout=timedelta(seconds=10)
        )
        return node_queue(home)

    async def _start_change(self) -> None:
        """What can't be mended in place is a change; one that can't be started now is asked for again afterwards."""
        request, self._heal = self._heal, None
        assert request is not None, "called only when there is one"
        if await self._has_started(request) or self._is_over():
            return
        self._heal = self._heal or request
        # A task of its own, as a new run needn't know of it: else one that never starts would grow this one.
        self._begin(_PAUSE, partial(workflow.sleep, _BUSY_S))

    async def _has_started(self, request: ChangeRequest) -> bool:
        try:
            return await workflow.execute_activity_method(
                Watching.start_change, request, task_queue=QUEUE, summary=f"start a change: {request.cause}", **WATCH
            )
        except FailureError as error:
            if is_cancelled_exception(error):
                raise
            _tell(_CHANGE, error)
            return False

    async def _guard(self) -> None:
        """A change that was terminated never gives back: then the app is brought to a known state again."""
        while self._holds and not self._is_over():
            with suppress(TimeoutError):
                await workflow.wait_condition(lambda: not self._holds, timeout=_HOLD_CHECK_S)
            for hold in list(self._holds.values()):
                if not await self._still_runs(hold) and hold.run_id in self._holds:
                    del self._holds[hold.run_id]
                    self._heal = self._heal or ChangeRequest(app=self._app, cause="recover", fetch=False)

    async def _still_runs(self, hold: Hold) -> bool:
        return await workflow.execute_activity_method(
            Watching.is_change_running, args=[self._app, hold.run_id], task_queue=QUEUE, **WATCH
        )

    def _state(self) -> HealthWatchState:
        return HealthWatchState(
            app=self._app,
            holds=tuple(self._holds.values()),
            restarts=tuple(self._budgets),
            pending=tuple(self._pending.values()),
            lost=tuple(sorted(self._lost)),
            heal=self._heal,
        )

    def _details(self) -> str:
        """Markdown for the web UI."""
        held = sorted(self._held())
        lines = [f"**{self._app}** is watched" + (f"; a change holds {', '.join(held)}" if held else ""), ""]
        if self._lost:
            lines += [f"lost: {', '.join(sorted(self._lost))}", ""]
        if restarts := sorted(self._budgets, key=lambda r: r.instance):
            lines += ["| instance | restarts | |", "|---|---|---|"]
            lines += [f"| {r.instance} | {len(r.times)} | {self._mood(r)} |" for r in restarts]
        return "\n".join(lines)

    def _mood(self, restarts: RestartHistory) -> str:
        if restarts.crash_looping:
            return "❌ keeps failing"
        return "⏳ being restarted" if restarts.instance in self._tasks else "✅ restarted"


def _replicas(mends: Sequence[RestartInput]) -> list[list[RestartInput]]:
    """Those of each component."""
    components = dict.fromkeys(mend.component for mend in mends)
    return [[mend for mend in mends if mend.component == name] for name in components]


def _order(app: str, event: ProviderEvent) -> RestartInput:
    return RestartInput(
        app=app,
        component=event.instance.component,
        instance=event.instance.name,
        provider_id=event.instance.provider_id,
        reason="unhealthy" if event.kind == "unhealthy" else "died",
    )


def _tell(name: str, error: FailureError) -> None:
    workflow.logger.warning("%s: %s", name, failure_of(error).message)
