"""The plan of a drain names a target for each application, or says why it stays."""

from typing import Any

import httpx
import pytest

from api.context import ApiContext
from iarnet.cli.commands.tasks import list_volume_facts
from iarnet.data.volumes.transfers import plan_task_transfer
from iarnet.errors import NotFound
from iarnet.models.autoscaler import ScalingPolicy
from iarnet.models.component import PlacementConstraints, Volume
from iarnet.models.own_volume import OwnVolume, OwnVolumeLocation
from iarnet.models.provider import ProviderRegistration
from iarnet.models.task import Task
from iarnet.models.volume import VolumeRecord
from iarnet.models.workload import TASK_APP
from iarnet.providers.cloud.machines import list_lasting_volumes
from tests.support.rollouts import build_rollout
from tests.support.users import add_user, bearer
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


async def add_own_volume(client: httpx.AsyncClient, context: ApiContext, kind: str) -> Task:
    """Return a queued claim or task whose files are on the provider `one`, with an earlier volume on `two`."""
    if kind == "claim":
        id = (await client.post("/api/v1/claims", json={"spec": {"container": {"image": "a"}}})).json()["id"]
    else:
        submitted = await client.post("/api/v1/tasks", json={"tasks": [{"image": "a", "retries": 1}]})
        id = submitted.json()["tasks"][0]["id"]
    key = f"{id}/{'home' if kind == 'claim' else 'checkpoint'}"
    old, current = (
        OwnVolumeLocation(provider_id="two", key=f"{key}-1"),
        OwnVolumeLocation(provider_id="one", key=f"{key}-2"),
    )
    await context.store.volumes.record([VolumeRecord(app=TASK_APP, **dict(each)) for each in (old, current)])
    volume = OwnVolume(current=current, abandoned=(old,))
    return await context.store.tasks.update(id, lambda row: row.model_copy(update={"own_volume": volume}))


@pytest.mark.parametrize(("kind", "command"), [("claim", "claims start"), ("task", "volumes cp")])
async def test_own_files_hold_their_provider(
    client: httpx.AsyncClient, context: ApiContext, kind: str, command: str
) -> None:
    await context.store.providers.register(ProviderRegistration(id="one", name="one", type="docker"))
    id = (await add_own_volume(client, context, kind)).id
    assert len(await list_lasting_volumes(context.store, "one")) == 1, "a cloud machine is kept"
    await client.post(f"/api/v1/tasks/{id}/stop")
    plan = (await client.get("/api/v1/providers/one/drain-plan")).json()
    (left,) = plan["remaining"]
    assert (left["name"], f"{command} {id}" in left["hint"], plan["unused_volumes"]) == (id, True, [])
    refused = await client.delete("/api/v1/providers/one")
    assert (refused.status_code, f"{command} {id}" in refused.text) == (409, True)
    colleague = bearer(await add_user(context, "bob", "deployer"))
    assert (await client.delete(f"/api/v1/tasks/{id}", headers=colleague)).status_code == 403
    for path in (f"/api/v1/tasks/{id}/{route}?checkpoints=true" for route in ("files", "download")):
        assert [(await client.get(path, headers=each)).status_code for each in (colleague, None)] == [403, 404]

    await add_provider(context, "one", "unreachable")
    assert ("holds the" in (await client.delete("/api/v1/providers/one")).text) == (kind == "claim")
    (await client.delete(f"/api/v1/tasks/{id}")).raise_for_status()
    assert (await client.get("/api/v1/providers/one/drain-plan")).json()["remaining"] == []


async def test_volume_that_a_failover_has_left_is_named_and_readable(
    client: httpx.AsyncClient, context: ApiContext
) -> None:
    claim = await add_own_volume(client, context, "claim")
    name = f"{TASK_APP}/{claim.id}/home-1"
    assert (await client.get("/api/v1/providers/two/drain-plan")).json()["unused_volumes"] == [name]
    assert f"volumes cp {name}:" in dict(list_volume_facts(claim.spec, claim.own_volume, ()))["Old files"]
    plans = [await plan_task_transfer(context.store, claim.id, each, writable=False) for each in ("home-1", "home-2")]
    assert [each.provider_id for each in plans] == ["two", "one"]
    with pytest.raises(NotFound):
        await plan_task_transfer(context.store, claim.id, "home-3", writable=False)
