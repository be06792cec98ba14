import pytest

from iarnet.models.devices import Device, DeviceGrant
from iarnet.models.provider import ProviderInfo, UsageSample
from iarnet.models.resources import Capacity, Resources
from iarnet.models.traffic import RecentTraffic, ServiceTraffic
from iarnet.models.usage import Usage
from iarnet.monitoring.usage_recorder import ProviderUsageRecorder, list_traffic_readings
from tests.contract.store.builders import GIT, NAME, ManualClock, instance, spec

BOX = ProviderInfo(id="box", name="Box", type="docker")
CAPACITY = Capacity(total=Resources(), used=Resources(cpu_millis=700, memory_bytes=900), available=Resources())


@pytest.fixture
async def measure(store):
    """Return a function that records one sample of a running instance, or none, and returns the report."""
    await store.apps.create("shop", GIT)
    await store.instances.record_intent(spec(), "box")
    await store.instances.record(instance())
    clock = ManualClock()
    recorder = ProviderUsageRecorder(store, clock)

    async def record(after_s=10, capacity=CAPACITY, grants=None, **sample):
        clock.advance(after_s)
        samples = [UsageSample(**{"instance": NAME} | sample, time=clock.now)] if sample else []
        await recorder.record(BOX, capacity, samples, interval_s=10, grants=grants)
        return (await store.usage.list_reports())[0]

    return record


async def test_rates_need_a_previous_measurement(measure):
    first = await measure(cpu_millis=5, memory_bytes=64, network_rx_bytes=1000, network_tx_bytes=0)
    assert (first.applications, first.machine) == (Usage(memory_bytes=64), Usage(memory_bytes=900))
    second = await measure(cpu_millis=5, memory_bytes=64, network_rx_bytes=3000, network_tx_bytes=0)
    assert second.applications == Usage(cpu_millis=5, memory_bytes=64, received_bytes_per_s=200, sent_bytes_per_s=0)
    assert (second.over_s, second.machine) == (10, Usage(cpu_millis=700, memory_bytes=900))


async def test_gpu_and_storage_usage_have_a_history(measure, store):
    gpus = tuple(Device(id=id, utilization=busy, used_memory_bytes=800) for id, busy in (("a", 0.5), ("b", 1)))
    disk = {"total": Resources(storage_bytes=9000), "used": Resources(storage_bytes=4000)}
    capacity, grants = CAPACITY.model_copy(update=disk | {"devices": gpus}), [DeviceGrant(device_id="a", millis=500)]
    await measure(capacity=capacity, grants={NAME: grants}, storage_bytes=70)
    points = [
        *await store.usage.list_provider_history("box", 15, 0),
        *await store.usage.list_app_history("shop", 15, 0),
    ]
    found = {p.series: [p.values[m] for m in ("gpu_millis", "gpu_memory_bytes", "storage_bytes")] for p in points}
    assert found == {"machine": [1500, 1600, 4000], "applications": [250, 400, 70], "web": [250, 400, 70]}


async def test_counter_reset_leaves_a_gap(measure):
    await measure(network_rx_bytes=1000)
    assert (await measure(network_rx_bytes=10)).applications.received_bytes_per_s is None


@pytest.mark.parametrize("after_s", [3600, -3600])
async def test_measurement_does_not_cover_an_outage_or_a_clock_change(measure, after_s):
    await measure(cpu_millis=5)
    report = await measure(after_s, cpu_millis=5)
    assert (report.over_s, report.applications.cpu_millis) == (1, None)


async def test_cluster_without_metrics_reports_nothing_rather_than_zero(measure, store):
    cluster = CAPACITY.model_copy(update={"requested": Resources(cpu_millis=100)})
    report = await measure(capacity=cluster)
    assert (report.machine, report.applications) == (Usage(), Usage())
    await store.instances.delete(NAME)
    assert (await measure(capacity=cluster)).applications == Usage(cpu_millis=0, memory_bytes=0)


async def test_invented_instances_and_impossible_values_are_dropped(measure):
    assert (await measure(instance="iarnet-bank-db-r1-0", memory_bytes=1)).instances == ()
    await measure(network_rx_bytes=0)
    assert (await measure(cpu_millis=10**400, memory_bytes=-1, network_rx_bytes=10**400)).applications == Usage()


def test_traffic_of_routes_is_not_counted_twice():
    recent = RecentTraffic(over_s=60, requests_per_s=2, mean_s=-1, p95_s=0.5)
    stats = [ServiceTraffic(app="shop", component="web", route=route, recent=recent) for route in ("", "canary")]
    readings = list_traffic_readings([*stats, ServiceTraffic(app="shop", component="db")])
    assert [each.usage for each in readings] == [Usage(requests_per_s=2, p95_s=0.5)]
