"""Project quotas in the ledger and in the queue's transactions."""

import asyncio
from datetime import timedelta
from typing import Any

import pytest

from iarnet.errors import NotFound, QuotaExceeded
from iarnet.models.allocation import AllocationTerms
from iarnet.models.lease import Lease
from iarnet.models.quota import Quota, QuotaAmounts
from iarnet.models.resources import GIB, MIB, Resources
from iarnet.models.scheduler import ProviderAttributes
from iarnet.models.task import Task
from iarnet.models.usage import InstanceReading, Usage, UsageReport
from iarnet.store.factory import open_store
from iarnet.store.sql import SqlStore
from tests.contract.store.builders import GIT, ManualClock, lease, provider_state
from tests.unit.scheduling.queue.test_task_queue import build_provider, build_spec, build_tasks

ROOM = Resources(memory_bytes=64 * GIB, storage_bytes=64 * GIB, gpu_millis=8000)
LIMITS = {"box": ROOM, "cloud": ROOM}
PROVIDER = build_provider("box", 4096)


@pytest.fixture(autouse=True)
async def project(store: SqlStore) -> None:
    await store.projects.create("lab")
    await store.apps.create("shop", GIT, "", project="lab")


def replica(revision: int, number: int = 0, **values: Any) -> Lease:
    return lease(f"iarnet-shop-web-r{revision}-{number}", **values)


def in_lab(tasks: list[Task]) -> list[Task]:
    return [task.model_copy(update={"project": "lab"}) for task in tasks]


async def read_use(store: SqlStore) -> QuotaAmounts:
    return (await store.quotas.get_status("lab")).used


async def test_exactly_20_of_50_concurrent_requests_are_admitted(
    url: str, store: SqlStore, clock: ManualClock
) -> None:
    await store.quotas.save("lab", Quota(memory_bytes=200 * MIB))
    tasks = await store.tasks.submit(in_lab(build_tasks(build_spec(10, count=25))))
    # Each store has its own connections, as a process does. No provider's capacity orders the transactions.
    stores = [store, *[await open_store(url, clock) for _ in range(2)]]
    deployments = (
        stores[n % 3].ledger.reserve([replica(1, n, mib=10, provider_id=f"p{n}")], {f"p{n}": ROOM}) for n in range(25)
    )
    assignments = (stores[n % 3].tasks.assign(t.id, build_provider(f"q{n}", 64), 99) for n, t in enumerate(tasks))
    requests = (request for pair in zip(deployments, assignments, strict=True) for request in pair)
    results = await asyncio.gather(*requests, return_exceptions=True)
    for other in stores[1:]:
        await other.aclose()
    assert [type(each) for each in results if isinstance(each, BaseException)] == [QuotaExceeded] * 30
    assert [each.project for each in await store.ledger.list_leases()] == ["lab"] * 20
    assert (await read_use(store)).memory_bytes == 200 * MIB


async def test_refusal_names_the_amounts_and_writes_nothing(store: SqlStore) -> None:
    await store.quotas.save("lab", Quota(memory_bytes=10 * MIB))
    await store.ledger.reserve([replica(1, mib=6)], LIMITS)
    more = [replica(1, 1, mib=3), replica(1, 2, mib=3, provider_id="cloud")]
    message = "Project lab would exceed its quota on memory: 6Mi in use, 6Mi more requested, and the limit is 10Mi."
    with pytest.raises(QuotaExceeded, match=message):
        await store.quotas.check(more)
    with pytest.raises(QuotaExceeded, match=message):
        await store.ledger.reserve(more, LIMITS)
    await store.quotas.check(more[:1])
    assert len(await store.ledger.list_leases()) == 1
    await store.ledger.reserve([lease("elsewhere", app="bank", mib=100)], LIMITS)


async def test_full_application_is_replaced_and_failed_over_but_cannot_pile_up(
    store: SqlStore, clock: ManualClock
) -> None:
    await store.quotas.save("lab", Quota(memory_bytes=10 * MIB, workloads=1))
    await store.ledger.reserve([replica(1, mib=10)], LIMITS)
    await store.ledger.reserve([replica(2, mib=10, provider_id="cloud")], LIMITS)
    with pytest.raises(QuotaExceeded):
        await store.ledger.reserve([replica(3, mib=10, provider_id="cloud")], LIMITS)
    await store.providers.save_state(provider_state(clock).model_copy(update={"status": "unreachable"}))
    await store.quotas.save("lab", Quota(memory_bytes=MIB, monthly_spend=0))
    await store.ledger.reserve([replica(3, mib=10, provider_id="cloud")], LIMITS)
    assert await read_use(store) == QuotaAmounts(cpu_millis=1000, memory_bytes=10 * MIB, workloads=1)


async def test_omitted_resource_is_refused_unless_the_replica_predates_the_limit(store: SqlStore) -> None:
    await store.ledger.reserve([replica(1)], LIMITS)
    await store.quotas.save("lab", Quota(bandwidth_bps=10**6))
    await store.ledger.reserve([replica(2)], LIMITS)
    assert (await store.quotas.get_status("lab")).undeclared == ("shop",)
    with pytest.raises(QuotaExceeded, match="web requests no amount"):
        await store.ledger.reserve([replica(2, 1)], LIMITS)
    with pytest.raises(QuotaExceeded, match="requests no amount"):
        await store.tasks.submit(in_lab(build_tasks(build_spec())))
    await store.ledger.reserve([replica(2, 1, bandwidth_bps=10**6)], LIMITS)
    with pytest.raises(QuotaExceeded, match="bandwidth: 1Mbit in use, 100kbit more"):
        await store.ledger.reserve([replica(2, 2, bandwidth_bps=10**5)], LIMITS)


async def test_what_an_instance_can_use_counts_rather_than_its_reservation(store: SqlStore) -> None:
    await store.ledger.reserve([replica(1, resources=Resources(cpu_millis=1, gpu_millis=1))], LIMITS)
    assert await read_use(store) == QuotaAmounts(cpu_millis=1000, gpu_millis=1000, workloads=1)


async def test_task_or_gang_that_can_never_fit_is_refused_at_submission(store: SqlStore) -> None:
    await store.quotas.save("lab", Quota(memory_bytes=20 * MIB))
    for spec in (build_spec(21), build_spec(10, count=3, gang=True)):
        with pytest.raises(QuotaExceeded, match="can never fit the quota of project lab on memory"):
            await store.tasks.submit(in_lab(build_tasks(build_spec(10), spec)))
    assert await store.tasks.list_tasks() == []
    await store.tasks.submit(in_lab(build_tasks(build_spec(10, count=3))))


async def test_members_count_inside_their_allocation_until_it_expires(store: SqlStore, clock: ManualClock) -> None:
    await store.quotas.save("lab", Quota(memory_bytes=30 * MIB, workloads=2))
    terms = AllocationTerms(request_id="a", timeout_s=60, duration_s=60, waiting_since=clock.now)
    spec = build_spec(30)
    spec = spec.model_copy(update={"resources": spec.resources.model_copy(update={"cpu_millis": 100})})
    allocation = in_lab(build_tasks(spec, key="a"))[0].model_copy(update={"kind": "allocation", "terms": terms})
    await store.tasks.submit([allocation])
    members = await store.tasks.submit(in_lab(build_tasks(build_spec(10, count=3, allocation=allocation.id))))
    for task in (allocation, *members[:2]):
        assert await store.tasks.assign(task.id, PROVIDER, 9)
    assert await read_use(store) == QuotaAmounts(cpu_millis=100, memory_bytes=30 * MIB, workloads=2)
    with pytest.raises(QuotaExceeded, match="workloads"):
        await store.tasks.assign(members[2].id, PROVIDER, 9)
    clock.advance(61)
    assert await read_use(store) == QuotaAmounts(cpu_millis=20, memory_bytes=20 * MIB, workloads=2)


async def test_spend_stops_growth_until_the_next_month(store: SqlStore, clock: ManualClock) -> None:
    state = provider_state(clock)
    info = state.info.model_copy(update={"attributes": ProviderAttributes(memory_price=1)})
    await store.providers.save_state(state.model_copy(update={"info": info}))
    await store.quotas.save("lab", Quota(monthly_spend=2))
    await store.ledger.reserve([replica(1, mib=1024)], LIMITS)
    clock.advance(timedelta(hours=2).total_seconds())
    with pytest.raises(QuotaExceeded, match="monthly spend: 2 spent, and the limit is 2"):
        await store.ledger.reserve([replica(1, 1)], LIMITS)
    assert [each.status.exceeded for each in await store.quotas.list_overuse()] == [("monthly_spend",)]
    await store.ledger.release([replica(1).id])
    clock.advance(timedelta(days=2).total_seconds())
    await store.ledger.reserve([replica(1, 1)], LIMITS)


async def test_quota_is_deleted_with_its_project(store: SqlStore) -> None:
    await store.projects.create("old")
    await store.quotas.save("old", Quota(workloads=1))
    await store.projects.delete("old")
    with pytest.raises(NotFound):
        await store.quotas.save("old", Quota(workloads=1))
    await store.projects.create("old")
    assert [each.quota for each in await store.quotas.list_statuses()] == [Quota()] * 3


@pytest.mark.parametrize("field", ["cpu_millis", "memory_bytes", "gpu_millis", "storage_bytes", "bandwidth_bps"])
async def test_each_resource_is_limited(store: SqlStore, field: str) -> None:
    amount = 1000 if field.endswith("millis") else 10 * MIB
    needs = {field: amount} if field == "bandwidth_bps" else {"resources": Resources(**{field: amount})}
    await store.quotas.save("lab", Quota(**{field: 2 * amount}))

    await store.ledger.reserve([replica(1, 0, **needs), replica(1, 1, **needs)], LIMITS)

    with pytest.raises(QuotaExceeded, match=f"(?i)quota on {field.partition('_')[0]}"):
        await store.ledger.reserve([replica(1, 2, **needs)], LIMITS)


async def test_declared_cpu_limit_counts_toward_the_quota(store: SqlStore) -> None:
    await store.quotas.save("lab", Quota(cpu_millis=3000))
    await store.ledger.reserve([replica(1, 0).model_copy(update={"cpu_limit_millis": 2500})], LIMITS)
    assert (await read_use(store)).cpu_millis == 2500
    with pytest.raises(QuotaExceeded):
        await store.ledger.reserve([replica(1, 1)], LIMITS)


def bursting(revision: int, number: int = 0) -> Lease:
    return replica(revision, number, mib=200).model_copy(update={"memory_headroom_bytes": 2 * GIB})


async def reserve_headroom_mib(store: SqlStore, *leases: Lease) -> list[int]:
    return [each.memory_headroom_bytes // MIB for each in await store.ledger.reserve([*leases], LIMITS)]


async def test_headroom_is_granted_from_what_the_quota_leaves(store: SqlStore) -> None:
    assert await reserve_headroom_mib(store, bursting(1)) == [2048]
    await store.ledger.release([bursting(1).id])
    await store.quotas.save("lab", Quota(memory_bytes=1200 * MIB))
    assert await reserve_headroom_mib(store, bursting(1, 0), bursting(1, 1)) == [300, 300]
    assert await reserve_headroom_mib(store, bursting(1, 0)) == [300], "a repeated request"
    assert await reserve_headroom_mib(store, bursting(2, 0), bursting(2, 1)) == [300, 300], "a replacement"
    assert await reserve_headroom_mib(store, bursting(2, 2), bursting(2, 3)) == [0, 0]
    assert (await read_use(store)).memory_bytes == 800 * MIB


async def test_headroom_in_use_counts_toward_the_quota(store: SqlStore, clock: ManualClock) -> None:
    await store.ledger.reserve([bursting(1)], LIMITS)
    await store.quotas.save("lab", Quota(memory_bytes=500 * MIB))
    assert await store.quotas.list_overuse() == []
    usage = Usage(memory_bytes=700 * MIB)
    reading = InstanceReading(name=bursting(1).instance, app="shop", component="web", replica=0, usage=usage)
    await store.usage.record(
        UsageReport(kind="provider", source="box", time=clock(), over_s=10, instances=(reading,))
    )
    (overuse,) = await store.quotas.list_overuse()
    assert (overuse.status.exceeded, overuse.leases[0].resources.memory_bytes) == (("memory_bytes",), 700 * MIB)
