"""Who may see and set a project's quota."""

import httpx

from api.context import ApiContext
from iarnet.models.access import SYSTEM_ACTOR
from iarnet.models.quota import Quota
from iarnet.models.resources import GIB, Resources
from tests.contract.store.builders import begin_input, lease
from tests.support.users import add_user, bearer

PATH = "/api/v1/projects/lab/quota"


async def test_members_see_the_quota_and_only_a_node_administrator_sets_it(
    client: httpx.AsyncClient, api_context: ApiContext
) -> None:
    viewer = bearer(await add_user(api_context, "vera", "viewer", "lab"))
    lead = bearer(await add_user(api_context, "lee", "administrator", "lab"))
    stranger = bearer(await add_user(api_context, "sam", "administrator", "other"))
    assert (await client.put(PATH, json={"workloads": 3})).json()["quota"]["workloads"] == 3
    assert (await client.put(PATH, json={}, headers=lead)).status_code == 403
    assert (await client.delete(PATH, headers=lead)).status_code == 403
    assert (await client.get(PATH, headers=stranger)).status_code == 404
    status = (await client.get(PATH, headers=viewer)).json()
    assert (status["quota"]["workloads"], status["used"]["workloads"]) == (3, 0)
    assert (await client.get("/api/v1/quotas", headers=viewer)).json() == {"quotas": [status]}
    assert (await client.delete(PATH)).status_code == 204
    assert (await client.get(PATH)).json()["quota"]["workloads"] is None
    assert (await client.put("/api/v1/projects/absent/quota", json={"workloads": 3})).status_code == 404


async def test_stop_that_enforces_a_quota_cannot_be_cancelled(client: httpx.AsyncClient, shop: ApiContext) -> None:
    await shop.store.ledger.reserve([lease("held")], {"box": Resources(memory_bytes=GIB)})
    await shop.store.quotas.save("default", Quota(workloads=0))
    await shop.store.deployments.begin(begin_input(cause="stop", actor=SYSTEM_ACTOR, run_id="stop"))
    refused = await client.post("/api/v1/apps/shop/cancel")
    assert (refused.status_code, "over its quota" in refused.text) == (409, True)
