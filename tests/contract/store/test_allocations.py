"""Allocations in the queue and the ledger: their expiry, and the members that run in their capacity."""

from datetime import timedelta

import pytest

from iarnet.errors import Conflict, InsufficientCapacity
from iarnet.models.allocation import AllocationTerms
from iarnet.models.devices import Device
from iarnet.models.provider import ProviderState
from iarnet.models.resources import MIB, Resources
from iarnet.models.task import Task, TaskResources, TaskSpec
from iarnet.scheduling.queue import allocation_lifecycle as lifecycle
from iarnet.scheduling.queue.allocations import describe_lost_device
from iarnet.scheduling.queue.task_lifecycle import decide_attempt, end_attempt
from iarnet.store.sql import SqlStore
from iarnet.tasks.allocation_queue import end_overdue_requests, start_members
from iarnet.tasks.allocations import AllocationService
from tests.contract.store.builders import ManualClock
from tests.unit.scheduling.queue.test_task_queue import build_provider, build_spec, build_tasks

PROVIDER = build_provider("p", 40)


async def request(store: SqlStore, clock: ManualClock, mib: int = 30, gpu_millis: int = 0) -> Task:
    """Queue an allocation that may wait for 10 s and lasts for 100 s."""
    spec = TaskSpec(image="scratch", resources=TaskResources(memory_bytes=mib * MIB, gpu_millis=gpu_millis))
    terms = AllocationTerms(request_id="r", timeout_s=10, duration_s=100, waiting_since=clock.now)
    return (await store.tasks.submit([AllocationService(store, clock).build(spec, terms, "me")]))[0]


async def grant(store: SqlStore, clock: ManualClock, allocation: Task, provider: ProviderState = PROVIDER) -> Task:
    assert await store.tasks.assign(allocation.id, provider, 0)
    return await store.tasks.update(
        allocation.id, lambda row: lifecycle.grant_allocation(row, row.terms.expires_at, clock.now)
    )


async def get_reserved_mib(store: SqlStore) -> int:
    return (await store.ledger.sum_reserved()).get("p", Resources()).memory_bytes // MIB


async def dispatch_members(store: SqlStore, clock: ManualClock, provider: ProviderState = PROVIDER) -> list[Task]:
    """Start the members that fit, and return all tasks in the order of their submission."""
    queued = [task for task in await store.tasks.list_tasks(["queued"]) if task.spec.allocation]
    await start_members(store.tasks, queued[::-1], [provider], paused={}, max_active=10, now=clock.now)
    return (await store.tasks.list_tasks(kind="task"))[::-1]


async def finish(store: SqlStore, clock: ManualClock, task: Task) -> None:
    await store.tasks.update(task.id, lambda row: end_attempt(decide_attempt(row, "succeeded"), clock.now))


async def test_ledger_frees_an_allocation_at_its_renewed_expiry(store: SqlStore, clock: ManualClock) -> None:
    allocation = await grant(store, clock, await request(store, clock))
    (task,) = await store.tasks.submit(build_tasks(build_spec(20)))
    until = clock.now + timedelta(seconds=200)
    await store.tasks.update(
        allocation.id, lambda row: lifecycle.request_renewal(row, until, clock.now, is_local=True)
    )
    clock.advance(199.999)
    with pytest.raises(InsufficientCapacity):
        await store.tasks.assign(task.id, PROVIDER, 10)

    clock.advance(0.001)
    assert await store.tasks.assign(task.id, PROVIDER, 10)
    assert lifecycle.derive_status(await store.tasks.get(allocation.id), clock.now) == "expired"
    late = until + timedelta(seconds=50)
    with pytest.raises(Conflict, match="has expired"):
        await store.tasks.update(allocation.id, lambda row: lifecycle.grant_allocation(row, late, clock.now))
    clock.advance(30)
    ended = await store.tasks.update(allocation.id, lambda row: lifecycle.end_allocation(row, clock.now))
    assert (ended.finished_at, await get_reserved_mib(store)) == (until, 20)


async def test_members_share_the_allocation_in_order_and_outlive_it(store: SqlStore, clock: ManualClock) -> None:
    allocation = await request(store, clock)
    await store.tasks.submit(build_tasks(*(build_spec(mib, allocation=allocation.id) for mib in (20, 20, 10, 30))))
    assert "has no capacity yet" in (await dispatch_members(store, clock))[0].message

    await grant(store, clock, allocation)
    first, second, third, _ = await dispatch_members(store, clock)
    assert (first.state, await get_reserved_mib(store)) == ("starting", 30)
    assert "20Mi requested, 10Mi free of 30Mi" in second.message, "although the provider has 10Mi more"
    assert "behind" in third.message

    await finish(store, clock, first)
    assert await get_reserved_mib(store) == 30, "nobody else can take the capacity between two members"
    assert [t.state for t in await dispatch_members(store, clock)] == ["succeeded", "starting", "starting", "queued"]

    await finish(store, clock, third)
    clock.advance(100)
    assert await get_reserved_mib(store) == 20
    assert (await dispatch_members(store, clock))[3].error.code == "AllocationEnded"


async def test_returning_allocation_does_not_cover_its_former_members(store: SqlStore, clock: ManualClock) -> None:
    allocation = await grant(store, clock, await request(store, clock, 20))
    await store.tasks.submit(build_tasks(build_spec(10, allocation=allocation.id)))
    await dispatch_members(store, clock)
    clock.advance(50)
    await store.tasks.update(allocation.id, lambda row: lifecycle.requeue_allocation(row, "Lost.", clock.now))
    assert await get_reserved_mib(store) == 10

    moved = await grant(store, clock, allocation)
    assert (moved.terms.expires_at, await get_reserved_mib(store)) == (allocation.terms.expires_at, 30)


async def test_request_times_out_with_the_reason_and_advice(store: SqlStore, clock: ManualClock) -> None:
    allocation = await request(store, clock)
    await store.tasks.set_messages({allocation.id: "Waiting for capacity: p is full."})
    queued = await store.tasks.list_tasks(["queued"])
    clock.advance(9)
    assert await end_overdue_requests(store.tasks, queued, (), clock.now) == queued
    clock.advance(1)
    assert await end_overdue_requests(store.tasks, queued, [allocation.id], clock.now) == queued
    assert await end_overdue_requests(store.tasks, queued, (), clock.now) == []
    ended = await store.tasks.get(allocation.id)
    assert lifecycle.derive_status(ended, clock.now) == "timed_out"
    assert ("p is full" in ended.error.message, "Request less" in ended.error.hint) == (True, True)


async def test_members_get_only_the_devices_of_their_allocation(store: SqlStore, clock: ManualClock) -> None:
    total = PROVIDER.capacity.total.model_copy(update={"gpu_millis": 2000})
    devices = (Device(id="gpu0"), Device(id="gpu1"))
    capacity = PROVIDER.capacity.model_copy(update={"total": total, "devices": devices})
    provider = PROVIDER.model_copy(update={"capacity": capacity})
    await store.providers.save_state(provider)
    allocation = await grant(store, clock, await request(store, clock, gpu_millis=1000), provider)
    half = TaskSpec(image="busybox", resources=TaskResources(cpu_millis=10, memory_bytes=8 * MIB, gpu_millis=500))
    member = half.model_copy(update={"allocation": allocation.id, "count": 3})
    outsider, *_ = await store.tasks.submit(build_tasks(half, member))
    assert await store.tasks.assign(outsider.id, provider, 10)

    tasks = await dispatch_members(store, clock, provider)
    granted = [[grant.device_id for attempt in task.attempts for grant in attempt.devices] for task in tasks]
    assert granted == [["gpu1"], ["gpu0"], ["gpu0"], []]
    assert describe_lost_device(allocation, provider) == ""
    assert "gpu0 has disappeared" in describe_lost_device(allocation, PROVIDER)
