"""Quotas on the real queue: waiting, explaining, simulating and reclaiming."""

from collections.abc import AsyncIterator
from datetime import timedelta
from pathlib import Path

import pytest

from api.context import ApiContext
from iarnet.access.quotas.reclaimer import QuotaReclaimer
from iarnet.models.quota import Quota
from iarnet.models.resources import GIB, Resources
from iarnet.models.scheduler import ProviderAttributes
from iarnet.models.workload import TASK_APP
from tests.contract.store.builders import GIT, lease
from tests.unit.scheduling.queue_harness import QueueHarness, describe_task, open_queue


@pytest.fixture
async def queue(api_context: ApiContext, tmp_path: Path) -> AsyncIterator[QueueHarness]:
    async with open_queue(api_context, tmp_path) as opened:
        await opened.add_provider("box", 16)
        yield opened


async def reclaim(queue: QueueHarness) -> list[str]:
    """Make one pass with a new reclaimer, as after a restart, and return the applications that it stops."""
    stopped = []

    async def stop_app(app: str) -> bool:
        stopped.append(app)
        return True

    await QuotaReclaimer(queue.store, stop_app, "here", queue.clock).reclaim()
    return stopped


async def add_app(queue: QueueHarness, name: str, provider_id: str = "box") -> None:
    await queue.store.apps.create(name, GIT)
    await queue.store.apps.set_status(name, "running")
    held = lease(f"iarnet-{name}-web-r1-0", app=name, mib=1024, provider_id=provider_id)
    await queue.store.ledger.reserve([held], {provider_id: Resources(memory_bytes=16 * GIB)})


async def list_ending(queue: QueueHarness) -> set[str]:
    return {id for id, task in (await queue.read_rows()).items() if task.is_ending}


async def test_why_and_simulate_name_the_quota(queue: QueueHarness) -> None:
    await queue.store.quotas.save("default", Quota(memory_bytes=2 * GIB))
    await add_app(queue, "shop")
    result = await queue.simulate(tasks=[describe_task(), describe_task(name="next"), describe_task(3)])
    assert [(each.outcome, "quota of project default" in each.reason) for each in result.workloads] == [
        ("starts", False),
        ("waits", True),
        ("refused", True),
    ]
    _, waiting = await queue.submit(describe_task(count=2))
    await queue.settle()
    explanation = (await queue.explain(waiting)).waiting
    assert explanation
    assert explanation.reason.endswith("on memory: 2Gi in use, 1Gi requested, and the limit is 2Gi.")
    assert explanation.reason == (await queue.store.tasks.get(waiting)).message
    assert explanation.remedies[0] == "Without the quota, it would start on box."
    await queue.store.quotas.save("default", Quota())
    await queue.settle()
    assert (await queue.store.tasks.get(waiting)).active_attempt


async def test_lowered_quota_stops_the_least_important_work_after_the_grace_period(queue: QueueHarness) -> None:
    for name in ("older", "younger"):
        await add_app(queue, name)
    protected, high, low = await queue.submit(
        describe_task(preemptible=False, priority=-9), describe_task(priority=1), describe_task()
    )
    claim = await queue.submit_claim(describe_task(priority=-1))
    await queue.settle()
    await queue.start_instances()

    await queue.store.quotas.save("default", Quota(memory_bytes=4 * GIB))
    assert (await reclaim(queue), await list_ending(queue)) == ([], set())
    queue.clock.now += timedelta(seconds=61)
    for _ in range(2):
        assert (await reclaim(queue), await list_ending(queue)) == ([], {claim, low})
    await queue.settle()
    rows = await queue.read_rows()
    reason = "Stopped to enforce the quota of project default on memory: 6Gi in use, and the limit is 4Gi."
    assert (error := rows[low].error)
    assert (rows[low].state, error.message) == ("failed", reason)
    assert (rows[claim].state, "Waiting for the quota" in rows[claim].message) == ("queued", True)
    events = await queue.store.events.list(TASK_APP)
    assert [(each.component, each.message) for each in events] == [(claim, reason), (low, reason)]
    await reclaim(queue)
    assert await queue.store.quotas.list_overuse() == []

    await queue.store.quotas.save("default", Quota(workloads=1, grace_period_s=0))
    for _ in range(2):
        assert (await reclaim(queue), await list_ending(queue)) == (["younger"], {protected, high})
    assert [each.kind for each in await queue.store.events.list("younger")] == ["quota.reclaimed"]


async def test_used_up_spend_stops_only_what_costs_money(queue: QueueHarness) -> None:
    await queue.add_provider("rented", 16, attributes=ProviderAttributes(memory_price=1))
    await add_app(queue, "free")
    await add_app(queue, "paid", "rented")
    await queue.store.quotas.save("default", Quota(monthly_spend=1, grace_period_s=0))
    assert await reclaim(queue) == []
    queue.clock.now += timedelta(hours=1)
    assert await reclaim(queue) == ["paid"]
    (task,) = await queue.submit(describe_task())
    await queue.settle()
    assert "monthly spend" in (await queue.store.tasks.get(task)).message
