"""The plan of a drain names a target for each application, or says why it stays."""

from typing import Any

import httpx
import pytest

from api.context import ApiContext
from iarnet.models.autoscaler import ScalingPolicy
from iarnet.models.component import PlacementConstraints, Volume
from iarnet.models.volume import VolumeRecord
from tests.support.rollouts import build_rollout
from tests.unit.api.conftest import COMMIT, DB, WEB
from tests.unit.api.test_autoscalers import withdraw_usage
from tests.unit.api.test_moves import add_provider

PLAN = "/api/v1/providers/memory/drain-plan"


async def run_revision(context: ApiContext, number: int, **fields: Any) -> None:
    revision = await context.store.revisions.get("shop", 2)
    assert revision
    database = DB.model_copy(update={"volumes": (Volume(name="data", path="/data"),), **fields})
    await context.store.revisions.save(revision.model_copy(update={"number": number, "components": (WEB, database)}))
    await context.store.apps.set_running("shop", number, COMMIT, 1)


@pytest.fixture
async def context(shop: ApiContext) -> ApiContext:
    await run_revision(shop, 3)
    volumes = (("shop", "db/data"), ("shop", "cache/old"), ("deleted", "db/data"))
    await shop.store.volumes.record([VolumeRecord(app=app, key=key, provider_id="memory") for app, key in volumes])
    for id in ("one", "two"):
        await add_provider(shop, id, "active")
    return shop


async def test_application_moves_as_a_whole_to_an_uncordoned_provider(
    client: httpx.AsyncClient, context: ApiContext
) -> None:
    assert (await client.put("/api/v1/providers/one/cordon")).json()["is_cordoned"]
    plan = (await client.get(PLAN)).json()
    ((app, move),) = [(each["app"], each["plan"]) for each in plan["moves"]]
    assert (app, move["components"], move["target"], plan["remaining"]) == ("shop", ["web", "db"], "two", [])
    assert plan["unused_volumes"] == ["deleted/db/data", "shop/cache/old"]

    assert (
        "one: provider is cordoned" in (await client.get(PLAN, params={"to": "one"})).json()["remaining"][0]["reason"]
    )
    refused = await client.post("/api/v1/moves", json={"app": "shop", "components": ["db"], "to": "one"})
    assert (refused.status_code, "is cordoned" in refused.text) == (409, True)
    assert not (await client.delete("/api/v1/providers/one/cordon")).json()["is_cordoned"]
    assert (await client.get(PLAN, params={"to": "one"})).json()["moves"][0]["plan"]["target"] == "one"


async def test_provider_with_an_old_copy_is_skipped(client: httpx.AsyncClient, context: ApiContext) -> None:
    first = (await client.get(PLAN)).json()["moves"][0]["plan"]["target"]
    await context.store.volumes.record([VolumeRecord(app="shop", key="db/data", provider_id=first)])
    assert (await client.get(PLAN)).json()["moves"][0]["plan"]["target"] != first


async def test_only_a_requested_target_overrides_a_constraint(client: httpx.AsyncClient, context: ApiContext) -> None:
    await run_revision(context, 4, placement=PlacementConstraints(providers=("memory",)))
    assert "db requires provider memory" in (await client.get(PLAN)).json()["remaining"][0]["reason"]
    assert (await client.get(PLAN, params={"to": "two"})).json()["moves"]


@pytest.mark.parametrize(("status", "reason"), [("stopped", "shop is stopped"), ("deploying", "in progress")])
async def test_application_that_is_not_running_stays(
    client: httpx.AsyncClient, context: ApiContext, status: Any, reason: str
) -> None:
    await context.store.apps.set_status("shop", status)
    plan = (await client.get(PLAN)).json()
    assert (plan["moves"], reason in plan["remaining"][0]["reason"]) == ([], True)


@pytest.mark.parametrize(("target", "status"), [("memory", 409), ("nowhere", 404)])
async def test_bad_target(client: httpx.AsyncClient, context: ApiContext, target: str, status: int) -> None:
    assert (await client.get(PLAN, params={"to": target})).status_code == status


async def test_application_with_an_open_rollout_stays(client: httpx.AsyncClient, shop: ApiContext) -> None:
    await shop.store.rollouts.start(build_rollout())
    plan = (await client.get(PLAN)).json()
    assert (plan["moves"], [each["reason"] for each in plan["remaining"]]) == (
        [],
        ["shop cannot be moved during rollout shop.2."],
    )


async def test_provider_that_lacks_a_used_feature_is_skipped(client: httpx.AsyncClient, context: ApiContext) -> None:
    first = (await client.get(PLAN)).json()["moves"][0]["plan"]["target"]
    await withdraw_usage(context, first)
    await context.store.autoscalers.save_policy("shop", "web", ScalingPolicy(max_replicas=2, cpu_percent=50))
    assert (await client.get(PLAN)).json()["moves"][0]["plan"]["target"] != first
    assert "web is scaled by CPU" in (await client.get(PLAN, params={"to": first})).json()["remaining"][0]["reason"]
