"""Cost reports and advice through the API: what each caller sees, the export, and the period."""

import csv
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from iarnet.models.resources import GIB, MIB, Resources
from iarnet.models.usage import TrafficReading, Usage, UsageReport
from iarnet.store.factory import open_store
from tests.contract.store.builders import GIT, ManualClock, spec
from tests.support.monitoring.usage_records import (
    HOUR,
    build_peer_lease,
    lend,
    record_history,
    reserve,
    save_provider,
)
from tests.support.users import add_user, bearer

QUIET = Usage(cpu_millis=2, memory_bytes=100 * MIB, received_bytes_per_s=10, sent_bytes_per_s=10)
PEER_NAME = '=cmd|"/c calc"!A1;@SUM(1)\n+1'


@pytest.fixture
async def metered(app, api_context, tmp_path):
    """Meter an hour of `shop` in the default project, of `secret` in `lab`, and of a borrower's application."""
    clock = ManualClock()
    store = await open_store(f"sqlite:///{tmp_path}/store.db", clock)
    await save_provider(store, clock.now)
    await save_provider(store, clock.now, "free", core_price=0)
    await store.projects.create("lab")
    await store.apps.create("secret", GIT, project="lab")
    await reserve(store, "a", 2)
    await reserve(store, "b", 3, app="secret", provider_id="free")
    await lend(store, build_peer_lease("guest", clock.now, PEER_NAME), "c", 4)
    clock.advance(HOUR)
    await store.aclose()
    app.state.context = replace(api_context, clock=clock)
    return api_context


async def test_member_sees_only_its_projects(client, metered):
    async def list_workloads(path, headers=None):
        found = (await client.get(f"/api/v1/costs{path}", headers=headers)).raise_for_status().json()
        return [row["workload"] for row in found.get("rows", found.get("records"))]

    ada = bearer(await add_user(metered, "ada", "viewer", "lab"))
    assert (await list_workloads(""), await list_workloads("", ada)) == (["shop", "secret"], ["secret"])
    assert await list_workloads("?project=lab") == ["secret"]
    for path in ("?by=lease", "/records"):
        assert (await list_workloads(path), await list_workloads(path, ada)) == (["shop"], [])
    assert "shop" not in (await client.get("/api/v1/costs/export", headers=ada)).text
    total = (await client.get("/api/v1/costs?by=provider", headers=ada)).json()["total"]
    assert (total["core_hours"], total["cost"]) == ("3.000000", "0.000000")
    assert (await client.get("/api/v1/costs?project=default", headers=ada)).status_code == 404


async def test_monthly_statement_itemizes_each_price(app, client, api_context, tmp_path):
    clock = ManualClock()
    clock.now = datetime(2025, 1, 31, 21, tzinfo=UTC)
    store = await open_store(f"sqlite:///{tmp_path}/store.db", clock)
    await save_provider(store, clock.now, core_price=0.1, memory_price=0.01)
    await store.projects.create("lab")
    await store.apps.create("secret", GIT, project="lab")
    await reserve(store, "a", 7)
    await reserve(store, "b", app="secret", resources=Resources(cpu_millis=2000, memory_bytes=4 * GIB))
    for hours, price in ((1, 0.3), (5, 9)):  # the second change is in February
        clock.advance(hours * HOUR)
        await save_provider(store, clock.now, core_price=price, memory_price=0.01)
    await store.aclose()
    app.state.context = replace(api_context, clock=clock)

    ada = bearer(await add_user(api_context, "ada", "viewer", "lab"))
    (row,) = (await client.get("/api/v1/costs?by=project&end=2025-02-01T00:00:00Z", headers=ada)).json()["rows"]
    assert [tuple(charge.values()) for charge in row["charges"]] == [
        ("box", "core_hours", "2.000000", 0.1, "0.200000"),
        ("box", "core_hours", "4.000000", 0.3, "1.200000"),
        ("box", "memory_gib_hours", "12.000000", 0.01, "0.120000"),
    ]
    assert (row["project"], row["usage"]["cost"]) == ("lab", "1.520000")


async def test_report_names_providers_without_prices(client, metered):
    found = (await client.get("/api/v1/costs?limit=1")).json()
    assert (found["row_count"], len(found["rows"]), found["total"]["core_hours"]) == (2, 1, "5.000000")
    assert (found["start"], found["unpriced_providers"]) == ("2025-03-01T00:00:00Z", ["free"])
    assert "core_price" in found["hint"]
    assert (await client.get("/api/v1/costs?project=default")).json()["hint"] == ""


async def test_export_escapes_the_name_of_a_peer(client, metered):
    response = await client.get("/api/v1/costs/export?by=peer&start=2025-03-30T04:00:00%2B02:00")
    (row,) = csv.DictReader(response.text.splitlines())
    assert (row["start"], row["cost"], row["owner_cost"]) == ("2025-03-30T02:00:00Z", "2.000000", "")
    assert row["peer_name"] == '\'=cmd|"/c calc"!A1 @SUM(1) +1'


@pytest.mark.parametrize(
    "query",
    ["start=2025-02-01T00:00:00Z&end=2025-01-01T00:00:00Z", "end=9999-12-31T23:59:59Z", "start=2025-02-01T00:00:00"],
)
async def test_invalid_period_is_refused(client, query):
    assert (await client.get(f"/api/v1/costs?{query}")).json()["code"] == "InvalidInput"


async def run_app(context, hours, usage, gpu_millis=0):
    """Store `shop` with two replicas, each of which reserves a core and a GiB at the price 1."""
    store, now = context.store, context.clock()
    await save_provider(store, now, memory_price=1)
    await store.apps.create("shop", GIT)
    await store.apps.set_running("shop", 1, "c" * 40, 0)
    resources = Resources(cpu_millis=1000, memory_bytes=GIB, gpu_millis=gpu_millis)
    for replica in range(2):
        await store.instances.record_intent(spec(name=f"web-{replica}", replica=replica, resources=resources), "box")
    await record_history(store, now, "shop", "web", hours, usage)


async def get_advice(client, headers=None):
    return (await client.get("/api/v1/costs/advice", headers=headers)).raise_for_status().json()


async def test_idle_application_is_oversized_once_it_has_had_a_request(client, api_context):
    await run_app(api_context, 24, QUIET)
    (idle,) = (await get_advice(client))["advice"]
    assert (idle["kind"], idle["command"]) == ("idle", ["iarnet", "apps", "stop", "shop"])
    assert (idle["monthly_saving"]["cost"], idle["evidence"][0]["peak_cpu_millis"]) == ("2920.000000", 2)
    assert (await get_advice(client, bearer(await add_user(api_context, "ada", "viewer", "lab"))))["advice"] == []

    traffic = [TrafficReading(app="shop", component="web", usage=Usage(requests_per_s=0.1))]
    earlier = api_context.clock() - timedelta(days=3)
    await api_context.store.usage.record(
        UsageReport(kind="gateway", source="n", time=earlier, over_s=10, traffic=traffic)
    )
    (oversized,) = (await get_advice(client))["advice"]
    assert oversized["command"][3:] == ["--no-fetch", "--set", "web.cpu=0.1", "--set", "web.memory=224Mi"]
    assert oversized["monthly_saving"]["cost"] == "2454.625000"

    await record_history(api_context.store, earlier, "shop", "web", 1, Usage(cpu_millis=300, memory_bytes=GIB), 1)
    assert (await get_advice(client))["advice"] == []


async def test_short_history_gives_no_advice(client, api_context):
    await run_app(api_context, 22, QUIET)
    assert await get_advice(client) == {"advice": [], "apps_without_history": ["shop"], "min_history_hours": 24}


@pytest.mark.parametrize(("usage", "gpu_millis"), [(QUIET, 1000), (Usage(cpu_millis=2, memory_bytes=MIB), 0)])
async def test_what_is_not_measured_is_not_idle(client, api_context, usage, gpu_millis):
    await run_app(api_context, 24, usage, gpu_millis)
    assert [each["kind"] for each in (await get_advice(client))["advice"]] == ["oversized"]
