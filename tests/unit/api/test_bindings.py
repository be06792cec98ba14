"""Bindings API: who may bind what, and what a list reveals. Accepted requests are tested end to end."""

import httpx

from api.context import ApiContext
from iarnet.data.bindings.connections import name_password_secret
from iarnet.data.bindings.validation import build_binding
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.resource_binding import BindRequest
from tests.contract.store.test_firewall import build_rule
from tests.support.users import add_user, bearer

URL = "/api/v1/apps/shop/bindings"


async def register(context: ApiContext, name: str, url: str, project: str = "default") -> None:
    fields = {"name": name, "project": project, "url": url, "has_password": True, "created_at": context.clock()}
    await context.store.resources.create(ManagedResource.model_validate(fields | {"kind": "external", "type": "any"}))


async def test_resource_of_another_project_is_missing(client: httpx.AsyncClient, shop: ApiContext) -> None:
    headers = bearer(await add_user(shop, "ada", "operator"))
    missing = await client.post(URL, json={"resource": "main"}, headers=headers)
    await shop.store.projects.create("finance")
    await register(shop, "main", "postgresql://ops@pg.example.com/orders", "finance")
    foreign = await client.post(URL, json={"resource": "main"}, headers=headers)
    assert (foreign.status_code, foreign.json()) == (404, missing.json())
    assert (await client.post(URL, json={"resource": "main"})).status_code == 404


async def test_only_an_operator_may_overwrite_a_resource(client: httpx.AsyncClient, shop: ApiContext) -> None:
    await register(shop, "main", "postgresql://ops@pg.example.com/orders")
    body = {"resource": "main", "replaces": "db", "copy_data": True}
    response = await client.post(URL, json=body, headers=bearer(await add_user(shop, "ada", "deployer")))
    assert (response.status_code, "resource.delete" in response.text) == (403, True)


async def test_refuses_what_an_application_cannot_reach(client: httpx.AsyncClient, shop: ApiContext) -> None:
    await shop.store.firewall.add_rule(build_rule(kind="deny-egress"))
    for name, url, reason in (
        ("loopback", "postgresql://localhost:5432", "is the container itself"),
        ("address", "redis://[::1]", "is the container itself"),
        ("path", "/data/analytics.db", "containers cannot mount"),
        ("outside", "redis://cache.example.com", "may not connect there"),
    ):
        await register(shop, name, url)
        assert reason in (await client.post(URL, json={"resource": name})).text
    assert "never modifies" in (await client.post("/api/v1/resources/outside/rotate")).text
    assert (await client.delete(f"{URL}/outside")).status_code == 404


async def test_list_has_the_names_of_variables_but_no_values(client: httpx.AsyncClient, shop: ApiContext) -> None:
    await register(shop, "vectors", "https://ops@search.example.com/index")
    request = BindRequest(app="shop", resource="vectors", prefix="APP_")
    binding = await build_binding(shop.store, shop.resource_catalog, request, actor="ada", now=shop.clock())
    await shop.store.resource_bindings.add(binding)
    listed = await client.get(URL, headers=bearer(await add_user(shop, "bob", "viewer")))
    (found,) = listed.json()["bindings"]
    assert (found["state"], found["variables"]) == ("pending", ["APP_VECTORS_URL"])
    assert "example.com" not in listed.text
    assert (await client.get("/api/v1/resources/vectors/bindings")).json() == listed.json()


async def test_only_a_generated_password_is_revealed_and_only_with_exec(
    client: httpx.AsyncClient, shop: ApiContext
) -> None:
    await register(shop, "outside", "postgresql://ops@pg.example.com/orders")
    assert (await client.post("/api/v1/resources/outside/credentials")).json()["code"] == "Conflict"
    main = ManagedResource(name="main", project="default", kind="template", type="postgres", created_at=shop.clock())
    await shop.store.resources.create(main)
    await shop.secrets.put(name_password_secret("main"), "generated")
    path, operator = "/api/v1/resources/main", bearer(await add_user(shop, "ada", "operator"))
    assert (await client.get(f"{path}/connection", headers=operator)).json()["password"] is None
    assert (await client.post(f"{path}/credentials", headers=operator)).status_code == 403
    assert (await client.post(f"{path}/credentials")).json()["password"] == "generated"
