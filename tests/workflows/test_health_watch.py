"""`HealthWatch` keeps working despite errors. Activities are faked so that they can fail or block on demand."""

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from datetime import timedelta
from typing import Any

import pytest
from temporalio import activity
from temporalio.client import Client, WorkflowExecutionStatus, WorkflowHandle
from temporalio.exceptions import ApplicationError
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

from activities.options import SHARED_TASK_QUEUE, node_task_queue
from iarnet.models.activity_io import ProviderEventBatch, RestartInput, RestartResult
from iarnet.models.instance import Instance
from iarnet.models.provider import ProviderEvent
from iarnet.models.watch_state import AutoRestartHold, HealthWatchState, RestartHistory
from iarnet.models.workflow_io import ChangeRequest
from tests.support.node import harness
from workflows.health_watch import HealthWatch
from workflows.runtime.interceptor import WorkflowFailureInterceptor

RestartHandler = Callable[[RestartInput], Awaitable[RestartResult]]
NODE = "here"


class FakeWatchActivities:
    """Fake activities. `restart` handles restarts, and each activity named in `refusals` first fails that many
    times.
    """

    def __init__(self, restart: RestartHandler, **refusals: int) -> None:
        self._restart = restart
        self._refusals = refusals
        self.restarted: list[str] = []

        self.degraded: list[str] = []
        self.recovered_apps: list[str] = []
        self.changes: list[str] = []
        self.held: set[str] = set()
        self.checked: list[str] = []

    def _may_refuse(self, name: str) -> None:
        if self._refusals.get(name, 0):
            self._refusals[name] -= 1
            raise ApplicationError("no such thing", type="NotFound", non_retryable=True)

    @activity.defn
    async def get_home_node(self, provider_id: str) -> str:
        self._may_refuse("get_home_node")
        return NODE

    @activity.defn
    async def restart_instance(self, target: RestartInput) -> RestartResult:
        self.restarted.append(target.instance)
        return await self._restart(target)

    @activity.defn
    async def mark_degraded(self, target: RestartInput) -> None:
        self.degraded.append(target.instance)
        self._may_refuse("mark_degraded")

    @activity.defn
    async def mark_recovered(self, name: str) -> None:
        self.recovered_apps.append(name)

    @activity.defn
    async def start_change(self, request: ChangeRequest) -> bool:
        self.changes.append(request.cause)
        self._may_refuse("start_change")
        return True

    @activity.defn
    async def is_change_running(self, app: str, run_id: str) -> bool:
        return True

    @activity.defn
    async def is_instance_held(self, app: str, run_id: str, instance: str) -> bool:
        self.checked.append(instance)
        return instance in self.held


async def restart_succeeds(target: RestartInput) -> RestartResult:
    return RestartResult(outcome="restarted")


@asynccontextmanager
async def run_watch(
    client: Client, fakes: FakeWatchActivities, restarts: tuple[RestartHistory, ...] = ()
) -> AsyncIterator[WorkflowHandle[Any, Any]]:
    members = (getattr(fakes, name) for name in dir(FakeWatchActivities))
    activities = [method for method in members if hasattr(method, "__temporal_activity_definition")]
    async with (
        Worker(
            client,
            task_queue=SHARED_TASK_QUEUE,
            workflows=[HealthWatch],
            activities=activities,
            workflow_runner=UnsandboxedWorkflowRunner(),
            interceptors=[WorkflowFailureInterceptor()],
        ),
        Worker(
            client,
            task_queue=node_task_queue(NODE),
            activities=activities,
            # An activity learns of its cancellation from a heartbeat.
            max_heartbeat_throttle_interval=timedelta(seconds=0.1),
        ),
    ):
        handle: WorkflowHandle[Any, Any] = await client.start_workflow(
            "HealthWatch",
            HealthWatchState(app="shop", restarts=restarts),
            id="watch.shop",
            task_queue=SHARED_TASK_QUEUE,
        )
        try:
            yield handle
        finally:
            if (await handle.describe()).status == WorkflowExecutionStatus.RUNNING:
                await handle.signal("end")
            await asyncio.wait_for(handle.result(), 30)
        assert (await handle.describe()).status == WorkflowExecutionStatus.COMPLETED


def died(*components: str, status: Any = None) -> ProviderEventBatch:
    events = tuple(
        ProviderEvent(
            provider_id="memory",
            kind="died",
            instance=Instance(
                name=f"shop-{name}", app="shop", component=name, provider_id="memory", spec_hash="h", state="exited"
            ),
        )
        for name in components
    )
    return ProviderEventBatch(provider_id="memory", cursor=1, events=events, status=status)


async def until(condition: Callable[[], bool]) -> None:
    await asyncio.to_thread(harness.until, condition, "the watch has acted", 30)


async def test_retries_restart_when_provider_is_unreachable(client: Client) -> None:
    tries: list[str] = []

    async def at_first_unreachable(target: RestartInput) -> RestartResult:
        tries.append(target.instance)
        if tries.count("shop-web") == 1 and target.instance == "shop-web":
            raise ApplicationError("it does not answer", type="ProviderUnavailable", non_retryable=True)
        return RestartResult(outcome="restarted")

    fakes = FakeWatchActivities(at_first_unreachable)
    async with run_watch(client, fakes) as handle:
        await handle.signal("provider_events", died("web", "api"))
        await until(lambda: sorted(fakes.restarted) == ["shop-api", "shop-web", "shop-web"])
        state: HealthWatchState = await handle.query("state", result_type=HealthWatchState)
        assert {r.instance: len(r.times) for r in state.restarts} == {"shop-web": 2, "shop-api": 1}


async def test_exit_during_restart_is_handled_afterwards(client: Client) -> None:
    go = asyncio.Event()

    async def slow(target: RestartInput) -> RestartResult:
        await go.wait()
        return RestartResult(outcome="restarted")

    fakes = FakeWatchActivities(slow)
    async with run_watch(client, fakes) as handle:
        await handle.signal("provider_events", died("web"))
        await until(lambda: fakes.restarted == ["shop-web"])
        await handle.signal("provider_events", died("web"))
        await handle.signal("provider_events", died("web"))
        go.set()
        await until(lambda: fakes.restarted == ["shop-web", "shop-web"])


async def test_hold_defers_restarts_of_held_instances_only(client: Client) -> None:
    fakes = FakeWatchActivities(restart_succeeds)
    fakes.held.add("shop-web")
    async with run_watch(client, fakes) as handle:
        await handle.signal("hold", AutoRestartHold(run_id="r"))
        await handle.signal("provider_events", died("web", "api"))
        await until(lambda: fakes.restarted == ["shop-api"] and "shop-web" in fakes.checked)
        state: HealthWatchState = await handle.query("state", result_type=HealthWatchState)
        assert [r.instance for r in state.restarts] == ["shop-api"], "a held instance uses no restart budget"
        await handle.signal("hold", AutoRestartHold(run_id="r", release=True))
        await until(lambda: fakes.restarted == ["shop-api", "shop-web"])


async def test_releasing_hold_cancels_its_timer(client: Client) -> None:
    async def timers() -> tuple[int, int]:
        kinds = [event.WhichOneof("attributes") for event in (await handle.fetch_history()).events]
        return kinds.count("timer_started_event_attributes"), kinds.count("timer_canceled_event_attributes")

    async with run_watch(client, FakeWatchActivities(restart_succeeds)) as handle:
        for hold, expected in (
            (AutoRestartHold(run_id="r"), (1, 0)),
            (AutoRestartHold(run_id="r", release=True), (1, 1)),
        ):
            await handle.signal("hold", hold)
            await handle.query("state")  # returns after the signal has been processed
            assert await timers() == expected


async def test_retries_change_that_failed_to_start(client: Client) -> None:
    fakes = FakeWatchActivities(restart_succeeds, start_change=1)
    async with run_watch(client, fakes) as handle:
        await handle.signal("provider_events", died(status="unreachable"))
        await until(lambda: fakes.changes == ["migrate"])
        await handle.signal("provider_events", died("web"))
        await until(lambda: fakes.restarted == ["shop-web"])
        assert fakes.changes == ["migrate"], "retried only after a delay"
        await until(lambda: fakes.changes == ["migrate", "migrate"])


@pytest.mark.parametrize(("afterwards", "changes"), [("ignored", []), ("gone", ["heal"])])
async def test_heals_after_a_change_only_what_is_still_missing(
    client: Client, afterwards: Any, changes: list[str]
) -> None:
    outcomes = ["gone", afterwards]

    async def restart(target: RestartInput) -> RestartResult:
        return RestartResult(outcome=outcomes.pop(0))

    fakes = FakeWatchActivities(restart)
    async with run_watch(client, fakes) as handle, asyncio.timeout(60):
        await handle.signal("hold", AutoRestartHold(run_id="r"))
        await handle.signal("provider_events", died("web"))
        while not (await handle.query("state"))["heal"]:
            pass
        await handle.signal("hold", AutoRestartHold(run_id="r", release=True))
        await until(lambda: not outcomes and fakes.changes == changes)
        assert (await handle.query("state"))["heal"] is None
    assert fakes.changes == changes


async def test_failed_node_lookup_counts_as_restart(client: Client) -> None:
    fakes = FakeWatchActivities(restart_succeeds, get_home_node=1)
    async with run_watch(client, fakes) as handle:
        await handle.signal("provider_events", died("web"))
        await until(lambda: fakes.restarted == ["shop-web"])
        state: HealthWatchState = await handle.query("state", result_type=HealthWatchState)
        assert [len(r.times) for r in state.restarts] == [2]


def exhausted_budgets(*components: str, ago_s: float = 0) -> tuple[RestartHistory, ...]:
    """Return exhausted restart budgets for the components, with all restarts `ago_s` seconds ago."""
    return tuple(RestartHistory(instance=f"shop-{name}", times=(time.time() - ago_s,) * 5) for name in components)


async def test_crash_loop_is_reported_again_if_reporting_failed(client: Client) -> None:
    fakes = FakeWatchActivities(restart_succeeds, mark_degraded=1)
    async with run_watch(client, fakes, exhausted_budgets("web", ago_s=500)) as handle:
        for count in (1, 2):
            await handle.signal("provider_events", died("web"))
            await until(lambda count=count: len(fakes.degraded) == count)  # type: ignore[misc]
        await handle.signal("provider_events", died("web", "api"))
        await until(lambda: fakes.restarted == ["shop-api"])
    assert len(fakes.degraded) == 2


class MissingDependency:
    """Restart handler for an instance that fails until its dependency is available, and then stays healthy."""

    def __init__(self) -> None:
        self.dependency_available = False
        self._runs = False

    async def __call__(self, target: RestartInput) -> RestartResult:
        if self._runs:
            return RestartResult(outcome="ignored")
        self._runs = self.dependency_available
        return RestartResult(outcome="restarted" if self._runs else "failed")


async def test_crash_looping_instance_recovers_with_its_dependency(client: Client) -> None:
    restart = MissingDependency()
    fakes = FakeWatchActivities(restart)
    async with run_watch(client, fakes, exhausted_budgets("web", "api")) as handle:
        await handle.signal("provider_events", died("web", "api"))
        await until(lambda: fakes.restarted.count("shop-web") > 2 and fakes.restarted.count("shop-api") > 2)
        assert sorted(fakes.degraded) == ["shop-api", "shop-web"], "reported once"
        assert fakes.recovered_apps == []
        restart.dependency_available = True
        await until(lambda: fakes.recovered_apps == ["shop"])
        state: HealthWatchState = await handle.query("state", result_type=HealthWatchState)
        assert (state.restarts, state.pending) == ((), ())


async def test_successful_restart_alone_does_not_end_crash_loop(client: Client) -> None:
    fakes = FakeWatchActivities(restart_succeeds)
    async with run_watch(client, fakes, exhausted_budgets("web")) as handle:
        await handle.signal("provider_events", died("web"))
        await until(lambda: len(fakes.restarted) > 2)
    assert (fakes.degraded, fakes.recovered_apps) == (["shop-web"], [])


async def test_change_resets_crash_loop_backoff(client: Client) -> None:
    fakes = FakeWatchActivities(restart_succeeds)
    async with run_watch(client, fakes, exhausted_budgets("web", ago_s=500)) as handle:
        await handle.signal("provider_events", died("web"))
        await until(lambda: fakes.degraded == ["shop-web"])
        await handle.signal("hold", AutoRestartHold(run_id="r"))
        await handle.signal("hold", AutoRestartHold(run_id="r", release=True))
        await until(lambda: fakes.restarted == ["shop-web"])


async def test_crash_loop_state_survives_continue_as_new(short_history_client: Client) -> None:
    fakes = FakeWatchActivities(MissingDependency())
    async with run_watch(short_history_client, fakes, exhausted_budgets("web")) as handle:
        await handle.signal("provider_events", died("web"))
        await until(lambda: len(fakes.restarted) > 1)
        assert (await handle.describe()).run_id != handle.result_run_id
    assert fakes.degraded == ["shop-web"]


class IgnoresCancellation:
    """Restart handler that, for `old`, ignores cancellation until `go` and then returns `outcome`. Others succeed."""

    def __init__(self, outcome: Any) -> None:
        self._outcome = outcome
        self.cancel_received, self.go = asyncio.Event(), asyncio.Event()

    async def __call__(self, target: RestartInput) -> RestartResult:
        if target.component != "old":
            return RestartResult(outcome="restarted")
        try:
            while True:
                activity.heartbeat()
                await asyncio.sleep(0.1)
        except asyncio.CancelledError:
            self.cancel_received.set()
            await self.go.wait()
            return RestartResult(outcome=self._outcome)


@pytest.mark.parametrize("outcome", ["restarted", "failed", "gone"])
async def test_hold_during_shutdown_resumes_watch(client: Client, outcome: Any) -> None:
    restart = IgnoresCancellation(outcome)
    fakes = FakeWatchActivities(restart)
    async with run_watch(client, fakes) as handle:
        await handle.signal("provider_events", died("old"))
        await until(lambda: fakes.restarted == ["shop-old"])
        await handle.signal("hold", AutoRestartHold(run_id="stop", all_instances=True))
        await handle.signal("provider_events", died("db"))
        fakes.held |= {"shop-old", "shop-web"}
        await handle.signal("end")
        await asyncio.wait_for(restart.cancel_received.wait(), 30)
        await handle.signal("hold", AutoRestartHold(run_id="deploy"))
        await handle.signal("provider_events", died("web", "api"))
        restart.go.set()
        await until(lambda: fakes.restarted == ["shop-old", "shop-api"])
        state: HealthWatchState = await handle.query("state", result_type=HealthWatchState)
        assert [hold.run_id for hold in state.holds] == ["deploy"]
        assert state.pending == (), "the event from before the stop is dropped"
        assert [r.instance for r in state.restarts] == ["shop-api"]
        await handle.signal("hold", AutoRestartHold(run_id="deploy", release=True))
        await until(lambda: fakes.restarted == ["shop-old", "shop-api", "shop-web"])
    assert fakes.changes == []


async def test_second_end_signal_stops_resumed_watch(client: Client) -> None:
    restart = IgnoresCancellation("failed")
    fakes = FakeWatchActivities(restart)
    async with run_watch(client, fakes) as handle:
        await handle.signal("provider_events", died("old"))
        await until(lambda: fakes.restarted == ["shop-old"])
        await handle.signal("end")
        await asyncio.wait_for(restart.cancel_received.wait(), 30)
        await handle.signal("hold", AutoRestartHold(run_id="deploy"))
        await handle.signal("end")
        restart.go.set()
        await asyncio.wait_for(handle.result(), 30)


async def test_ends_during_restart(client: Client) -> None:
    async def never(target: RestartInput) -> RestartResult:
        while True:
            activity.heartbeat()
            await asyncio.sleep(0.1)

    fakes = FakeWatchActivities(never)
    async with run_watch(client, fakes) as handle:
        await handle.signal("provider_events", died("web", "api"))
        await until(lambda: len(fakes.restarted) == 2)
    assert fakes.degraded == []


async def test_reports_but_never_restarts_what_the_platform_restarts(client: Client) -> None:
    def report(kind: str) -> ProviderEventBatch:
        batch = died("web")
        return batch.model_copy(update={"events": (batch.events[0].model_copy(update={"kind": kind}),)})

    fakes = FakeWatchActivities(restart_succeeds)
    async with run_watch(client, fakes) as handle:
        await handle.signal("provider_events", report("crash-loop"))
        await until(lambda: fakes.degraded == ["shop-web"])
        await handle.signal("provider_events", report("recovered"))
        await until(lambda: fakes.recovered_apps == ["shop"])
    assert (fakes.restarted, fakes.changes) == ([], [])
