"""The audit records of requests, and who may read them."""

import asyncio
import json
from dataclasses import replace
from typing import Any

import httpx
import pytest
from fastapi import FastAPI
from fastapi.routing import APIRoute
from sqlalchemy import text
from websockets.asyncio.client import connect
from websockets.exceptions import InvalidStatus

from api.app import ROUTERS
from api.context import ApiContext
from api.permissions import list_requirements
from iarnet.errors import StoreUnavailable
from iarnet.models.audit import AuditFilter
from iarnet.store.factory import open_database
from tests.support.stores import create_audit_log
from tests.support.users import PASSWORD, add_user, bearer
from tests.unit.api.conftest import TOKEN
from tests.unit.api.identity.conftest import ADMIN, Clock
from tests.unit.api.test_permissions import fill_path

SUMMARY = ("actor", "project", "action", "target", "outcome")


@pytest.fixture(autouse=True)
def audit_clock(app: FastAPI, context: ApiContext, clock: Clock) -> None:
    app.state.context = replace(context, audit=create_audit_log(context.store, clock, TOKEN))


async def list_records(api: httpx.AsyncClient, headers: dict[str, str] = ADMIN, **query: Any) -> list[dict[str, Any]]:
    response = await api.get("/api/v1/audit", params={"limit": 1000, **query}, headers=headers)
    return response.raise_for_status().json()["records"][::-1]


async def summarize(api: httpx.AsyncClient, headers: dict[str, str] = ADMIN, **query: Any) -> list[tuple[str, ...]]:
    return [tuple(record[key] for key in SUMMARY) for record in await list_records(api, headers, **query)]


async def test_records_changes_but_not_reads(api: httpx.AsyncClient, context: ApiContext) -> None:
    ada = bearer(await add_user(context, "ada", "deployer", "lab"))
    stored = await api.put("/api/v1/secrets/key", json={"value": "s3cret-value"}, headers=ada)
    await api.get("/api/v1/secrets", headers=ada)
    await api.post("/api/v1/projects", json={"name": "vision"}, headers=ADMIN)
    await api.delete("/api/v1/pools/missing", headers=ADMIN)
    assert await summarize(api) == [
        ("ada", "lab", "secret.write", "key", "succeeded"),
        ("local-admin", "", "project.manage", "vision", "succeeded"),
        ("local-admin", "", "provider.manage", "", "failed"),
    ]
    first, _, last = await list_records(api)
    assert (first["source"], first["details"]["request_id"]) == ("127.0.0.1", stored.headers["x-request-id"])
    assert (last["details"]["error"], "missing" in last["details"].values()) == ("NotFound", True)


async def test_every_change_is_refused_without_its_record(
    api: httpx.AsyncClient, app: FastAPI, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def fail(*_: object, **__: object) -> None:
        raise StoreUnavailable("The disk is full.", where="audit")

    monkeypatch.setattr(app.state.context.store.audit, "enqueue", fail)
    routes = [route for router in ROUTERS for route in router.routes if isinstance(route, APIRoute)]
    unrecorded = set()
    for route in filter(list_requirements, routes):
        for method in (route.methods or set()) - {"GET"}:
            response = await api.request(method, fill_path(route.path), headers=ADMIN)
            if (response.status_code, response.json().get("where")) != (503, "audit"):
                unrecorded.add(list_requirements(route)[0].action)
    assert unrecorded == {"account.read", "model.call", "placement.simulate", "service.renew"}
    # `account.read` only admits a GraphQL request. Its mutations need their own records.
    mutation = 'mutation { stopApplication(app: "shop") { runId } }'
    [error] = (await api.post("/graphql", json={"query": mutation}, headers=ADMIN)).json()["errors"]
    assert (error["extensions"]["code"], error["extensions"]["where"]) == ("StoreUnavailable", "audit")


async def test_sign_in_returns_no_tokens_without_its_record(api: httpx.AsyncClient, tmp_path: Any) -> None:
    await api.post("/api/v1/users", json={"name": "ada", "password": PASSWORD}, headers=ADMIN)
    database = open_database(f"sqlite:///{tmp_path / 'store.db'}")
    # An unknown table makes SQLite fail as it does on a full disk, with an operational error.
    trigger = "CREATE TRIGGER broken BEFORE INSERT ON audit_queue BEGIN DELETE FROM nowhere; END"
    await database.write(lambda connection: connection.execute(text(trigger)))
    await database.aclose()
    response = await api.post("/api/auth/login", json={"username": "ada", "password": PASSWORD})
    assert (response.status_code, response.json()["code"]) == (503, "StoreUnavailable")
    assert (await api.get("/api/v1/apps")).status_code == 401


async def test_change_without_a_result_keeps_its_record(
    api: httpx.AsyncClient, context: ApiContext, clock: Clock, monkeypatch: pytest.MonkeyPatch
) -> None:
    started = asyncio.Event()

    async def hang(*_: object, **__: object) -> None:
        started.set()
        await asyncio.Event().wait()

    ada = bearer(await add_user(context, "ada", "deployer", "lab"))
    monkeypatch.setattr(context.secrets, "put", hang)
    request = asyncio.create_task(api.put("/api/v1/secrets/key", json={"value": "s3cret-value"}, headers=ada))
    async with asyncio.timeout(60):
        await started.wait()
    clock.advance(minutes=1)
    # Another process finds what a crash would have left.
    (record,) = await create_audit_log(context.store, clock).list_records(AuditFilter(), limit=10)
    assert tuple(getattr(record, key) for key in SUMMARY) == ("ada", "lab", "secret.write", "key", "unknown")
    request.cancel()
    await asyncio.wait([request])


async def test_records_denials(api: httpx.AsyncClient, context: ApiContext, shop: ApiContext) -> None:
    viewer = bearer(await add_user(context, "vic", "viewer"))
    stranger = bearer(await add_user(context, "eve", "administrator", "lab"))
    for method, path, headers, status in (
        ("GET", "/api/v1/apps", {}, 401),
        ("POST", "/api/v1/apps/shop/stop", viewer, 403),
        ("GET", "/api/v1/secrets", viewer, 403),
        ("GET", "/api/v1/apps/shop", stranger, 404),
        ("DELETE", "/api/v1/apps/shop", stranger, 404),
        ("GET", "/api/v1/secrets?project=default", stranger, 404),
        ("GET", "/api/v1/apps/missing", stranger, 404),
    ):
        assert (await api.request(method, path, headers=headers)).status_code == status, path
    assert await summarize(api, outcome="denied") == [
        ("anonymous", "", "auth.authenticate", "", "denied"),
        ("vic", "default", "app.operate", "shop", "denied"),
        ("vic", "default", "secret.list", "", "denied"),
        ("eve", "default", "app.read", "shop", "denied"),
        ("eve", "default", "app.delete", "shop", "denied"),
        ("eve", "default", "secret.list", "", "denied"),
    ]
    assert await summarize(api, stranger) == []


async def test_records_websocket_exec(
    api: httpx.AsyncClient, api_url: str, context: ApiContext, shop: ApiContext
) -> None:
    url = api_url.replace("http", "ws") + "/api/v1/apps/shop/components/web/exec"
    async with connect(url, additional_headers=ADMIN, proxy=None):
        pass
    for headers in (bearer(await add_user(context, "vic", "viewer")), {}):
        with pytest.raises(InvalidStatus):
            await connect(url, additional_headers=headers, proxy=None)
    assert (await summarize(api))[-3:] == [
        ("local-admin", "default", "app.exec", "shop", "succeeded"),
        ("vic", "default", "app.exec", "shop", "denied"),
        ("anonymous", "", "auth.authenticate", "", "denied"),
    ]


async def test_records_sign_ins_and_no_secrets(api: httpx.AsyncClient) -> None:
    await api.post("/api/v1/users", json={"name": "ada", "password": PASSWORD}, headers=ADMIN)
    await api.post("/api/auth/login", json={"username": PASSWORD, "password": "ada"})
    await api.post("/api/auth/login", json={"username": "ada", "password": "wrong-password"})
    first = (await api.post("/api/auth/login", json={"username": "ada", "password": PASSWORD})).json()
    second = (await api.post("/api/auth/refresh", json={"refresh_token": first["refresh_token"]})).json()
    await api.post("/api/auth/logout", json={"refresh_token": second["refresh_token"]})
    assert await summarize(api, action="auth") == [
        ("anonymous", "", "auth.login", "", "denied"),
        ("anonymous", "", "auth.login", "ada", "denied"),
        *(("ada", "", f"auth.{action}", "ada", "succeeded") for action in ("login", "refresh", "logout")),
    ]
    await api.put("/api/v1/secrets/key?note=in-query", json={"value": "s3cret-value"}, headers=ADMIN)
    await api.get("/in-path", params={"token": "in-query"})
    tokens = [TOKEN, first["access_token"], first["refresh_token"]]
    for token in tokens:
        await api.delete(f"/api/v1/tokens/{token}", headers=ADMIN)
    exported = (await api.get("/api/v1/audit/export", headers=ADMIN)).text
    values = [PASSWORD, "wrong-password", "s3cret-value", "in-query", "in-path", *(token[-20:] for token in tokens)]
    assert [value for value in values if value in exported] == []
    assert len(exported.splitlines()) == 11


async def test_bounds_what_strangers_can_write(api: httpx.AsyncClient, context: ApiContext, clock: Clock) -> None:
    for _ in range(110):
        await api.get("/api/v1/apps")
    await api.get("/api/v1/apps", headers=bearer(await add_user(context, "ada")))
    clock.advance(minutes=1)
    *flood, user, summary = await list_records(api)
    assert (len(flood), user["actor"]) == (100, "ada")
    assert (summary["action"], summary["details"]) == ("audit.suppress", {"requests": "10"})


def test_bounds_what_many_addresses_can_write(context: ApiContext) -> None:
    assert sum(context.audit.admit_bounded(f"10.0.{n // 250}.{n % 250}") for n in range(1100)) == 1000


async def test_project_administrator_reads_only_that_project(
    api: httpx.AsyncClient, context: ApiContext, clock: Clock
) -> None:
    await context.store.projects.create("lab")
    await api.delete("/api/v1/projects/lab", headers=ADMIN)
    clock.advance(seconds=1)
    ada = bearer(await add_user(context, "ada", "administrator", "lab"))
    for project in ("lab", "default"):
        await api.put(f"/api/v1/secrets/of-{project}?project={project}", json={"value": "v"}, headers=ADMIN)
    assert [record["target"] for record in await list_records(api, project="lab")] == ["lab", "of-lab"]
    assert [record["target"] for record in await list_records(api, ada)] == ["of-lab"]
    exported = await api.get("/api/v1/audit/export", headers=ada)
    assert [json.loads(line)["target"] for line in exported.text.splitlines()] == ["of-lab"]
    assert (await api.get("/api/v1/audit?project=default", headers=ada)).status_code == 404
    assert (await api.get("/api/v1/audit/checkpoint", headers=ada)).status_code == 403
