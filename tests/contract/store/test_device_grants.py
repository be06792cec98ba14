"""The ledger's grants of specific devices."""

import asyncio
import random
from collections import Counter
from contextlib import aclosing
from datetime import timedelta
from typing import Any

import pytest

from iarnet.errors import InsufficientCapacity
from iarnet.models.allocation import build_allocation_name
from iarnet.models.devices import DeviceGrant, DeviceNeeds
from iarnet.models.lease import Lease
from iarnet.models.resources import Resources
from iarnet.scheduling.placement.capacity import add_reservation
from iarnet.scheduling.placement.devices import sum_granted_millis
from iarnet.scheduling.queue.task_lifecycle import decide_attempt, end_attempt, mark_running
from iarnet.store.factory import open_store
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import ManualClock, lease
from tests.unit.scheduling.placement.test_devices import (
    FPGA,
    ONE_FPGA,
    build_gpu,
    build_gpu_spec,
    build_host,
    find_shortage,
    lend,
)
from tests.unit.scheduling.queue.test_task_queue import NOW, build_tasks

HOST = build_host(build_gpu("a"), build_gpu("b"), FPGA)
# More than there is, so that only the devices can refuse a lease.
LIMITS = {"box": Resources(gpu_millis=10**6)}


def build_lease(name: str, gpu_millis: int, **fields: Any) -> Lease:
    return lease(name, resources=Resources(gpu_millis=gpu_millis), **fields)


async def reserve(store: SqlStore, name: str, gpu_millis: int, **fields: Any) -> list[str]:
    (written,) = await store.ledger.reserve([build_lease(name, gpu_millis, **fields)], LIMITS)
    return [grant.device_id for grant in written.devices]


async def test_concurrent_reservations_never_double_book_a_device(
    store: SqlStore, url: str, clock: ManualClock
) -> None:
    await store.providers.save_state(HOST)
    async with aclosing(await open_store(url, clock)) as other:
        stores = [store, other] * 6
        shares = (reserve(each, f"share-{n}", 400) for n, each in enumerate(stores))
        boards = (reserve(each, f"board-{n}", 0, device_needs=ONE_FPGA) for n, each in enumerate(stores))
        results = await asyncio.gather(*shares, *boards, return_exceptions=True)
    assert {type(result) for result in results} == {list, InsufficientCapacity}
    assert Counter(id for each in results if isinstance(each, list) for id in each) == {"a": 2, "b": 2, "fpga0": 1}
    (state,) = await store.providers.list_states()
    assert sum_granted_millis(state.granted) == {"a": 800, "b": 800, "fpga0": 1000}


async def test_repeated_reservation_keeps_its_device_and_nobody_else_gets_an_unhealthy_one(store: SqlStore) -> None:
    await store.providers.save_state(HOST)
    assert (await reserve(store, "first", 1000), await reserve(store, "second", 500)) == (["a"], ["b"])
    await store.ledger.release(["first"])
    await store.providers.save_state(build_host(build_gpu("a"), build_gpu("b", health="unhealthy", problem="Hot.")))
    assert await reserve(store, "second", 500) == ["b"]
    assert await reserve(store, "third", 500) == ["a"]
    with pytest.raises(InsufficientCapacity, match=r"gpu 1 requested, 0.5 free \(b is unhealthy: Hot\)"):
        await reserve(store, "second", 1000)
    assert [each.devices[0].device_id for each in await store.ledger.list_leases()] == ["b", "a"]


async def test_leases_of_one_call_get_their_devices_together_or_not_at_all(store: SqlStore) -> None:
    await store.providers.save_state(HOST)
    with pytest.raises(InsufficientCapacity, match=r"2 x 0\.4 free on different GPUs"):
        await store.ledger.reserve([build_lease(name, 600) for name in "xyz"], LIMITS)
    assert await store.ledger.list_leases() == []
    # In this order, the two small ones would share a GPU and leave no room.
    leases = [build_lease(f"n{n}", millis) for n, millis in enumerate((400, 400, 600, 600))]
    assert await store.ledger.reserve(leases, LIMITS) == await store.ledger.list_leases()


async def test_members_share_the_devices_of_their_allocation_and_keep_them_when_it_expires(
    store: SqlStore, clock: ManualClock
) -> None:
    await store.providers.save_state(HOST)
    parent = build_allocation_name("x")
    await reserve(store, "other", 1000)
    assert await reserve(store, parent, 1000, expires_at=clock.now + timedelta(seconds=5)) == ["b"]
    await store.ledger.release(["other"])
    assert await reserve(store, "member", 600, parent=parent) == ["b"]
    with pytest.raises(InsufficientCapacity, match="Its allocation has insufficient devices: fpga 1"):
        await reserve(store, "greedy", 0, parent=parent, device_needs=ONE_FPGA)
    assert sum_granted_millis((await store.providers.list_states())[0].granted) == {"b": 1000}
    clock.now += timedelta(seconds=6)
    assert sum_granted_millis((await store.providers.list_states())[0].granted) == {"b": 600}
    assert (await reserve(store, "small", 400), await reserve(store, "large", 500)) == (["b"], ["a"])


async def test_placement_predicts_the_ledger(store: SqlStore) -> None:
    choices = random.Random(7)
    await store.providers.save_state(build_host(build_gpu("a"), build_gpu("b", "T4", 16), build_gpu("c"), FPGA))
    outcomes = set()
    for number in range(40):
        millis = choices.choice((250, 500, 750, 1000, 2000))
        needs = choices.choice((DeviceNeeds(), DeviceNeeds(gpu_models=("A100",)), ONE_FPGA))
        (before,) = await store.providers.list_states()
        outcomes.add(fits := find_shortage(before, millis, **dict(needs)) is None)
        if fits:
            await reserve(store, f"n{number}", millis, device_needs=needs)
            predicted = add_reservation(before, [Resources(gpu_millis=millis)], needs)
            assert Counter((await store.providers.list_states())[0].granted) == Counter(predicted.granted)
            continue
        with pytest.raises(InsufficientCapacity):
            await reserve(store, f"n{number}", millis, device_needs=needs)
        await store.ledger.release([choices.choice(await store.ledger.list_leases()).id])
    assert outcomes == {True, False}


async def test_attempt_records_its_devices_and_its_end_frees_them(store: SqlStore) -> None:
    await store.providers.save_state(HOST)
    (task,) = await store.tasks.submit(build_tasks(build_gpu_spec(2000, counts={"fpga": 1})))
    assert await store.tasks.assign(task.id, HOST, 1)
    devices = (await store.tasks.get(task.id)).attempts[0].devices
    assert [grant.device_id for grant in devices] == ["a", "b", "fpga0"]
    assert (await store.providers.list_states())[0].granted == devices
    await store.tasks.update(task.id, lambda current: end_attempt(decide_attempt(current, "failed"), NOW))
    assert (await store.providers.list_states())[0].granted == ()


async def test_borrower_picks_nothing_and_records_what_the_owner_has_granted(store: SqlStore) -> None:
    await store.providers.save_state(peer := lend(HOST, 2000))
    assert await reserve(store, "web", 1000) == []
    (task,) = await store.tasks.submit(build_tasks(build_gpu_spec(1000)))
    reserved, deployed = ((DeviceGrant(device_id=id),) for id in "ba")
    assert await store.tasks.assign(task.id, peer, 1, reserved)
    assert (await store.providers.list_states())[0].granted == reserved
    await store.tasks.update(task.id, lambda current: mark_running(current, NOW, (), deployed))
    assert (await store.providers.list_states())[0].granted == deployed
