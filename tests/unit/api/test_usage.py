from dataclasses import replace
from datetime import timedelta

import pytest

from api.views import measurement_cache
from api.views.app_status import StatusHealthCheck, derive_run_status, load_app_statuses
from iarnet.models.component import Volume
from iarnet.models.resources import MIB, Resources
from iarnet.models.traffic import Service
from iarnet.models.usage import InstanceReading, TrafficReading, Usage, UsageReport
from tests.contract.store.builders import GIT, ManualClock

WEB = "iarnet-shop-web-r2-0"


async def record(context, age_s=0):
    """Record usage of the running `web` and the exited `db`, and traffic to both, of which `web` is published."""
    store, time = context.store, context.clock() - timedelta(seconds=age_s)
    usage = Usage(cpu_millis=250, memory_bytes=64 * MIB, received_bytes_per_s=100, sent_bytes_per_s=50)
    instances = [
        InstanceReading(name=f"iarnet-shop-{name}-r2-0", app="shop", component=name, replica=0, usage=usage)
        for name in ("web", "db")
    ]
    requests = Usage(requests_per_s=4, error_share=0.25, mean_s=0.02)
    traffic = [TrafficReading(app="shop", component=name, usage=requests) for name in ("web", "db")]
    when = {"time": time, "over_s": 10}
    await store.usage.record(
        UsageReport(kind="provider", source="memory", instances=instances, applications=usage, **when)
    )
    for node in ("here", "there"):
        await store.usage.record(UsageReport(kind="gateway", source=node, traffic=traffic, **when))
    network = {"provider_id": "memory", "address": "10.0.0.9", "subnet": "10.0.0.0/24"}
    await store.traffic.set_services(
        "shop", "memory", [Service(app="shop", component="web", port=80, host_port=32768, **network)]
    )


async def test_app_usage_counts_running_instances_and_published_traffic(client, shop):
    await record(shop)
    found = (await client.get("/api/v1/apps/shop/usage")).json()
    assert (found["total"]["cpu_millis"], found["total"]["requests_per_s"], found["total"]["p95_s"]) == (250, 8, None)
    db, web = found["instances"]
    assert (db["uptime_s"], db["usage"]["memory_bytes"]) == (None, None)
    assert (web["uptime_s"] >= 0, web["restarts"], web["usage"]["memory_bytes"]) == (True, 0, 64 * MIB)
    assert [each["total"] for each in (await client.get("/api/v1/usage")).json()["apps"]] == [found["total"]]


async def test_old_report_is_history_but_not_current(client, shop):
    await record(shop, age_s=300)
    assert set((await client.get("/api/v1/apps/shop/usage")).json()["total"].values()) == {None}
    assert (await client.get("/api/v1/providers/memory/usage")).json()["measured_at"] is None
    history = (await client.get("/api/v1/apps/shop/usage/history?range=15m")).json()
    web = history["series"][1]
    assert (history["step_s"], len(history["times"]), web["name"], web["p95_s"]) == (15, 60, "web", None)
    assert (set(web["cpu_millis"]), set(web["requests_per_s"])) == ({None, 250}, {None, 8})
    assert web["cpu_millis"][-1] is None
    replicas = (await client.get("/api/v1/apps/shop/usage/history?by=replica")).json()["series"]
    assert [(s["replica"], bool(s["cpu_millis"])) for s in replicas[2:]] == [(None, False), (0, True)]


async def test_provider_usage_omits_the_machine_if_it_is_not_measured(client, shop):
    await record(shop)
    found = (await client.get("/api/v1/providers/memory/usage")).json()
    assert (found["applications"]["cpu_millis"], found["machine"]["cpu_millis"]) == (250, None)
    history = (await client.get("/api/v1/providers/memory/usage/history?range=30d")).json()
    assert [(s["name"], len(s["cpu_millis"])) for s in history["series"]] == [("applications", 720)]


@pytest.mark.parametrize(
    ("path", "code"),
    [
        ("apps/nothing/usage", "NotFound"),
        ("apps/nothing/usage/history", "NotFound"),
        ("providers/nothing/usage", "NotFound"),
        ("providers/nothing/usage/history", "NotFound"),
        ("apps/shop/usage/history?range=1y", "InvalidInput"),
    ],
)
async def test_rejects_unknown_subjects_and_ranges(client, shop, path, code):
    assert (await client.get(f"/api/v1/{path}")).json()["code"] == code


async def test_application_status_has_the_documented_shape(client, shop):
    await record(shop)
    spec = await shop.store.instances.get_spec(WEB)
    limited = spec.model_copy(update={"resources": Resources(cpu_millis=100, memory_bytes=128 * MIB)})
    await shop.store.instances.record_intent(limited, "memory")
    await shop.store.apps.create("idle", GIT)
    idle, found = (await client.get("/api/status")).json()
    expected = {
        **{"id": "shop", "name": "Web Shop", "status": "warning", "health": "unhealthy"},
        **{"instances": 1, "runningOn": ["memory"], "cpu": 25, "memory": 50, "network": 150},
        "metrics": {"requestsPerSecond": 8, "responseTime": 20, "errorRate": 25},
    }
    assert {key: found[key] for key in expected} == expected
    assert [(c["status"], c.get("message")) for c in found["healthChecks"]] == [
        ("fail", "The instance exited with code 1."),
        ("pass", None),
    ]
    assert (found["logs"][-1]["level"], found["logs"][-1]["message"]) == ("info", "revision 2 runs")
    assert found["uptime"].endswith("s")
    assert (idle["status"], idle["health"], idle["uptime"], idle["metrics"]) == ("stopped", "unknown", "", {})
    assert not {"cpu", "memory", "network"} & idle.keys()
    assert (idle["storage"], idle["storageBytes"]) == (0, 0)


async def test_storage_is_measured_at_intervals_and_never_partly(shop, monkeypatch):
    provider, clock = shop.providers.get("memory"), ManualClock()
    context = replace(shop, clock=lambda: clock.now)
    spec = await shop.store.instances.get_spec(WEB)
    volumes = (Volume(name="data", path="/data"), Volume(name="logs", path="/logs"))
    spec = spec.model_copy(
        update={"name": "iarnet-shop-web-r2-1", "replica": 1, "owner": shop.owner, "volumes": volumes, "ports": ()}
    )
    await shop.store.instances.record_intent(spec, "memory")
    await shop.store.instances.record(await provider.deploy(spec))
    state = next(s for s in await shop.store.providers.list_states() if s.info.id == "memory")
    capacity = state.capacity.model_copy(update={"total": Resources(storage_bytes=1000 * MIB)})
    await shop.store.providers.save_state(state.model_copy(update={"capacity": capacity}))
    sizes = dict.fromkeys(await provider.measure_volumes(shop.owner), 5 * MIB)

    async def measure_volumes(owner):
        return dict(sizes)

    async def read_storage():
        (found,) = await load_app_statuses(context, events_per_app=0)
        return found.storage_bytes, found.storage

    monkeypatch.setattr(provider, "measure_volumes", measure_volumes)
    monkeypatch.setattr(measurement_cache, "_WAIT_S", 60)
    assert await read_storage() == (10 * MIB, 1)
    sizes.popitem()
    assert await read_storage() == (10 * MIB, 1)
    clock.now += measurement_cache.REFRESH_INTERVAL
    assert await read_storage() == (None, None)


async def test_instances_on_an_unreachable_provider_fail(client, shop):
    state = next(s for s in await shop.store.providers.list_states() if s.info.id == "memory")
    await shop.store.providers.save_state(state.model_copy(update={"status": "unreachable"}))
    (found,) = (await client.get("/api/status?logs=0")).json()
    assert (found["status"], found["logs"]) == ("error", [])
    assert found["healthChecks"][1]["message"] == "The provider memory is unreachable."


@pytest.mark.parametrize(
    ("state", "results", "expected"),
    [
        ("running", ["pass"], "running"),
        ("running", [], "running"),
        ("running", ["fail"], "error"),
        ("failed", ["pass"], "warning"),
        ("failed", [], "error"),
        ("deploying", ["pass", "fail"], "running"),
        ("deploying", ["fail"], "stopped"),
    ],
)
def test_run_status(state, results, expected):
    checks = [StatusHealthCheck(name="web", status=each, last_check=ManualClock().now) for each in results]
    assert derive_run_status(state, checks) == expected
