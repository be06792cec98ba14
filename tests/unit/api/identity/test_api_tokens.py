"""API tokens have at most their owner's current permissions within their scope."""

from typing import Any

import httpx
import pytest

from api.context import ApiContext
from tests.support.users import PASSWORD, add_user, bearer
from tests.unit.api.identity.conftest import ADMIN, Clock, is_accepted

EVERYTHING = {"projects": None}


async def create_token(api: httpx.AsyncClient, caller: str, scope: dict[str, Any], **fields: Any) -> httpx.Response:
    body = {"description": "ci", "scope": scope, **fields}
    return await api.post("/api/v1/tokens", json=body, headers=bearer(caller))


async def describe(api: httpx.AsyncClient, token: str) -> dict[str, Any]:
    return (await api.get("/api/auth/me", headers=bearer(token))).raise_for_status().json()


@pytest.fixture
async def ada(context: ApiContext) -> str:
    await add_user(context, "ada", "operator", "speech")
    return await add_user(context, "ada", "operator", "vision")


async def test_scope_and_owner_both_limit_a_token(api: httpx.AsyncClient, context: ApiContext, ada: str) -> None:
    token = (await create_token(api, ada, {"projects": ["vision"], "role": "deployer"})).json()["token"]
    me = await describe(api, token)
    assert (me["name"], me["credential"], list(me["projects"])) == ("ada", "api-token", ["vision"])
    assert ("app.deploy" in me["projects"]["vision"], "app.delete" in me["projects"]["vision"]) == (True, False)
    assert (await api.get("/api/v1/projects/speech", headers=bearer(token))).status_code == 404
    await add_user(context, "ada", "viewer", "vision")
    assert "app.deploy" not in (await describe(api, token))["projects"]["vision"]


async def test_listed_actions_are_all_that_a_token_has(api: httpx.AsyncClient, ada: str) -> None:
    me = await describe(api, (await create_token(api, ada, {**EVERYTHING, "actions": ["app.read"]})).json()["token"])
    assert (me["actions"], me["projects"]) == (["account.read"], {"speech": ["app.read"], "vision": ["app.read"]})


async def test_token_cannot_create_a_credential(api: httpx.AsyncClient, context: ApiContext, ada: str) -> None:
    root = await add_user(context, "root", "administrator", None)
    token = (await create_token(api, root, EVERYTHING)).json()["token"]
    binding = "/api/v1/projects/default/role-bindings/user/ada"
    assert (await api.put(binding, json={"role": "viewer"}, headers=bearer(token))).status_code == 200
    for method, path, body in (
        ("POST", "/api/v1/tokens", {"description": "wider", "scope": EVERYTHING}),
        ("POST", "/api/auth/password", {"current_password": PASSWORD, "new_password": PASSWORD}),
        ("PUT", "/api/v1/users/root/password", {"password": PASSWORD}),
        ("POST", "/api/v1/users", {"name": "backdoor", "password": PASSWORD}),
        ("PUT", "/api/v1/role-bindings/user/accomplice", {"role": "administrator"}),
    ):
        assert (await api.request(method, path, json=body, headers=bearer(token))).status_code == 403, path
    assert (await create_token(api, root, {**EVERYTHING, "actions": ["user.manage"]})).status_code == 400


async def test_scope_cannot_name_what_the_owner_lacks(api: httpx.AsyncClient, context: ApiContext, ada: str) -> None:
    assert (await create_token(api, ada, {"projects": ["vision"], "actions": ["app.exec"]})).status_code == 400
    missing = await create_token(api, ada, {"projects": ["foreign"]})
    await context.store.projects.create("foreign")
    foreign = await create_token(api, ada, {"projects": ["foreign"]})
    assert (foreign.status_code, foreign.text) == (404, missing.text)


async def test_token_needs_its_secret_and_expires(api: httpx.AsyncClient, ada: str, clock: Clock) -> None:
    token = (await create_token(api, ada, EVERYTHING, lifetime_s=60)).json()["token"]
    assert [await is_accepted(api, each) for each in (token, token[:-43] + "a" * 43)] == [True, False]
    clock.advance(seconds=60)
    assert not await is_accepted(api, token)
    assert (await api.get("/api/v1/tokens", headers=bearer(ada))).json() == {"tokens": []}


async def test_refresh_token_does_not_pass_as_an_api_token(api: httpx.AsyncClient, context: ApiContext) -> None:
    await context.store.users.create("ada", None)
    session = await context.identity.sessions.start("ada", "password")
    assert session
    assert not await is_accepted(
        api, session.refresh_token[:-86].replace("refresh", "api") + session.refresh_token[-43:]
    )


async def test_only_its_owner_and_administrators_see_or_revoke_a_token(
    api: httpx.AsyncClient, context: ApiContext, ada: str
) -> None:
    bob = await add_user(context, "bob", "administrator", "vision")
    created = (await create_token(api, ada, EVERYTHING)).json()
    token, path = created.pop("token"), f"/api/v1/tokens/{created['id']}"
    assert (await api.get("/api/v1/tokens", headers=bearer(ada))).json() == {"tokens": [created]}
    assert (await api.get("/api/v1/tokens?all_users=true", headers=ADMIN)).json() == {"tokens": [created]}
    assert (await api.get("/api/v1/tokens", headers=bearer(bob))).json() == {"tokens": []}
    assert (await api.get("/api/v1/tokens?all_users=true", headers=bearer(bob))).status_code == 403
    assert (await create_token(api, bob, EVERYTHING, user="ada")).status_code == 403
    foreign = await api.delete(path, headers=bearer(bob))
    assert await is_accepted(api, token)
    assert (await api.delete(path, headers=bearer(ada))).status_code == 204
    assert not await is_accepted(api, token)
    assert (foreign.status_code, foreign.text) == (404, (await api.delete(path, headers=bearer(bob))).text)


async def test_service_account_token_is_suspended_with_its_user(api: httpx.AsyncClient, context: ApiContext) -> None:
    (await api.post("/api/v1/users", json={"name": "robot"}, headers=ADMIN)).raise_for_status()
    assert (await create_token(api, context.token, EVERYTHING)).status_code == 409
    token = (await create_token(api, context.token, EVERYTHING, user="robot")).json()["token"]
    for disabled in (True, False):
        await api.patch("/api/v1/users/robot", json={"disabled": disabled}, headers=ADMIN)
        assert await is_accepted(api, token) != disabled
    await api.post("/api/v1/users/robot/revoke", headers=ADMIN)
    assert not await is_accepted(api, token)


FOR_MODELS = {"projects": ["vision"], "models": ["org/small"]}


async def test_token_for_models_can_do_nothing_else(api: httpx.AsyncClient, context: ApiContext) -> None:
    await context.store.projects.create("vision")
    for creator in (await add_user(context, "root", "administrator", None), context.token):
        created = (await create_token(api, creator, FOR_MODELS)).json()
        token = created.pop("token")
        assert (await api.get("/api/v1/tokens", headers=bearer(creator))).json() == {"tokens": [created]}
        principal = await context.identity.verifier.authenticate(token)
        assert principal
        assert (principal.actions, principal.projects) == (set(), {"vision": {"model.call"}})
        assert [principal.may_call_model(name) for name in ("org/small", "org/large")] == [True, False]
        for path in ("/api/auth/me", "/api/v1/tokens", "/api/v1/apps", "/api/v1/models", "/metrics", "/openapi.json"):
            assert (await api.get(path, headers=bearer(token))).status_code == 403, path
        assert (await api.post("/graphql", json={"query": "{__typename}"}, headers=bearer(token))).status_code == 403
        assert (await create_token(api, token, FOR_MODELS)).status_code == 403


async def test_token_for_models_needs_one_project_and_an_owner_who_may_call(
    api: httpx.AsyncClient, context: ApiContext, ada: str
) -> None:
    for extra in ({"projects": None}, {"projects": ["vision", "speech"]}, {"role": "viewer"}):
        assert "limited to models" in (await create_token(api, ada, FOR_MODELS | extra)).text
    token = (await create_token(api, ada, FOR_MODELS)).json()["token"]
    await add_user(context, "ada", "viewer", "vision")
    principal = await context.identity.verifier.authenticate(token)
    assert principal
    assert not principal.is_allowed("model.call", "vision")
    assert (await create_token(api, ada, FOR_MODELS)).status_code == 400


async def test_token_without_a_user_ends_with_its_project(api: httpx.AsyncClient, context: ApiContext) -> None:
    store, verifier = context.store, context.identity.verifier
    await store.projects.create("vision")
    keys = [
        (await create_token(api, context.token, FOR_MODELS | {"projects": [project]})).json()["token"]
        for project in ("vision", "default")
    ]
    assert all([await verifier.authenticate(key) for key in keys])
    await store.projects.delete("vision")
    await store.projects.create("vision")
    assert [bool(await verifier.authenticate(key)) for key in keys] == [False, True]
