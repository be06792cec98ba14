"""The routes for claims, on a real service whose queue is not dispatched."""

import socket
from datetime import timedelta
from typing import Any

import httpx
import pytest

from api.context import ApiContext
from iarnet.models.quota import Quota
from iarnet.scheduling.queue.task_lifecycle import mark_running
from iarnet.scheduling.queue.task_queue import order_queue
from tests.support.users import add_user, bearer

pytestmark = pytest.mark.usefixtures("shop")

CLAIMS, GPU_CLAIMS = "/api/v1/claims", "/api/gpu-claims"
CONTAINER = {"image": "busybox:stable", "command": ["sleep", "86400"]}


async def create(client: httpx.AsyncClient, key: str | None = None, **fields: Any) -> httpx.Response:
    headers = {"Idempotency-Key": key} if key else {}
    return await client.post(CLAIMS, json={"spec": {"container": CONTAINER} | fields}, headers=headers)


async def test_documented_route_shows_each_phase(client: httpx.AsyncClient, shop: ApiContext) -> None:
    created = (await client.post(GPU_CLAIMS, json={"image": "busybox", "gpuCount": 0})).raise_for_status().json()
    id, store = created["id"], shop.store

    async def read_status() -> tuple[str, ...]:
        status = (await client.get(f"{GPU_CLAIMS}/{id}")).json()["status"]
        return status["phase"], status["nodeName"], status["container_id"]

    assert await read_status() == ("Pending", "", "")
    provider = next(state for state in await store.providers.list_states() if state.info.id == "memory")
    await store.tasks.assign(id, provider, 0)
    assert await read_status() == ("Scheduled", provider.info.home, "")
    await store.tasks.update(id, lambda row: mark_running(row, shop.clock()).update_attempt(instance_id="c0ffee"))
    assert await read_status() == ("Running", provider.info.home, "c0ffee")
    assert [each["id"] for each in (await client.get(GPU_CLAIMS)).json()] == [id]
    assert (await client.post(f"{CLAIMS}/{id}/stop")).json()["status"]["phase"] == "Stopping"
    assert "still stopping" in (await client.post(f"{CLAIMS}/{id}/start")).json()["detail"]


async def test_claims_and_tasks_have_separate_routes(client: httpx.AsyncClient, shop: ApiContext) -> None:
    claim_id = (await create(client)).json()["id"]
    submitted = await client.post("/api/v1/tasks", json={"tasks": [CONTAINER]})
    task_id = submitted.json()["tasks"][0]["id"]
    assert [each["id"] for each in (await client.get("/api/v1/tasks")).json()["tasks"]] == [task_id]
    assert [each["id"] for each in (await client.get(CLAIMS)).json()["claims"]] == [claim_id]
    assert (await client.delete(f"{CLAIMS}/{task_id}")).status_code == 404
    assert (await shop.store.tasks.get(claim_id)).spec.timeout_s == 0


async def test_stopped_claim_is_kept_until_it_is_removed(client: httpx.AsyncClient, shop: ApiContext) -> None:
    id = (await create(client)).json()["id"]
    assert (await client.post(f"{CLAIMS}/{id}/stop")).json()["status"]["phase"] == "Stopped"
    assert await shop.store.tasks.delete_finished(shop.clock() + timedelta(days=1000)) == []
    listings = [(await client.get(CLAIMS, params={"finished": value})).json()["claims"] for value in (False, True)]
    assert [len(each) for each in listings] == [0, 1]
    assert [(await client.delete(f"{GPU_CLAIMS}/{id}")).status_code for _ in range(2)] == [204, 404]


async def test_started_claim_waits_behind_younger_ones(client: httpx.AsyncClient, shop: ApiContext) -> None:
    older, younger = [(await create(client)).json()["id"] for _ in range(2)]
    await client.post(f"{CLAIMS}/{older}/stop")
    await shop.store.tasks.clear_notices({row.id: count for row, count in await shop.store.tasks.list_notices(9)})
    started = [(await client.post(f"{CLAIMS}/{older}/start")).json()["status"]["phase"] for _ in range(2)]
    assert started == ["Pending", "Pending"]
    assert [row.id for row, _ in await shop.store.tasks.list_notices(9)] == [older], "a workflow is started"
    assert [row.id for row in order_queue(await shop.store.tasks.list_tasks(["queued"]))] == [younger, older]


async def test_only_its_creator_enters_a_claim_without_app_exec(client: httpx.AsyncClient, shop: ApiContext) -> None:
    ada, bob = [bearer(await add_user(shop, name, "deployer")) for name in ("ada", "bob")]
    eve = bearer(await add_user(shop, "eve", "deployer", permissions=["app.exec"]))
    id = (await client.post(CLAIMS, json={"spec": {"container": CONTAINER}}, headers=ada)).json()["id"]
    path, body = f"/api/v1/tasks/{id}/exec", {"command": ["id"]}
    codes = [(await client.post(path, json=body, headers=each)).json()["code"] for each in (ada, bob, eve)]
    assert codes == ["Conflict", "Forbidden", "Conflict"], "those who are admitted find that it is not running"


@pytest.mark.parametrize("route", [CLAIMS, GPU_CLAIMS, "/api/v1/tasks", "/api/tasks"])
async def test_only_those_who_may_read_a_home_delete_it(
    client: httpx.AsyncClient, shop: ApiContext, route: str
) -> None:
    ada, bob = [bearer(await add_user(shop, name, "deployer")) for name in ("ada", "bob")]
    eve = bearer(await add_user(shop, "eve", "deployer", permissions=["app.exec"]))
    for permitted in (ada, eve):
        id = (await client.post(CLAIMS, json={"spec": {"container": CONTAINER}}, headers=ada)).json()["id"]
        assert (await client.delete(f"{route}/{id}", headers=bob)).status_code == 403
        assert (await client.get(f"{CLAIMS}/{id}")).json()["status"]["phase"] == "Pending"
        await client.post(f"{CLAIMS}/{id}/stop")
        assert (await client.delete(f"{route}/{id}", headers=permitted)).status_code == 204


async def test_start_changes_the_disk_limit_within_the_quota(client: httpx.AsyncClient, shop: ApiContext) -> None:
    state = next(each for each in await shop.store.providers.list_states() if each.info.id == "memory")
    capabilities = state.info.capabilities.model_copy(update={"disk_limit": "measured"})
    info = state.info.model_copy(update={"capabilities": capabilities})
    await shop.store.providers.save_state(state.model_copy(update={"info": info}))
    id = (await create(client, container=CONTAINER | {"resources": {"storage_bytes": 1000}})).json()["id"]
    await shop.store.quotas.save("default", Quota(storage_bytes=3000))

    async def start(storage_bytes: int) -> Any:
        return (await client.post(f"{CLAIMS}/{id}/start", json={"storage_bytes": storage_bytes})).json()

    assert "only while it is stopped" in (await start(2000))["detail"]
    waiting = await client.post(f"/api/v1/tasks/{id}/exec", json={"command": ["id"]})
    assert ("claims show" in waiting.text, "claims start" in waiting.text) == (True, False)
    await client.post(f"{CLAIMS}/{id}/stop")
    assert [(await start(size))["code"] for size in (4000, 0)] == ["QuotaExceeded"] * 2
    assert (await shop.store.tasks.get(id)).spec.resources.storage_bytes == 1000
    assert (await start(2000))["spec"]["container"]["resources"]["storage_bytes"] == 2000


async def test_idempotency_key_covers_the_options(client: httpx.AsyncClient) -> None:
    first, again, changed = [await create(client, "key", ttl_s=ttl_s) for ttl_s in (60, 60, 90)]
    assert (again.json(), changed.json()["code"]) == (first.json(), "IdempotencyKeyReused")


@pytest.mark.parametrize(
    ("fields", "code", "text"),
    [
        ({"container": CONTAINER | {"resources": {"gpu_millis": 99_000}}}, "InsufficientCapacity", "The claim can"),
        ({"container": CONTAINER | {"placement": {"pool": "absent"}}}, "NotFound", "absent"),
        ({"container": CONTAINER | {"placement": {"policy": "best"}}}, "InvalidInput", "policy"),
        ({"container": CONTAINER | {"retries": 1}}, "InvalidInput", "retries does not apply"),
        ({"container": {"type": "process", "command": ["id"]}}, "InvalidInput", "type does not apply"),
        ({"ports": [{"port": 22, "host_port": 22}]}, "InvalidInput", "1024"),
        ({"ports": [{"port": 22}]}, "InsufficientCapacity", "cannot forward"),
    ],
)
async def test_bad_claim_is_refused(client: httpx.AsyncClient, fields: dict[str, Any], code: str, text: str) -> None:
    response = await create(client, **fields)
    assert (response.json()["code"], text in response.text) == (code, True), response.text
    assert (await client.get(CLAIMS)).json()["claims"] == []


async def test_host_port_that_is_in_use_is_refused(client: httpx.AsyncClient) -> None:
    with socket.create_server(("127.0.0.1", 0)) as other:
        response = await create(client, ports=[{"port": 22, "host_port": other.getsockname()[1]}])
    assert response.json()["code"] == "PortTaken"
