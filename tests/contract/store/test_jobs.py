"""Ticks, overlap policies and run history, with the real service on a store whose queue is not dispatched."""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import timedelta
from typing import Any
from unittest.mock import Mock

import pytest

from iarnet.config.tasks import TaskSettings
from iarnet.errors import Conflict, ProviderRefused, RunOverlap
from iarnet.models.component import Component
from iarnet.models.job import JobSchedule
from iarnet.models.resources import GIB, MIB, Capacity, Resources
from iarnet.models.task import Task
from iarnet.store.sql import SqlStore
from iarnet.tasks.jobs.service import MAX_BACKLOG, Job, JobService
from iarnet.tasks.service import TaskService
from tests.contract.store.builders import COMMIT, GIT, ManualClock, begin_input, provider_state, revision, spec
from workers.adapters.tasks import create_task_policy

ROOM = Resources(cpu_millis=4000, memory_bytes=4 * GIB)


@dataclass
class Shop:
    """An application whose job `report` is due every minute."""

    store: SqlStore
    clock: ManualClock

    def __post_init__(self) -> None:
        policy = create_task_policy(TaskSettings(), node="node", owner="node")
        self.tasks = TaskService(self.store, Mock(), Mock(), Mock(), Mock(), policy, self.clock, Mock())
        self.service = JobService(self.tasks)
        self.start = self.clock.now

    async def deploy(self, component: Mapping[str, Any] = {}, **fields: Any) -> Job:
        state = provider_state(self.clock)
        capacity = Capacity(total=ROOM, used=Resources(), available=ROOM)
        changes = {"capacity": capacity, "info": state.info.model_copy(update={"type": "kubernetes"})}
        await self.store.providers.save_state(state.model_copy(update=changes))
        await self.store.apps.create("shop", GIT)
        await self.store.deployments.begin(begin_input())
        schedule = JobSchedule(name="report", cron="* * * * *", command=("report",), **fields)
        web = Component(name="web", kind="web", image="nginx", schedules=(schedule,), **component)
        await self.store.revisions.save(revision(self.clock.now, components=(web,), edges=()))
        if web.replicas:
            await self.store.instances.record_intent(spec(resources=Resources(memory_bytes=64 * MIB)), "box")
        await self.store.apps.set_running("shop", 1, COMMIT, 1)
        (job,) = await self.service.reconcile()
        return job

    async def tick(self, minutes: int = 1) -> list[Task]:
        self.clock.advance(60 * minutes)
        return await self.service.start_due_runs(await self.service.get_job("shop", "report"), self.clock.now)

    async def list_minutes(self) -> list[float]:
        """Return the tick of each run, oldest first, in minutes since the deployment."""
        runs = reversed(await self.store.jobs.list_runs("shop"))
        return [(run.job.due_at - self.start) / timedelta(minutes=1) for run in runs if run.job and run.job.due_at]

    async def list_events(self) -> list[str]:
        return [event.kind for event in await self.store.events.list("shop") if event.kind.startswith("job.")]


@pytest.fixture
def shop(store: SqlStore, clock: ManualClock) -> Shop:
    return Shop(store, clock)


async def test_concurrent_and_early_calls_start_one_run_per_tick(shop: Shop) -> None:
    job = await shop.deploy(overlap="allow")
    shop.clock.advance(60)
    future = shop.clock.now + timedelta(hours=1)
    await asyncio.gather(*(JobService(shop.tasks).start_due_runs(job, future) for _ in range(4)))
    assert await shop.list_minutes() == [1]
    assert await shop.list_events() == []


async def test_skip_drops_ticks_during_a_run_and_runs_the_latest_after_an_outage(shop: Shop) -> None:
    job = await shop.deploy()
    (first,) = await shop.tick()
    assert await shop.tick() == []
    with pytest.raises(RunOverlap):
        await shop.service.trigger(job, "alice")
    await shop.tasks.stop(first.id)
    await shop.tick(minutes=5)
    assert await shop.list_minutes() == [1, 7]
    assert await shop.list_events() == ["job.skipped"] * 2


async def test_queue_runs_waiting_ticks_in_order_without_temporal(shop: Shop) -> None:
    await shop.deploy(overlap="queue")
    await shop.tick(minutes=3)
    shop.clock.advance(30)
    for expected in ([1], [1, 2], [1, 2, 3], [1, 2, 3]):
        await shop.service.reconcile()
        assert await shop.list_minutes() == expected
        await shop.tasks.stop((await shop.store.jobs.list_runs("shop"))[0].id)


async def test_replace_stops_the_earlier_run_first(shop: Shop) -> None:
    await shop.deploy(overlap="replace")
    await shop.tick()
    await shop.tick()
    shop.clock.advance(30)
    await shop.service.reconcile()
    assert [run.state for run in await shop.store.jobs.list_runs("shop")] == ["queued", "stopped"]


async def test_backlog_and_history_are_bounded(shop: Shop) -> None:
    await shop.deploy(overlap="allow")
    runs = await shop.tick(minutes=100)
    assert await shop.list_minutes() == [*range(101 - MAX_BACKLOG, 101)]
    assert await shop.tick() == []
    for run in runs[1:]:
        await shop.tasks.stop(run.id)
    await shop.store.jobs.prune_runs("shop", "report", keep=2)
    assert await shop.list_minutes() == [101 - MAX_BACKLOG, 99, 100]


async def test_ticks_during_a_pause_or_a_stop_never_run(shop: Shop) -> None:
    job = await shop.deploy(overlap="allow")
    await shop.service.set_paused(job, "alice", is_paused=True)
    assert await shop.tick() == await shop.service.reconcile() == []
    await shop.service.set_paused(job, "alice", is_paused=False)
    await shop.tick()
    await shop.store.apps.set_status("shop", "stopped", 1)
    assert await shop.tick() == await shop.service.reconcile() == []
    await shop.tick()
    await shop.store.apps.set_status("shop", "running", 1)
    await shop.service.reconcile()
    await shop.tick()
    assert await shop.list_minutes() == [2, 5]
    assert [run.state for run in await shop.store.jobs.list_runs("shop")] == ["queued", "stopped"]


async def test_job_that_no_provider_can_run_fails_visibly(shop: Shop) -> None:
    job = await shop.deploy({"replicas": 0, "user": "reporter"})
    assert await shop.tick() == []
    assert await shop.list_events() == ["job.failed"]
    assert "runs as the user reporter" in (await shop.store.jobs.list_states())[0].problem
    with pytest.raises(ProviderRefused):
        await shop.service.trigger(job, "alice")


async def test_overdue_tick_waits_for_a_majority_of_the_witnesses(shop: Shop) -> None:
    async def refuse(app: str) -> None:
        raise Conflict(f"The standby may have adopted {app}.")

    await shop.deploy()
    shop.clock.advance(90)
    await JobService(shop.tasks, refuse).reconcile()
    assert await shop.list_minutes() == []
    await shop.service.reconcile()
    assert await shop.list_minutes() == [1]


async def test_deleting_the_application_removes_its_state_and_stops_its_runs(shop: Shop) -> None:
    await shop.deploy(overlap="allow")
    finished, waiting = await shop.tick(minutes=2)
    await shop.tasks.stop(finished.id)
    await shop.store.apps.delete("shop")
    assert await shop.service.reconcile() == []
    assert await shop.store.jobs.list_states() == []
    assert [(task.id, task.state) for task in await shop.store.tasks.list_tasks()] == [(waiting.id, "stopped")]
