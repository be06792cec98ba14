"""The routes of autoscalers, and what autoscaling changes about the routes of changes."""

from typing import Any

import httpx
import pytest

from api.context import ApiContext
from api.routes.changes import _default_rollback_revision, _find_request_to_retry
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.plan import ChangeCause
from tests.contract.store.builders import begin_input

PATH = "/api/v1/apps/shop/autoscalers"
POLICY = {"max_replicas": 3, "cpu_percent": 70}


def with_schedule(**fields: Any) -> dict[str, Any]:
    return {"schedules": [{"cron": "0 8 * * *", "duration_s": 3600, "min_replicas": 2} | fields]}


async def withdraw_usage(context: ApiContext, provider_id: str) -> None:
    [state] = [each for each in await context.store.providers.list_states() if each.info.id == provider_id]
    info = state.info.model_copy(update={"capabilities": state.info.capabilities.model_copy(update={"usage": False})})
    await context.store.providers.save_state(state.model_copy(update={"info": info}))


async def test_scaling_by_cpu_is_refused_where_usage_is_not_measured(
    shop: ApiContext, client: httpx.AsyncClient
) -> None:
    await withdraw_usage(shop, "memory")
    refusal = await client.put(f"{PATH}/web", json=POLICY)
    assert (refusal.status_code, "does not measure usage" in refusal.text) == (409, True)
    assert "iarnet apps move -a shop web" in refusal.json()["hint"]
    assert (await client.put(f"{PATH}/web", json={"max_replicas": 3} | with_schedule())).is_success


@pytest.mark.parametrize(
    ("component", "fields", "code", "text"),
    [
        ("web", {"min_replicas": 4}, "InvalidInput", "minimum of 4 replicas exceeds the maximum of 3"),
        ("web", {"min_replicas": 0}, "InvalidInput", "min_replicas"),
        ("web", {"cpu_percent": None}, "InvalidInput", "needs a schedule, or a target"),
        ("web", {"cpu_percent": None, "memory_percent": 70, "predictive": True}, "InvalidInput", "predictive"),
        ("web", with_schedule(min_replicas=4), "InvalidInput", "asks for 4 replicas, but the maximum is 3"),
        ("web", with_schedule(cron="0 25 * * *"), "InvalidInput", "bad hour"),
        ("web", with_schedule(cron="0 0 30 2 *"), "InvalidInput", "bad day-of-month"),
        ("web", with_schedule(cron="* * * * * *"), "InvalidInput", "needs 5 fields"),
        ("web", with_schedule(timezone="../../etc/passwd"), "InvalidInput", "not a time zone"),
        ("web", with_schedule(timezone="Europe"), "InvalidInput", "not a time zone"),
        ("web", {"requests_per_s": 10}, "Conflict", "are not counted"),
        ("db", {}, "Conflict", "it is a database"),
        ("api", {}, "NotFound", "no component 'api'"),
    ],
)
async def test_a_refused_policy_leaves_the_stored_one(
    shop: ApiContext, client: httpx.AsyncClient, component: str, fields: dict[str, Any], code: str, text: str
) -> None:
    stored = (await client.put(f"{PATH}/web", json=POLICY)).raise_for_status().json()
    refusal = await client.put(f"{PATH}/{component}", json=POLICY | fields)
    assert refusal.json()["code"] == code
    assert text in refusal.text
    assert (await client.get(PATH)).json() == {"autoscalers": [stored]}


async def test_manual_replicas_are_refused_while_an_autoscaler_exists(
    shop: ApiContext, client: httpx.AsyncClient
) -> None:
    await client.put(f"{PATH}/web", json=POLICY)
    override = {"settings": {"web.replicas": "2"}}
    for route, body in {"scale": {"replicas": {"web": 2}}, "deploy": override, "retry": override}.items():
        refusal = (await client.post(f"/api/v1/apps/shop/{route}", json=body)).json()
        assert (refusal["code"], refusal["where"]) == ("Conflict", "web.replicas")
    assert [(await client.delete(f"{PATH}/web")).status_code for _ in range(2)] == [204, 404]


async def test_rollback_and_retry_look_past_any_number_of_scalings(shop: ApiContext) -> None:
    store, base = shop.store, await shop.store.revisions.get("shop", 2)
    assert base

    async def record(cause: ChangeCause, number: int, copy_of: int | None) -> None:
        await store.revisions.save(base.model_copy(update={"number": number, "copy_of": copy_of}))
        deployment = await store.deployments.begin(begin_input(cause=cause))
        await store.deployments.finish(
            deployment.id, "succeeded", DeploymentProgress(app="shop", revision=number), None
        )
        await store.apps.set_running("shop", number, base.commit, deployment.epoch)

    await record("deploy", 3, None)
    for number in range(4, 60):
        await record("autoscale", number, 3)
    assert await _default_rollback_revision(store, await store.apps.get("shop")) == 2
    retried = await _find_request_to_retry(store, "shop")
    assert retried
    assert retried.cause == "deploy"
