import asyncio
from datetime import timedelta

import pytest

from iarnet.models.app import AppEvent
from iarnet.models.host import CpuUsage, HostUsage
from iarnet.models.usage import MAX_AMOUNT, RETENTION_S, InstanceReading, TrafficReading, Usage, UsageReport
from tests.contract.store.builders import GIT, NAME, instance, spec


@pytest.fixture(autouse=True)
async def shop(store):
    await store.apps.create("shop", GIT)


def reading(name=NAME, app="shop", replica=0, **usage):
    return InstanceReading(name=name, app=app, component="web", replica=replica, usage=Usage(**usage))


async def measure(store, clock, over_s, *instances, **values):
    clock.advance(over_s)
    report = UsageReport(
        **{"kind": "provider", "source": "box"} | values, time=clock.now, over_s=over_s, instances=instances
    )
    await store.usage.record(report)
    return report


async def values(store, step_s, app="shop"):
    return [point.values for point in await store.usage.list_app_history(app, step_s, 0)]


async def test_steps_hold_time_weighted_means_and_omit_what_was_not_measured(store, clock):
    start_s = int(clock.now.timestamp())
    await measure(store, clock, 10, reading(cpu_millis=100))
    await measure(store, clock, 35, reading(cpu_millis=400, memory_bytes=0))
    later = {"cpu_millis": 400, "memory_bytes": 0}
    assert await values(store, 15) == [{"cpu_millis": 200, "memory_bytes": 0}, later, later]
    assert await values(store, 300) == [{"cpu_millis": pytest.approx(15_000 / 45), "memory_bytes": 0}]
    points = await store.usage.list_app_history("shop", 15, start_s + 15)
    assert [point[:3] for point in points] == [(start_s + 15, "web", 0), (start_s + 30, "web", 0)]


async def test_replacement_continues_the_series_of_its_replica(store, clock):
    await measure(store, clock, 15, reading(memory_bytes=5), reading("iarnet-shop-web-r2-0", memory_bytes=7))
    await measure(store, clock, 15, reading("iarnet-shop-web-r2-0", memory_bytes=8))
    assert await values(store, 15) == [{"memory_bytes": 12}, {"memory_bytes": 8}]
    assert await values(store, 3600) == [{"memory_bytes": 10}]


async def test_errors_and_latency_are_weighted_by_requests(store, clock):
    for usage in (
        Usage(requests_per_s=9, error_share=0, mean_s=0.01),
        Usage(requests_per_s=1, error_share=1, mean_s=1.01),
        Usage(requests_per_s=0),
    ):
        traffic = [TrafficReading(app="shop", component="web", usage=usage)]
        await measure(store, clock, 15, kind="gateway", traffic=traffic)
    assert await values(store, 300) == [pytest.approx({"requests_per_s": 10 / 3, "error_share": 0.1, "mean_s": 0.11})]
    assert (await values(store, 15))[-1] == {"requests_per_s": 0}
    assert await store.usage.list_provider_history("box", 15, 0) == []


async def test_each_resolution_expires_after_its_retention(store, clock):
    await measure(store, clock, 15, reading(cpu_millis=1), machine=Usage(cpu_millis=1))
    remaining = list(RETENTION_S)
    for step_s, retention_s in RETENTION_S.items():
        assert await values(store, step_s)
        clock.advance(retention_s + step_s)
        await measure(store, clock, 1, source="other")
        remaining.remove(step_s)
        assert [step for step in RETENTION_S if await values(store, step)] == remaining
        assert [step for step in RETENTION_S if await store.usage.list_provider_history("box", step, 0)] == remaining
    assert [report.source for report in await store.usage.list_reports()] == ["other"]


async def test_usage_is_deleted_with_its_subject(store, clock):
    await measure(store, clock, 15, reading(cpu_millis=1), machine=Usage(cpu_millis=2))
    latest = await measure(store, clock, 15, reading(app="gone", cpu_millis=1), reading(cpu_millis=1))
    assert await store.usage.list_reports() == [latest]
    assert (len(await values(store, 15)), await values(store, 15, "gone")) == (2, [])
    await store.apps.delete("shop")
    await store.apps.create("shop", GIT)
    assert await values(store, 15) == []
    assert [point.series for point in await store.usage.list_provider_history("box", 15, 0)] == ["machine"]
    await store.providers.unregister("box")
    assert (await store.usage.list_reports(), await store.usage.list_provider_history("box", 15, 0)) == ([], [])


async def test_concurrent_reports_of_many_instances_are_all_stored(store, clock):
    readings = [reading(f"i{n}", replica=n, cpu_millis=MAX_AMOUNT) for n in range(120)]
    time = clock.now + timedelta(seconds=15)
    await asyncio.gather(
        *(
            store.usage.record(UsageReport(kind="provider", source=source, time=time, over_s=15, instances=each))
            for source, each in (("a", readings), ("b", readings[::-1]))
        )
    )
    assert await values(store, 15) == [{"cpu_millis": MAX_AMOUNT}] * 120


async def test_each_later_start_counts_as_one_restart(store, clock):
    await store.instances.record_intent(spec(), "box")
    first, second, third = (clock.now - timedelta(seconds=n) for n in (30, 20, 10))
    counts = []
    for state in (
        instance(started_at=first),
        instance(started_at=first, state="exited", finished_at=second),
        instance(started_at=second),
        instance(started_at=second, address="10.0.0.2"),
        instance(started_at=first),
        instance(state="created", is_restarting=True),
        instance(started_at=third),
    ):
        await store.instances.record(state)
        counts += [record.restarts for record in await store.instances.list_records("shop")]
    assert counts == [0, 0, 1, 1, 1, 1, 2]
    await store.instances.record_intent(spec(), "box")
    assert [record.restarts for record in await store.instances.list_records()] == [2]


async def test_latest_events_are_limited_per_existing_app(store, clock):
    await store.apps.create("blog", GIT)
    for number, app in enumerate(("blog", "shop", "shop", "shop", "gone", "")):
        await store.events.add(AppEvent(time=clock.now, app=app, kind="note", message=str(number)))
    latest = await store.events.list_latest(2)
    assert {app: [e.message for e in events] for app, events in latest.items()} == {"blog": ["0"], "shop": ["2", "3"]}


async def test_host_history_is_per_node_weighted_and_expires(store, clock):
    async def measure_host(node, over_s, percent):
        clock.advance(over_s)
        cpu = CpuUsage(percent=percent, cores=2, load_average=())
        await store.usage.record_host(node, HostUsage(measured_at=clock.now, over_s=over_s, cpu=cpu))

    await measure_host("here", 10, 30)
    await measure_host("here", 5, 60)
    await measure_host("there", 15, 90)
    assert [point.values for point in await store.usage.list_host_history("here", 15, 0)] == [{"cpu_percent": 40}]
    clock.advance(2 * RETENTION_S[15])
    await measure_host("there", 15, 90)
    assert await store.usage.list_host_history("here", 15, 0) == []
    assert len(await store.usage.list_host_history("here", 300, 0)) == 1
