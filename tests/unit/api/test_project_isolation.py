"""Isolation of projects in the routes for tasks, secrets and credentials."""

from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import httpx
import pytest
from fastapi import FastAPI

from api.app import create_app
from api.context import ApiContext
from iarnet.errors import Conflict
from iarnet.models.access import LOCAL_ADMINISTRATOR, Principal, RoleBinding, build_principal
from iarnet.models.provider import ProviderCapabilities, ProviderRegistration
from iarnet.scheduling.queue.task_lifecycle import list_task_secrets
from tests.unit.api.conftest import GIT

V1 = "/api/v1"
TASK = {"image": "busybox:stable", "command": ["true"]}
ALLOCATION = {"required_resources": {"cpu_cores": 2, "memory_mb": 1024}}
MISSING = "0123456789ab"

Member = Callable[[str], httpx.AsyncClient]


async def authenticate(token: str) -> Principal:
    """Identify `admin`, or an operator of the projects that the token lists."""
    if token == "admin":
        return LOCAL_ADMINISTRATOR
    bindings = [RoleBinding(subject="ada", role="operator", project=name) for name in token.split(",")]
    return build_principal("ada", bindings)


@pytest.fixture(scope="module")
def apps() -> list[FastAPI]:
    return []


@pytest.fixture
async def member(shop: ApiContext, apps: list[FastAPI], tmp_path: Path) -> AsyncIterator[Member]:
    """Return clients by token. `shop` is in the default project, and `store` in `red`."""
    for name in ("red", "blue"):
        await shop.store.projects.create(name)
    await shop.store.apps.create("store", GIT, project="red")
    state = next(each for each in await shop.store.providers.list_states() if each.status == "active")
    info = state.info.model_copy(update={"capabilities": ProviderCapabilities(task_files=True)})
    await shop.store.providers.save_state(state.model_copy(update={"info": info}))
    apps += [] if apps else [create_app(shop, authenticate)]
    apps[0].state.context = replace(shop, shared_git_directory=tmp_path / "shared")
    async with httpx.ASGITransport(apps[0]) as transport:
        yield lambda token: httpx.AsyncClient(
            transport=transport, base_url=f"http://localhost{V1}", headers={"Authorization": f"Bearer {token}"}
        )


async def post(client: httpx.AsyncClient, path: str, body: object) -> Any:
    return (await client.post(path, json=body)).raise_for_status().json()


async def submit(client: httpx.AsyncClient, **fields: object) -> str:
    return str((await post(client, "/tasks", {"tasks": [TASK | fields]}))["tasks"][0]["id"])


def assert_looks_missing(
    foreign: httpx.Response, id: str, missing: httpx.Response, missing_id: str = MISSING
) -> None:
    assert (foreign.status_code, foreign.text.replace(id, missing_id)) == (404, missing.text), foreign.request.url


async def test_foreign_rows_look_missing_and_are_not_listed(member: Member) -> None:
    red, blue = member("red"), member("blue")
    task = await submit(red)
    claim = (await post(red, "/claims", {"spec": {"container": TASK}}))["id"]
    allocation = (await post(red, "/allocations", ALLOCATION))["allocation_id"]
    compat = "http://localhost/api"
    for id, path in (
        *((task, f"/tasks/{{}}{suffix}") for suffix in ("", "/logs")),
        (task, "/tasks?before={}"),
        (task, f"{compat}/tasks/{{}}"),
        (claim, "/claims/{}"),
        (claim, f"{compat}/gpu-claims/{{}}"),
        (allocation, "/allocations/{}"),
        (allocation, "/allocations?before={}"),
    ):
        assert (await red.get(path.format(id))).status_code == 200, path
        assert_looks_missing(await blue.get(path.format(id)), id, await blue.get(path.format(MISSING)))
    for id, path in (
        (task, "/tasks/{}/stop"),
        (task, "/tasks/{}/collect"),
        (claim, "/claims/{}/stop"),
        (claim, "/claims/{}/start"),
        (allocation, "/allocations/{}/release"),
    ):
        assert_looks_missing(await blue.post(path.format(id)), id, await blue.post(path.format(MISSING)))
    for id, path in (
        *((task, path) for path in ("/tasks", "/tasks/queue", f"{compat}/tasks")),
        *((claim, path) for path in ("/claims", f"{compat}/gpu-claims")),
        (allocation, "/allocations"),
    ):
        assert id in (await red.get(path)).text, path
        assert id not in (await blue.get(path)).raise_for_status().text, path


async def test_pages_and_counts_skip_foreign_tasks(member: Member) -> None:
    own = await submit(member("blue"))
    await submit(member("red"), count=3)
    page = (await member("blue").get("/tasks?limit=1")).json()
    assert ([task["id"] for task in page["tasks"]], page["counts"], page["next"]) == ([own], {"queued": 1}, None)


@pytest.mark.parametrize("attacker", ["blue", "default"])
async def test_foreign_ids_in_a_body_look_missing(member: Member, attacker: str) -> None:
    red, other = member("red"), member(attacker)
    task = await submit(red, outputs=True)
    allocation = (await post(red, "/allocations", ALLOCATION))["allocation_id"]
    upload = (await red.post("/task-uploads", content=b"data")).json()["id"]
    references: list[tuple[str, Callable[[str], dict[str, object]]]] = [
        (task, lambda id: {"depends_on": [id]}),
        (task, lambda id: {"inputs": [{"name": "in", "task": id}]}),
        (allocation, lambda id: {"allocation": id}),
        (upload, lambda id: {"inputs": [{"name": "in", "upload": id}]}),
    ]
    for id, refer in references:
        assert await submit(red, **refer(id))
        unknown = "0" * len(id)
        foreign, missing = [await other.post("/tasks", json={"tasks": [TASK | refer(x)]}) for x in (id, unknown)]
        assert_looks_missing(foreign, id, missing, unknown)
    assert (await other.post("/task-uploads", content=b"data")).json()["id"] != upload


async def test_idempotency_keys_and_template_names_are_per_project(member: Member) -> None:
    both, body = member("red,blue"), {"tasks": [TASK]}
    key = {"Idempotency-Key": "once"}
    responses = [await both.post(f"/tasks?project={p}", json=body, headers=key) for p in ("red", "blue", "red")]
    red, blue, again = [each.json()["tasks"][0] for each in responses]
    assert (red["project"], blue["project"], red["id"] == again["id"] != blue["id"]) == ("red", "blue", True)
    for project in ("red", "default"):
        template = {"spec": TASK | {"command": [project]}}
        (await member(project).put("/task-templates/greet", json=template)).raise_for_status()
    assert (await member("blue").get("/task-templates/greet")).status_code == 404
    assert (await member("blue").get("/task-templates")).json() == {"templates": []}
    (await member("default").delete("/task-templates/greet")).raise_for_status()
    assert (await post(member("red"), "/task-templates/greet/render", {}))["command"] == ["red"]


async def test_projects_use_the_same_secret_name(member: Member, shop: ApiContext) -> None:
    for project in ("red", "default"):
        (await member(project).put("/secrets/key", json={"value": f"value of {project}"})).raise_for_status()
        task = await shop.store.tasks.get(await submit(member(project), secrets={"KEY": "key"}))
        assert await shop.secrets.get(list_task_secrets(task)["KEY"]) == f"value of {project}"
        assert (await member(project).get("/secrets")).json() == {"names": ["key"], "credentials": {}}
    blue = member("blue")
    assert (await blue.get("/secrets")).json() == {"names": [], "credentials": {}}
    assert (await blue.delete("/secrets/key")).status_code == 404
    assert (await blue.post("/tasks", json={"tasks": [TASK | {"secrets": {"KEY": "key"}}]})).status_code == 404
    binding = {"secrets": {"web.env.KEY": "key"}}
    assert (await member("red").patch("/apps/store/settings", json=binding)).json()["secrets"] == binding["secrets"]
    stored = (await shop.store.apps.get("store")).settings.secrets["web.env.KEY"]
    assert await shop.secrets.get(stored) == "value of red"
    refused = await member("red").delete("/secrets/key")
    assert (refused.status_code, "store/web as KEY" in refused.text) == (409, True)


@pytest.mark.parametrize(
    "name",
    [
        *("authority/own", "tls/example.com/key", "credentials/provider-far/token", "cluster-token"),
        *("apps/store/db/password", "apps/unborn/db/password", "@projects/red/key", "@signing-keys/1"),
    ],
)
async def test_default_project_cannot_reach_other_secrets(member: Member, shop: ApiContext, name: str) -> None:
    await shop.secrets.put(name, "original")
    await shop.secrets.put("apps/shop/db/password", "own")
    registration = ProviderRegistration(id="far", name="Far", type="kubernetes", secrets={"token": "cluster-token"})
    await shop.store.providers.register(registration)
    client = member("default")
    assert (await client.get("/secrets")).json() == {"names": ["apps/shop/db/password"], "credentials": {}}
    own = await client.patch("/apps/shop/settings", json={"secrets": {"web.env.A": "apps/shop/db/password"}})
    assert own.status_code == 200
    binding = {"secrets": {"web.env.A": name}}
    for response in (
        await client.put(f"/secrets/{name}", json={"value": "replaced"}),
        await client.delete(f"/secrets/{name}?force=true"),
        await client.patch("/apps/shop/settings", json=binding),
        *[await client.post(f"/apps/shop/{verb}", json=binding) for verb in ("plan", "deploy", "retry")],
        await client.post("/tasks", json={"tasks": [TASK | {"secrets": {"A": name}}]}),
        await client.post("/claims", json={"spec": {"container": TASK | {"secrets": {"A": name}}}}),
    ):
        assert response.status_code in (400, 403, 422), response.request.url
    assert await shop.secrets.get(name) == "original"
    assert (name in (await member("admin").get("/secrets")).text) == (not name.startswith(("@", "apps/store")))


async def test_git_credentials_belong_to_a_project(member: Member, shop: ApiContext) -> None:
    await shop.secrets.put("credentials/provider-far/token", "the node's")
    (
        await member("red").put("/secrets/credentials/github", json={"value": "token", "urls": [GIT.url]})
    ).raise_for_status()
    for project, credential, status in (
        ("red", "github", 200),
        ("blue", "github", 404),
        ("default", "github", 404),
        ("default", "provider-far/token", 403),
        ("blue", "provider-far/token", 404),
    ):
        response = await member(project).post("/analyses", json={"url": GIT.url, "credential": credential})
        assert response.status_code == status, (project, credential)


async def test_registry_credentials_belong_to_a_project(member: Member, shop: ApiContext) -> None:
    for project in ("red", "default"):
        login = {"username": project, "password": "secret", "verify": False}
        (await member(project).put("/registries/ghcr.io", json=login)).raise_for_status()
    assert (await member("blue").get("/registries")).json() == {"registries": []}
    assert (await member("blue").delete("/registries/ghcr.io")).status_code == 404
    found = [await shop.registries.credentials.find("ghcr.io/a/b", name) for name in ("red", "default", "blue")]
    assert [each and each.username for each in found] == ["red", "default", None]


async def test_local_repositories_need_a_permission(member: Member, tmp_path: Path) -> None:
    (shared := tmp_path / "shared").mkdir()
    (shared / "link").symlink_to(tmp_path)
    for token, path, status in (
        ("red", "shared/app", 200),
        ("admin", "workspaces/shop.git", 200),
        *(("red", path, 403) for path in ("workspaces/shop.git", "shared", "shared/%2e%2e/x", "shared/link/x")),
    ):
        response = await member(token).post("/analyses", json={"url": f"file://{tmp_path}/{path}"})
        assert response.status_code == status, (token, path)
    assert (await member("red").post("/apps", json={"url": f"file://{tmp_path}/app"})).status_code == 403


async def test_later_project_inherits_no_secret_or_template(member: Member, shop: ApiContext) -> None:
    blue, projects = member("blue"), shop.store.projects
    await shop.store.apps.create("gone", GIT, project="blue")
    await shop.store.apps.delete("gone")
    (await blue.put("/task-templates/greet", json={"spec": TASK})).raise_for_status()
    with pytest.raises(Conflict, match="the task template greet"):
        await projects.delete("blue")
    (await blue.delete("/task-templates/greet")).raise_for_status()
    await shop.store.secrets.put("@projects/blue/key/", b"sealed")
    with pytest.raises(Conflict, match="the secret key"):
        await projects.delete("blue")
    await shop.store.secrets.delete("@projects/blue/key/")
    await shop.store.secrets.put("apps/gone/db/password/", b"sealed")
    await projects.delete("blue")
    assert await shop.store.secrets.list_names() == []
