"""Usage is metered exactly once, whatever is repeated or interrupted. One core costs 1 per hour."""

import asyncio
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import partial
from typing import Any

import pytest
from sqlalchemy import Connection

from iarnet.errors import InsufficientCapacity
from iarnet.models.allocation import AllocationTerms, build_allocation_name
from iarnet.models.resources import GIB, Resources
from iarnet.models.task import TaskResources, TaskSpec
from iarnet.scheduling.queue.task_lifecycle import decide_attempt, end_attempt
from iarnet.store.factory import open_database, open_store
from iarnet.store.ledger import release_leases, reserve_leases
from iarnet.store.sql import SqlStore
from iarnet.tasks.allocations import AllocationService
from tests.contract.store.builders import GIT, ManualClock, lease
from tests.support.monitoring.usage_records import (
    HOUR,
    PLENTY,
    build_peer_lease,
    lend,
    report,
    reserve,
    save_provider,
    sum_cost,
)
from tests.unit.scheduling.queue.test_task_queue import build_tasks

POOL = build_allocation_name("pool")


class Crash(Exception):
    """Ends a transaction before its commit."""


@pytest.fixture(autouse=True)
def start_of_month(clock: ManualClock) -> None:
    clock.now = datetime(2025, 3, 1, tzinfo=UTC)


@pytest.fixture
async def priced(store: SqlStore, clock: ManualClock) -> SqlStore:
    await save_provider(store, clock.now)
    return store


async def assert_cost(store: SqlStore, clock: ManualClock, expected: float) -> None:
    """Check the report, and the separately kept spend of the month."""
    assert (await sum_cost(store, clock.now), await store.costs.get_monthly_spend("default")) == (expected, expected)


async def test_repeated_operations_count_once(priced: SqlStore, clock: ManualClock) -> None:
    for operation in (partial(reserve, priced, "a"), partial(priced.ledger.activate, "a")) * 2:
        await operation()
        clock.advance(HOUR)
    await assert_cost(priced, clock, 4)
    for _ in range(2):
        await priced.ledger.release(["a"])
        clock.advance(HOUR)
        await assert_cost(priced, clock, 4)


async def test_interrupted_transactions_leave_no_trace(priced: SqlStore, url: str, clock: ManualClock) -> None:
    def reserve_and_crash(connection: Connection) -> None:
        requested = {"a": lease("a", resources=Resources(cpu_millis=1000))}
        reserve_leases(connection, requested, {"box": PLENTY}, (), clock.now)
        raise Crash

    def release_and_crash(connection: Connection) -> None:
        release_leases(connection, ["a"], clock.now)
        raise Crash

    database = open_database(url)
    try:
        with pytest.raises(Crash):
            await database.write_serializable(reserve_and_crash)
        clock.advance(HOUR)
        await assert_cost(priced, clock, 0)
        await reserve(priced, "a")
        clock.advance(HOUR)
        with pytest.raises(Crash):
            await database.write_serializable(release_and_crash)
    finally:
        await database.aclose()
    clock.advance(HOUR)
    await priced.ledger.release(["a"])
    clock.advance(HOUR)
    await assert_cost(priced, clock, 2)


async def test_two_processes_release_once(priced: SqlStore, url: str, clock: ManualClock) -> None:
    names = [f"i{number}" for number in range(4)]
    await priced.apps.create("shop", GIT)
    for name in names:
        await reserve(priced, name)
    clock.advance(HOUR)
    other = await open_store(url, clock)
    try:
        releases = (each.ledger.release([name]) for name in names for each in (priced, other))
        await asyncio.gather(*releases, save_provider(priced, clock.now, core_price=2), other.apps.delete("shop"))
    finally:
        await other.aclose()
    clock.advance(HOUR)
    await assert_cost(priced, clock, 4)


async def test_resizes_and_price_changes_apply_from_then_on(priced: SqlStore, clock: ManualClock) -> None:
    await reserve(priced, "a")
    clock.advance(HOUR)
    await reserve(priced, "a", 3)
    clock.advance(HOUR)
    with pytest.raises(InsufficientCapacity):
        await reserve(priced, "a", resources=Resources(memory_bytes=2**60))
    for _ in range(2):
        await save_provider(priced, clock.now, core_price=10)
        clock.advance(HOUR)
    await save_provider(priced, clock.now - timedelta(hours=1, seconds=1), core_price=99)  # outdated
    await assert_cost(priced, clock, 1 + 3 + 30 + 30)
    assert (await report(priced, clock.now)).total.core_hours == 10


async def test_reservation_counts_until_its_expiry(priced: SqlStore, clock: ManualClock) -> None:
    for name in ("expires", "renewed", "revived"):
        await reserve(priced, name, expires_at=clock.now + timedelta(hours=1))
    assert await priced.ledger.set_expiry("renewed", clock.now + timedelta(hours=2))
    clock.advance(5 * HOUR)
    await assert_cost(priced, clock, 1 + 2 + 1)
    await priced.ledger.activate("revived")
    await reserve(priced, "deletes-the-expired-rows", 0)
    clock.advance(HOUR)
    await assert_cost(priced, clock, 1 + 2 + 2)


@pytest.mark.parametrize("ending", ["expires", "is released", "expires and returns"])
async def test_member_counts_only_after_its_allocation(priced: SqlStore, clock: ManualClock, ending: str) -> None:
    await reserve(priced, POOL, 8, expires_at=clock.now + timedelta(hours=1))
    await reserve(priced, "short", parent=POOL, state="active")
    await reserve(priced, "long", parent=POOL, state="active")
    await priced.ledger.set_expiry(POOL, clock.now + timedelta(hours=9 if ending == "is released" else 3))
    clock.advance(2 * HOUR)
    await priced.ledger.release(["short"])
    await assert_cost(priced, clock, 16)
    clock.advance(HOUR)
    if ending == "is released":
        await priced.ledger.release([POOL])
    clock.advance(HOUR)
    await assert_cost(priced, clock, 24 + 1)
    if ending == "expires and returns":
        await reserve(priced, POOL, 8, expires_at=clock.now + timedelta(hours=1))
    clock.advance(HOUR)
    await assert_cost(priced, clock, 24 + 2 + 8 * (ending == "expires and returns"))


async def test_records_outlive_their_subjects(store: SqlStore, clock: ManualClock) -> None:
    provider = await save_provider(store, clock.now)
    await store.projects.create("lab")
    spec = TaskSpec(name="train", image="busybox", resources=TaskResources(cpu_millis=2000))
    terms = AllocationTerms(request_id="r", timeout_s=10, duration_s=HOUR / 2, waiting_since=clock.now)
    allocation = AllocationService(store, clock).build(spec.model_copy(update={"name": None}), terms, "me")
    (task,) = await store.tasks.submit([each.model_copy(update={"project": "lab"}) for each in build_tasks(spec)])
    for row in (task, *await store.tasks.submit([allocation])):
        assert await store.tasks.assign(row.id, provider, 10)
    await store.apps.create("shop", GIT)
    await reserve(store, "a", 3)
    clock.advance(HOUR)
    await store.tasks.update(task.id, lambda row: end_attempt(decide_attempt(row, "succeeded"), clock.now))
    await store.tasks.delete(task.id)
    await store.apps.delete("shop")
    assert await store.costs.get_monthly_spend("lab") == 2
    await store.projects.delete("lab")
    await store.providers.unregister("box")
    clock.advance(HOUR)

    async def list_rows(by: Any) -> list[tuple[Any, ...]]:
        rows = (await report(store, clock.now, by)).rows
        return [(row.project, row.kind, row.workload, row.title, row.usage.cost) for row in rows]

    assert await list_rows("application") == [
        ("default", "application", "shop", None, 3),
        ("lab (deleted)", "task", None, None, 2),
        ("default", "allocation", None, None, 1),
    ]
    assert await list_rows("task") == [
        ("lab (deleted)", "task", task.id, "train", 2),
        ("default", "allocation", allocation.id, None, 1),
    ]
    assert await store.costs.get_monthly_spend("lab") == 0


async def test_periods_and_months_clip_records(priced: SqlStore, clock: ManualClock) -> None:
    april = datetime(2025, 4, 1, tzinfo=UTC)
    clock.now = april - timedelta(hours=1)
    for name in ("closed", "open"):
        await reserve(priced, name)
    clock.advance(3 * HOUR)
    await priced.ledger.release(["closed"])
    clock.advance(HOUR)
    assert (await sum_cost(priced, april), await sum_cost(priced, clock.now, april)) == (2, 5)
    assert await sum_cost(priced, april + timedelta(hours=1), april) == 2
    assert await priced.costs.get_monthly_spend("default") == 5
    assert not (await report(priced, april, start=april)).rows


async def test_small_amounts_are_not_rounded_away(store: SqlStore, clock: ManualClock) -> None:
    await save_provider(store, clock.now, core_price=0.1, memory_price=0.2)
    resources = Resources(cpu_millis=1000, memory_bytes=GIB, storage_bytes=3600 * GIB)
    for _ in range(12):
        await reserve(store, "a", resources=resources)
        clock.advance(0.001)
        await store.ledger.release(["a"])
    total = (await report(store, clock.now)).total
    assert (total.cost, total.storage_gib_hours) == (Decimal("0.000001"), Decimal("0.012"))
    assert await store.costs.get_monthly_spend("default") == total.cost


async def test_clock_that_is_behind_repeats_no_time(priced: SqlStore, clock: ManualClock) -> None:
    clock.advance(HOUR)
    await reserve(priced, "a")
    clock.advance(-HOUR)
    await reserve(priced, "a", 2)
    clock.advance(2 * HOUR)
    await assert_cost(priced, clock, 2)


async def test_lent_usage_follows_the_controller_and_is_no_spend(priced: SqlStore, clock: ManualClock) -> None:
    await lend(priced, peer_lease := build_peer_lease("origin", clock.now), "a")
    clock.advance(HOUR)
    await priced.peer_leases.save(peer_lease.model_copy(update={"controller_id": "adopter"}))
    clock.advance(2 * HOUR)
    rows = (await report(priced, clock.now, "lease")).rows
    assert [(r.direction, r.peer_id, r.workload, r.usage.cost) for r in rows] == [
        ("lent", "adopter", "shop", 2),
        ("lent", "origin", "shop", 1),
    ]
    await assert_cost(priced, clock, 0)
