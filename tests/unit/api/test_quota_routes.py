"""Who may see and set a project's quota."""

import httpx

from api.context import ApiContext
from tests.users import add_user, bearer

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
