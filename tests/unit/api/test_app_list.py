"""Paging and filtering of applications, deployments and events, and the compatibility shape of an application."""

import httpx
from sqlalchemy import Engine, event

from api.context import ApiContext
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.app import AppEvent, Revision
from iarnet.models.component import EnvVar, HealthCheck
from tests.unit.api.conftest import COMMIT, GIT, TREE, WEB


async def list_names(client: httpx.AsyncClient, **query) -> tuple[list[str], int]:
    found = (await client.get("/api/v1/apps", params=query)).json()
    return [each["name"] for each in found["apps"]], found["total"]


async def test_apps_are_searched_filtered_and_paged(shop: ApiContext, client: httpx.AsyncClient) -> None:
    for name, status in (("blog", "stopped"), ("wiki", "failed"), ("docs", "stopped")):
        await shop.store.apps.create(name, GIT, description=f"The team's {name.upper()} pages")
        await shop.store.apps.set_status(name, status)
    assert await list_names(client, limit=2, offset=1) == (["docs", "shop"], 4)
    assert await list_names(client, offset=9) == ([], 4)
    assert await list_names(client, status=["stopped", "failed"], limit=2) == (["blog", "docs"], 3)
    assert await list_names(client, search="PAGES wiki") == (["wiki"], 1)
    assert await list_names(client, search="%") == ([], 0)
    assert await list_names(client, order="updated", limit=2) == (["docs", "wiki"], 4)
    counts = (await client.get("/api/v1/apps", params={"search": "team", "status": "failed"})).json()["counts"]
    assert {status: n for status, n in counts.items() if n} == {"stopped": 2, "failed": 1}


async def test_filter_uses_the_reported_status(shop: ApiContext, client: httpx.AsyncClient) -> None:
    revision = Revision(app="shop", number=3, commit=COMMIT, tree=TREE, components=(WEB,), created_at=shop.clock())
    await shop.store.revisions.save(revision)
    await shop.store.apps.set_running("shop", 3, COMMIT, 1)
    await shop.store.apps.set_status("shop", "failed")
    assert await list_names(client, status="running") == (["shop"], 1)
    assert await list_names(client, status="failed") == ([], 0)


async def test_number_of_queries_is_independent_of_the_number_of_apps(
    shop: ApiContext, client: httpx.AsyncClient
) -> None:
    async def count_queries() -> int:
        statements = []

        def record(connection, cursor, statement, *rest) -> None:
            statements.append(statement)

        event.listen(Engine, "before_cursor_execute", record)
        try:
            await list_names(client)
        finally:
            event.remove(Engine, "before_cursor_execute", record)
        return sum(statement.startswith("SELECT") for statement in statements)

    for_one = await count_queries()
    for number in range(30):
        await shop.store.apps.create(f"app-{number}", GIT)
    assert await count_queries() == for_one > 0


async def test_description_is_patched(shop: ApiContext, client: httpx.AsyncClient) -> None:
    found = (await client.patch("/api/v1/apps/shop", json={"description": "Sells things"})).json()
    assert (found["title"], found["description"], found["type"]) == ("Web Shop", "Sells things", "web")
    assert found["last_deployed_at"] == found["deployment"]["finished_at"]
    assert (await client.patch("/api/v1/apps/none", json={"title": "x"})).status_code == 404


async def test_deployments_are_filtered_and_paged(shop: ApiContext, client: httpx.AsyncClient) -> None:
    for cause in ("scale", "restart", "scale"):
        run_id = f"run-{len(await shop.store.deployments.list('shop')) + 1}"
        await shop.store.deployments.begin(BeginChangeInput(app="shop", cause=cause, workflow_id="w", run_id=run_id))

    async def list_numbers(**query) -> list[int]:
        found = await client.get("/api/v1/apps/shop/deployments", params=query)
        return [each["number"] for each in found.json()["deployments"]]

    assert await list_numbers(before=4, limit=2) == [3, 2]
    assert await list_numbers(cause="scale") == [4, 2]
    assert await list_numbers(status="succeeded") == [1]


async def test_recent_events_are_filtered_and_paged(shop: ApiContext, client: httpx.AsyncClient, monkeypatch) -> None:
    monkeypatch.setattr("api.routes.events._SCAN_BATCH_SIZE", 2)
    for number in range(7):
        fields = {"component": "db" if number % 2 else "web", "kind": "exited", "message": f"Code {number}"}
        await shop.store.events.add(AppEvent(time=shop.clock(), app="shop", **fields))

    async def read_page(**query) -> tuple[list[str], int | None]:
        found = (await client.get("/api/v1/apps/shop/events/recent", params=query)).json()
        return [each["message"] for each in found["events"]], found["next_before"]

    first, cursor = await read_page(component="web", limit=2)
    assert first == ["Code 6", "Code 4"]
    assert await read_page(component="web", limit=2, before=cursor) == (["Code 2", "Code 0"], None)
    assert await read_page(search="EXITED 3") == (["Code 3"], None)
    assert (await client.get("/api/v1/apps/none/events/recent")).status_code == 404


async def test_application_has_the_documented_shape(shop: ApiContext, client: httpx.AsyncClient) -> None:
    env = (
        EnvVar(name="MODE", value="live"),
        EnvVar(name="KEY", value="{secret}", secret="shop/key"),
        EnvVar(name="URL", value=f"db://u:__secret_{'a' * 24}__@db"),
    )
    web = WEB.model_copy(update={"env": env, "replicas": 2, "health": HealthCheck(type="http", path="/up")})
    revision = Revision(app="shop", number=3, commit=COMMIT, tree=TREE, components=(web,), created_at=shop.clock())
    await shop.store.revisions.save(revision)
    await shop.store.apps.set_running("shop", 3, COMMIT, 1)
    found = (await client.get("/api/applications/shop")).json()
    assert (await client.get("/api/applications")).json() == [found]
    assert all(found.pop(key) for key in ("lastDeployed", "createdAt", "updatedAt"))
    assert found == {
        "id": "shop",
        "name": "Web Shop",
        "description": "",
        "gitUrl": GIT.url,
        "branch": "main",
        "commitHash": COMMIT,
        "type": "web",
        "image": "nginx:stable",
        "command": None,
        "env": {"MODE": "live"},
        "resources": {"cpu": 2.25, "memory": 1.25, "gpu": 0, "storage": 0},
        "ports": [{"containerPort": 80, "servicePort": 32768, "protocol": "TCP"}],
        "healthCheck": {"path": "/up", "port": 80, "interval": 10, "timeout": 5},
        "status": "error",  # one of two replicas runs
        "instances": 1,
        "runningOn": ["memory"],
    }


async def test_revisions_are_compared_without_secret_values(shop: ApiContext, client: httpx.AsyncClient) -> None:
    key = EnvVar(name="KEY", value="{secret}", secret="shop/key")
    variants = {
        3: (EnvVar(name="MODE", value="test"), EnvVar(name="TOKEN", value="was-plain"), key),
        4: (EnvVar(name="NEW", value=""), EnvVar(name="TOKEN", value=f"__secret_{'a' * 24}__"), key),
    }
    for number, env in variants.items():
        web = WEB.model_copy(update={"env": env, "replicas": number})
        fields = {"commit": COMMIT, "tree": TREE, "secret_versions": {"web": {"shop/key": f"v{number}"}}}
        revision = Revision(app="shop", number=number, components=(web,), created_at=shop.clock(), **fields)
        await shop.store.revisions.save(revision)

    async def compare(since: int, number: int) -> list[tuple]:
        found = await client.get(f"/api/v1/apps/shop/revisions/{number}/changes", params={"since": since})
        return [tuple(change.values()) for change in found.json()["changes"]]

    assert await compare(3, 4) == [
        ("web", "env.KEY", "changed", None, None, True),
        ("web", "env.MODE", "removed", "test", None, False),
        ("web", "env.NEW", "added", None, "", False),
        ("web", "env.TOKEN", "changed", None, None, True),
        ("web", "replicas", "changed", "3", "4", False),
    ]
    assert [change for change in await compare(2, 3) if change[0] == "db"] == [
        ("db", "", "removed", "database", None, False)
    ]
    assert await compare(1, 2) == []
    assert (await client.get("/api/v1/apps/shop/revisions/9/changes?since=1")).status_code == 404
