"""What must not stop a watch. Its activities are played: they fail, and are slow, when the test says so."""

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any

import pytest
from temporalio import activity
from temporalio.client import Client, WorkflowExecutionStatus, WorkflowHandle, WorkflowUpdateFailedError
from temporalio.exceptions import ApplicationError
from temporalio.worker import Worker

from activities.options import QUEUE, node_queue
from iarnet.models.activity_io import (
    HealthWatchState,
    Hold,
    ProviderEventBatch,
    RestartHistory,
    RestartInput,
    RestartResult,
)
from iarnet.models.instance import Instance
from iarnet.models.provider import ProviderEvent
from iarnet.models.workflow_io import ChangeRequest, RestartRequest
from tests.e2e import harness
from workers.registry import WORKFLOWS
from workers.sandbox import runner
from workflows.runtime.interceptor import RunInterceptor

Play = Callable[[RestartInput], Awaitable[RestartResult]]
NODE = "here"


class World:
    """`mend` plays the restart of an instance. Activities named in `refusals` fail that often at first."""

    def __init__(self, mend: Play, **refusals: int) -> None:
        self._mend = mend
        self._refusals = refusals
        self.mended: list[str] = []
        self.told: list[str] = []
        self.given_up: list[str] = []
        self.recovered_apps: list[str] = []
        self.changes: list[str] = []

    def _may_refuse(self, name: str) -> None:
        if self._refusals.get(name, 0):
            self._refusals[name] -= 1
            raise ApplicationError("no such thing", type="NotFound", non_retryable=True)

    @activity.defn
    async def get_home_node(self, provider_id: str) -> str:
        self._may_refuse("get_home_node")
        return NODE

    @activity.defn
    async def list_restart_targets(self, app: str, component: str) -> list[RestartInput]:
        """Two replicas each of `web` and `api`."""
        names = [(name, f"shop-{name}-{replica}") for replica in (0, 1) for name in ("web", "api")]
        return [
            RestartInput(app=app, component=name, instance=instance, provider_id="memory", reason="requested")
            for name, instance in names
        ]

    @activity.defn
    async def restart_instance(self, mend: RestartInput) -> RestartResult:
        self.mended.append(mend.instance)
        return await self._mend(mend)

    @activity.defn
    async def mark_degraded(self, mend: RestartInput) -> None:
        self.given_up.append(mend.instance)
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


async def well(mend: RestartInput) -> RestartResult:
    return RestartResult(outcome="restarted")


@asynccontextmanager
async def watched(
    client: Client, world: World, restarts: tuple[RestartHistory, ...] = ()
) -> AsyncIterator[WorkflowHandle[Any, Any]]:
    named = (getattr(world, name) for name in dir(World))
    activities = [method for method in named if hasattr(method, "__temporal_activity_definition")]
    async with (
        Worker(
            client,
            task_queue=QUEUE,
            workflows=WORKFLOWS,
            activities=activities,
            workflow_runner=runner(),
            interceptors=[RunInterceptor()],
        ),
        Worker(client, task_queue=node_queue(NODE), activities=activities),
    ):
        handle: WorkflowHandle[Any, Any] = await client.start_workflow(
            "HealthWatch", HealthWatchState(app="shop", restarts=restarts), id="watch.shop", task_queue=QUEUE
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


async def test_a_restart_that_can_not_even_be_tried_is_tried_again(client: Client) -> None:
    tries: list[str] = []

    async def at_first_unreachable(mend: RestartInput) -> RestartResult:
        tries.append(mend.instance)
        if tries.count("shop-web") == 1 and mend.instance == "shop-web":
            raise ApplicationError("it does not answer", type="ProviderUnavailable", non_retryable=True)
        return RestartResult(outcome="restarted")

    world = World(at_first_unreachable)
    async with watched(client, world) as handle:
        await handle.signal("provider_events", died("web", "api"))
        await until(lambda: sorted(world.mended) == ["shop-api", "shop-web", "shop-web"])
        state: HealthWatchState = await handle.query("state", result_type=HealthWatchState)
        assert {r.instance: len(r.times) for r in state.restarts} == {"shop-web": 2, "shop-api": 1}


async def test_a_death_while_it_is_mended_is_looked_at_afterwards(client: Client) -> None:
    go = asyncio.Event()

    async def slow(mend: RestartInput) -> RestartResult:
        await go.wait()
        return RestartResult(outcome="restarted")

    world = World(slow)
    async with watched(client, world) as handle:
        await handle.signal("provider_events", died("web"))
        await until(lambda: world.mended == ["shop-web"])
        await handle.signal("provider_events", died("web"))
        await handle.signal("provider_events", died("web"))
        go.set()
        await until(lambda: world.mended == ["shop-web", "shop-web"])


async def test_a_change_holds_what_it_touches_and_nothing_else(client: Client) -> None:
    world = World(well)
    async with watched(client, world) as handle:
        await handle.signal("hold", Hold(run_id="r", components=("web",)))
        await handle.signal("provider_events", died("web", "api"))
        await until(lambda: world.mended == ["shop-api"])
        state: HealthWatchState = await handle.query("state", result_type=HealthWatchState)
        assert [e.instance.component for e in state.pending] == ["web"]
        await handle.signal("hold", Hold(run_id="r", release=True))
        await until(lambda: world.mended == ["shop-api", "shop-web"])


async def test_once_a_change_has_ended_nothing_is_left_that_would_wake_it(client: Client) -> None:
    async def timers() -> tuple[int, int]:
        kinds = [event.WhichOneof("attributes") for event in (await handle.fetch_history()).events]
        return kinds.count("timer_started_event_attributes"), kinds.count("timer_canceled_event_attributes")

    async with watched(client, World(well)) as handle:
        for hold, expected in (
            (Hold(run_id="r", components=("web",)), (1, 0)),
            (Hold(run_id="r", release=True), (1, 1)),
        ):
            await handle.signal("hold", hold)
            await handle.query("state")  # answered when the signal has been heard
            assert await timers() == expected


async def test_a_change_that_can_not_be_started_is_asked_for_again(client: Client) -> None:
    world = World(well, start_change=1)
    async with watched(client, world) as handle:
        await handle.signal("provider_events", died(status="unreachable"))
        await until(lambda: world.changes == ["migrate"])
        await handle.signal("provider_events", died("web"))
        await until(lambda: world.mended == ["shop-web"])
        assert world.changes == ["migrate"], "after a pause"
        await until(lambda: world.changes == ["migrate", "migrate"])


async def test_a_restart_that_nobody_can_be_found_for_counts(client: Client) -> None:
    world = World(well, get_home_node=1)
    async with watched(client, world) as handle:
        await handle.signal("provider_events", died("web"))
        await until(lambda: world.mended == ["shop-web"])
        state: HealthWatchState = await handle.query("state", result_type=HealthWatchState)
        assert [len(r.times) for r in state.restarts] == [2]


def spent(*components: str, ago_s: float = 0) -> tuple[RestartHistory, ...]:
    """The budgets of these, all of it that long ago."""
    return tuple(RestartHistory(instance=f"shop-{name}", times=(time.time() - ago_s,) * 5) for name in components)


async def test_giving_up_is_told_when_it_can_be(client: Client) -> None:
    world = World(well, mark_degraded=1)
    async with watched(client, world, spent("web", ago_s=500)) as handle:
        for count in (1, 2):
            await handle.signal("provider_events", died("web"))
            await until(lambda count=count: len(world.given_up) == count)  # type: ignore[misc]
        await handle.signal("provider_events", died("web", "api"))
        await until(lambda: world.mended == ["shop-api"])
    assert len(world.given_up) == 2


class Lacking:
    """Does not come up until what it needs is there, and is well from then on."""

    def __init__(self) -> None:
        self.there = False
        self._runs = False

    async def __call__(self, mend: RestartInput) -> RestartResult:
        if self._runs:
            return RestartResult(outcome="ignored")
        self._runs = self.there
        return RestartResult(outcome="restarted" if self._runs else "failed")


async def test_what_keeps_failing_comes_back_with_what_it_needs(client: Client) -> None:
    lacking = Lacking()
    world = World(lacking)
    async with watched(client, world, spent("web", "api")) as handle:
        await handle.signal("provider_events", died("web", "api"))
        await until(lambda: world.mended.count("shop-web") > 2 and world.mended.count("shop-api") > 2)
        assert sorted(world.given_up) == ["shop-api", "shop-web"], "said once"
        assert world.recovered_apps == []
        lacking.there = True
        await until(lambda: world.recovered_apps == ["shop"])
        state: HealthWatchState = await handle.query("state", result_type=HealthWatchState)
        assert (state.restarts, state.pending) == ((), ())


async def test_what_comes_up_and_ends_again_is_not_well(client: Client) -> None:
    world = World(well)
    async with watched(client, world, spent("web")) as handle:
        await handle.signal("provider_events", died("web"))
        await until(lambda: len(world.mended) > 2)
    assert (world.given_up, world.recovered_apps) == (["shop-web"], [])


async def test_a_change_gives_what_keeps_failing_another_chance(client: Client) -> None:
    world = World(well)
    async with watched(client, world, spent("web", ago_s=500)) as handle:
        await handle.signal("provider_events", died("web"))
        await until(lambda: world.given_up == ["shop-web"])
        await handle.signal("hold", Hold(run_id="r", components=("web",)))
        await handle.signal("hold", Hold(run_id="r", release=True))
        await until(lambda: world.mended == ["shop-web"])


async def test_a_new_run_goes_on_with_what_keeps_failing(ageing: Client) -> None:
    world = World(Lacking())
    async with watched(ageing, world, spent("web")) as handle:
        await handle.signal("provider_events", died("web"))
        await until(lambda: len(world.mended) > 1)
        assert (await handle.describe()).run_id != handle.result_run_id
    assert world.given_up == ["shop-web"]


class Stubborn:
    """Mending `old` takes no notice of its cancellation until `go`, and ends like that; all others are well."""

    def __init__(self, outcome: Any) -> None:
        self._outcome = outcome
        self.heard, self.go = asyncio.Event(), asyncio.Event()

    async def __call__(self, mend: RestartInput) -> RestartResult:
        if mend.component != "old":
            return RestartResult(outcome="restarted")
        try:
            while True:
                activity.heartbeat()
                await asyncio.sleep(0.1)
        except asyncio.CancelledError:
            self.heard.set()
            await self.go.wait()
            return RestartResult(outcome=self._outcome)


@pytest.mark.parametrize("outcome", ["restarted", "failed", "gone"])
async def test_a_change_that_begins_while_it_ends_is_watched(client: Client, outcome: Any) -> None:
    stubborn = Stubborn(outcome)
    world = World(stubborn)
    async with watched(client, world) as handle:
        await handle.signal("hold", Hold(run_id="stop", components=("db",)))
        await handle.signal("provider_events", died("old", "db"))
        await until(lambda: world.mended == ["shop-old"])
        await handle.signal("end")
        await asyncio.wait_for(stubborn.heard.wait(), 30)
        await handle.signal("hold", Hold(run_id="deploy", components=("old", "web")))
        await handle.signal("provider_events", died("web", "api"))
        stubborn.go.set()
        await until(lambda: world.mended == ["shop-old", "shop-api"])
        state: HealthWatchState = await handle.query("state", result_type=HealthWatchState)
        assert [hold.run_id for hold in state.holds] == ["deploy"]
        assert [e.instance.name for e in state.pending] == ["shop-web"]
        assert [r.instance for r in state.restarts] == ["shop-api"]
        await handle.signal("hold", Hold(run_id="deploy", release=True))
        await until(lambda: world.mended == ["shop-old", "shop-api", "shop-web"])
    assert world.changes == []


async def test_a_change_that_begins_while_it_ends_may_be_undone(client: Client) -> None:
    stubborn = Stubborn("failed")
    world = World(stubborn)
    async with watched(client, world) as handle:
        await handle.signal("provider_events", died("old"))
        await until(lambda: world.mended == ["shop-old"])
        await handle.signal("end")
        await asyncio.wait_for(stubborn.heard.wait(), 30)
        await handle.signal("hold", Hold(run_id="deploy", components=("web",)))
        await handle.signal("end")
        stubborn.go.set()
        await asyncio.wait_for(handle.result(), 30)


async def test_replicas_are_restarted_in_turn(client: Client) -> None:
    may_end = {f"shop-{name}-{replica}": asyncio.Event() for name in ("web", "api") for replica in (0, 1)}

    async def slow(mend: RestartInput) -> RestartResult:
        await may_end[mend.instance].wait()
        return RestartResult(outcome="restarted")

    world = World(slow)
    async with watched(client, world) as handle:
        asked = asyncio.create_task(handle.execute_update("restart", RestartRequest(), result_type=int))
        await until(lambda: len(world.mended) == 2)
        assert sorted(world.mended) == ["shop-api-0", "shop-web-0"], "components side by side"
        may_end["shop-web-0"].set()
        await until(lambda: len(world.mended) == 3)
        assert world.mended[2] == "shop-web-1", "and api-1 not before api-0 is there"
        for each in may_end.values():
            each.set()
        assert await asyncio.wait_for(asked, 30) == 4


async def test_after_a_replica_that_does_not_come_up_no_other_is_stopped(client: Client) -> None:
    async def broken(mend: RestartInput) -> RestartResult:
        return RestartResult(outcome="failed" if mend.component == "web" else "restarted", detail="it is broken")

    world = World(broken)
    async with watched(client, world) as handle:
        with pytest.raises(WorkflowUpdateFailedError) as refused:
            await handle.execute_update("restart", RestartRequest())
        assert "shop-web-0 did not come up again: it is broken" in str(refused.value.cause)
    assert sorted(world.mended) == ["shop-api-0", "shop-api-1", "shop-web-0"]


async def test_it_ends_while_it_mends(client: Client) -> None:
    async def never(mend: RestartInput) -> RestartResult:
        while True:
            activity.heartbeat()
            await asyncio.sleep(0.1)

    world = World(never)
    async with watched(client, world) as handle:
        await handle.signal("provider_events", died("web", "api"))
        await until(lambda: len(world.mended) == 2)
    assert world.given_up == []
