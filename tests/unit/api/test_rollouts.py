"""The routes for rollouts, and the changes that an open rollout refuses."""

import httpx
import pytest

from api.context import ApiContext
from tests.support.rollouts import build_rollout

ROLLOUT = "/api/v1/rollouts/shop/shop.2"


@pytest.fixture(autouse=True)
async def context(shop: ApiContext) -> ApiContext:
    await shop.store.rollouts.start(build_rollout())
    return shop


async def test_rollout_is_listed_and_belongs_to_its_application(client: httpx.AsyncClient) -> None:
    (rollout,) = (await client.get("/api/v1/rollouts")).json()["rollouts"]
    assert (rollout["step"], rollout["step_count"], rollout["components"][0]["weight"]) == (1, 2, 10)
    assert (await client.get(ROLLOUT)).json() == rollout
    assert (await client.get("/api/v1/rollouts/shop/other.2")).status_code == 404


async def test_rollout_that_has_not_passed_is_not_promoted(client: httpx.AsyncClient) -> None:
    assert (await client.post(f"{ROLLOUT}/promote")).status_code == 409
    assert (await client.get(ROLLOUT)).json()["status"] == "progressing"


async def test_superseded_rollout_cannot_be_approved(client: httpx.AsyncClient, context: ApiContext) -> None:
    await context.store.rollouts.start(build_rollout(id="shop.3", revision=3))
    assert (await client.post(f"{ROLLOUT}/promote", json={"force": True})).status_code == 409


async def test_move_is_refused(client: httpx.AsyncClient) -> None:
    response = await client.post("/api/v1/moves", json={"app": "shop", "components": ["db"], "to": "other"})
    assert (response.status_code, response.json()["code"]) == (409, "RolloutRefused")
