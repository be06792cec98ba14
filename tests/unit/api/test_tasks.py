"""The routes for tasks and templates, on a real service whose queue is not dispatched."""

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import httpx
import pytest
from fastapi import FastAPI

from api.app import create_app
from api.context import ApiContext
from iarnet.data.resources.creation import build_resource, create_resource
from iarnet.models.task import TaskLogLine
from iarnet.scheduling.queue.task_lifecycle import decide_attempt, end_attempt, mark_running
from tests.support.task_service import add_task_service
from tests.unit.api.test_permissions import authenticate, without

pytestmark = pytest.mark.usefixtures("shop")

TASKS, TEMPLATE = "/api/v1/tasks", "/api/v1/task-templates/greet"
CONTAINER = {"image": "busybox:stable", "command": ["echo", "hello"]}
PROCESS = {"type": "process", "command": ["id"]}
GREET = {
    "spec": {"image": "busybox", "command": ["echo", "{{ greeting }}, {{who}}", "{{.Id}}"], "env": {"W": "{{who}}"}},
    "parameters": {"greeting": "Hello"},
}


@pytest.fixture
async def guest(api_context: ApiContext) -> AsyncIterator[httpx.AsyncClient]:
    """Return a client with every permission but `task.run_process`."""
    transport, headers = httpx.ASGITransport(create_app(api_context, authenticate)), without("task.run_process")
    async with httpx.AsyncClient(transport=transport, base_url="http://localhost", headers=headers) as client:
        yield client


async def submit(client: httpx.AsyncClient, **fields: Any) -> str:
    response = await client.post(TASKS, json={"tasks": [CONTAINER | fields]})
    return str(response.raise_for_status().json()["tasks"][0]["id"])


async def test_source_is_checked_like_that_of_an_application(
    client: httpx.AsyncClient, api_context: ApiContext
) -> None:
    commit = (await client.post("/api/v1/uploads", json={"texts": {"train.py": ""}})).json()["commit"]
    upload, git = {"url": "upload:exp", "ref": commit}, {"url": "https://example.com/a.git"}
    transport = httpx.ASGITransport(create_app(api_context, authenticate))
    for lacking, source, status in [
        ("code.write", upload, 403),
        ("node.read_files", {"url": "file:///srv/a.git"}, 403),
        ("task.run_process", upload | {"ref": "0" * 40}, 404),
        ("task.run_process", git | {"credential": "missing"}, 404),
        ("task.run_process", git | {"subdir": "../a"}, 400),
        ("task.run_process", {"url": "https://me:password@example.com/a.git"}, 400),
    ]:
        async with httpx.AsyncClient(
            transport=transport, base_url="http://localhost", headers=without(lacking)
        ) as user:
            task = await user.post(TASKS, json={"tasks": [{"source": source}]})
            claim = await user.post("/api/v1/claims", json={"spec": {"container": {"source": source}}})
        assert (task.status_code, claim.status_code) == (status, status), task.text
    assert (await client.put(TEMPLATE, json={"spec": {"source": upload}})).status_code == 400
    assert (await client.post(TASKS, json={"tasks": [CONTAINER | {"source": git}]})).status_code == 400
    (task,) = (await client.post(TASKS, json={"tasks": [{"source": upload}]})).json()["tasks"]
    assert (task["state"], task["build"]["commit"]) == ("blocked", commit)


async def test_only_a_privileged_principal_runs_a_process(
    client: httpx.AsyncClient, guest: httpx.AsyncClient
) -> None:
    (await client.put(TEMPLATE, json={"spec": PROCESS})).raise_for_status()
    rendered = (await guest.post(f"{TEMPLATE}/render", json={})).json()
    for method, path, body in (
        ("POST", TASKS, {"tasks": [CONTAINER, PROCESS]}),
        ("POST", TASKS, {"tasks": [rendered]}),
        ("POST", "/api/tasks", {"type": "process", "command": "id"}),
        ("PUT", f"{TEMPLATE}-2", {"spec": PROCESS}),
        ("PUT", TEMPLATE, {"spec": CONTAINER}),
        ("DELETE", TEMPLATE, None),
    ):
        response = await guest.request(method, path, json=body)
        assert (response.status_code, "task.run_process" in response.text) == (403, True), f"{method} {path}"
    assert (await client.get(TASKS)).json()["tasks"] == []
    assert (await client.get(TEMPLATE)).json()["spec"]["type"] == "process"
    assert await submit(guest)


async def test_a_volume_needs_the_permission_to_bind_and_must_be_of_the_same_project(
    client: httpx.AsyncClient, api_context: ApiContext
) -> None:
    spec = CONTAINER | {"volumes": [{"name": "corpus", "path": "/data"}]}
    requests = {TASKS: {"tasks": [spec]}, "/api/v1/claims": {"spec": {"container": spec}}}
    unknown = (await client.post(TASKS, json=requests[TASKS])).json()
    (await client.post("/api/v1/projects", json={"name": "lab"})).raise_for_status()
    catalog, now = api_context.resource_catalog, api_context.clock()
    await create_resource(
        api_context.store, build_resource(catalog, "corpus", "files", {}, project="lab", actor="admin", now=now)
    )
    transport, headers = httpx.ASGITransport(create_app(api_context, authenticate)), without("resource.bind")
    async with httpx.AsyncClient(transport=transport, base_url="http://localhost", headers=headers) as limited:
        for path, body in requests.items():
            foreign = await client.post(path, json=body)
            assert (foreign.status_code, foreign.json()["detail"]) == (404, unknown["detail"])
            denied = await limited.post(path, params={"project": "lab"}, json=body)
            assert (denied.status_code, "resource.bind" in denied.text) == (403, True)
            assert (await client.post(path, params={"project": "lab"}, json=body)).status_code == 202


async def test_only_the_files_of_a_named_volume_are_open_without_exec(api_context: ApiContext) -> None:
    catalog, now = api_context.resource_catalog, api_context.clock()
    for name, type in (("corpus", "files"), ("main", "postgres")):
        resource = build_resource(catalog, name, type, {}, project="default", actor="admin", now=now)
        await create_resource(api_context.store, resource)
    transport, headers = httpx.ASGITransport(create_app(api_context, authenticate)), without("app.exec")
    async with httpx.AsyncClient(transport=transport, base_url="http://localhost", headers=headers) as limited:
        named, other = [await limited.get(f"/api/v1/volumes/{name}/server/data/files") for name in ("corpus", "main")]
    # Neither has been deployed, so a request that is allowed finds no volume.
    assert (named.status_code, other.status_code, "app.exec" in other.text) == (404, 403, True)


async def test_template_substitutes_each_value_once_and_verbatim(client: httpx.AsyncClient) -> None:
    stored = (await client.put(TEMPLATE, json=GREET)).json()
    assert stored["parameters"] == {"greeting": "Hello", "who": None}
    assert (await client.get("/api/v1/task-templates")).json() == {"templates": [stored]}
    who = r"{{greeting}} \1 $(id); 'x'"
    spec = (await client.post(f"{TEMPLATE}/render", json={"parameters": {"who": who}})).json()
    assert (spec["command"], spec["env"]) == (["echo", f"Hello, {who}", "{{.Id}}"], {"W": who})
    assert (await client.post(TASKS, json={"tasks": [spec]})).status_code == 202
    assert [(await client.delete(TEMPLATE)).status_code for _ in range(2)] == [204, 404]


@pytest.mark.parametrize(
    ("parameters", "where"),
    [({}, "parameters.who"), ({"who": "", "whom": ""}, "parameters.whom"), ({"who": "x" * 65536}, "parameters")],
)
async def test_template_refuses_bad_values(client: httpx.AsyncClient, parameters: dict[str, str], where: str) -> None:
    await client.put(TEMPLATE, json=GREET)
    problem = (await client.post(f"{TEMPLATE}/render", json={"parameters": parameters})).json()
    assert (problem["code"], problem["where"]) == ("InvalidInput", where)


@pytest.mark.parametrize(
    ("body", "text"),
    [
        ({"spec": CONTAINER, "parameters": {"who": ""}}, "who is used in neither"),
        ({"spec": CONTAINER | {"depends_on": ["other"]}}, "depends_on does not apply"),
        ({"spec": {"image": "python:{{version}}"}}, "only in command and env"),
    ],
)
async def test_unusable_template_is_refused(client: httpx.AsyncClient, body: dict[str, Any], text: str) -> None:
    response = await client.put(TEMPLATE, json=body)
    assert (response.status_code, text in response.text) == (400, True), response.text


async def test_compat_routes_follow_a_task_to_its_end(client: httpx.AsyncClient, shop: ApiContext) -> None:
    body = {"name": "hi", "image": "busybox", "command": "echo", "args": ["a b"], "cpu": 0.5, "memory": 64}
    created = await client.post("/api/tasks", json=body)
    assert created.status_code == 201, created.text
    assert (body | {"status": "pending", "timeout": 300, "exit_code": None}).items() <= created.json().items()
    id, store, now = created.json()["id"], shop.store, shop.clock()
    spec = (await store.tasks.get(id)).spec
    assert (spec.command, spec.resources.cpu_millis, spec.resources.memory_bytes) == (("echo", "a b"), 500, 2**26)

    await store.tasks.assign(id, next(s for s in await store.providers.list_states() if s.info.id == "memory"), 1)
    await store.tasks.update(id, lambda task: mark_running(task, now))
    assert [(t["status"], t["provider"]) for t in (await client.get("/api/tasks")).json()] == [("running", "memory")]
    lines = [TaskLogLine(offset=2 * n, attempt=1, time=now, text=str(n)) for n in (1, 2, 3)]
    await store.task_logs.append(id, lines, 100)
    assert (await client.get(f"/api/tasks/{id}/logs?lines=2")).json() == {"id": id, "logs": ["2", "3"]}
    await store.tasks.update(id, lambda task: end_attempt(decide_attempt(task, "succeeded"), now))
    assert (await client.get(f"/api/tasks/{id}")).json()["status"] == "completed"


async def test_compat_routes_stop_and_delete_a_waiting_task(client: httpx.AsyncClient) -> None:
    stopped, deleted = await submit(client), await submit(client)
    assert (await client.post(f"/api/tasks/{stopped}/stop")).json()["status"] == "stopped"
    assert (await client.delete(f"{TASKS}/{deleted}")).status_code == 409
    assert (await client.delete(f"/api/tasks/{deleted}")).status_code == 204
    assert [task["id"] for task in (await client.get("/api/tasks")).json()] == [stopped]


@pytest.mark.parametrize(
    ("body", "code", "text"),
    [
        ({"command": "id"}, "InvalidInput", "needs an image"),
        ({"image": "busybox", "args": ["\0"]}, "InvalidInput", "command"),
        ({"image": "busybox", "memory": 2**20}, "InsufficientCapacity", "nearest fit"),
    ],
)
async def test_compat_route_refuses_bad_tasks(
    client: httpx.AsyncClient, body: dict[str, Any], code: str, text: str
) -> None:
    problem = (await client.post("/api/tasks", json=body)).json()
    assert (problem["code"], text in problem["detail"]) == (code, True), problem


async def test_secret_of_an_unfinished_task_or_a_template_is_in_use(client: httpx.AsyncClient) -> None:
    secret, uses = "/api/v1/secrets/key", {"secrets": {"KEY": "key"}}
    await client.put(secret, json={"value": "sesame"})
    id = await submit(client, **uses)
    await client.put(TEMPLATE, json={"spec": CONTAINER | uses})
    assert f"task {id} as KEY, template greet as KEY" in (await client.delete(secret)).json()["detail"]
    await client.post(f"{TASKS}/{id}/stop")
    await client.delete(TEMPLATE)
    assert (await client.delete(secret)).status_code == 204


async def test_metrics_count_tasks_by_state(client: httpx.AsyncClient) -> None:
    await submit(client, count=2)
    lines = (await client.get("/metrics")).text.splitlines()
    assert {'iarnet_tasks{state="queued"} 2.0', 'iarnet_tasks{state="failed"} 0.0'} <= set(lines)


async def test_timeout_and_cleanup_default_to_the_settings(
    api_context: ApiContext, client: httpx.AsyncClient, app: FastAPI, tmp_path: Path
) -> None:
    app.state.context = add_task_service(api_context, tmp_path, timeout="7m", cleanup=False)

    ids = await submit(client), await submit(client, timeout_s=5, cleanup=True)

    specs = [(await api_context.store.tasks.get(id)).spec for id in ids]
    assert [(spec.timeout_s, spec.cleanup) for spec in specs] == [(420, False), (5, True)]


async def test_documented_allocation_request_reaches_the_queue(
    api_context: ApiContext, client: httpx.AsyncClient
) -> None:
    needs = {"cpu_cores": 2, "memory_mb": 512, "gpu_required": True, "preferred_models": ["llama-3"]}
    request = {"required_resources": needs, "task_type": "inference", "priority": "high", "timeout_secs": 60}

    allocation = (await client.post("/api/v1/allocations", json=request)).raise_for_status().json()

    spec = (await api_context.store.tasks.get(allocation["allocation_id"])).spec
    assert (spec.resources.cpu_millis, spec.resources.memory_bytes, spec.resources.gpu_millis) == (2000, 2**29, 1000)
    assert (spec.placement.data, spec.priority > 0, allocation["task_type"]) == (("llama-3",), True, "inference")
    request["required_resources"] = needs | {"gpu_memory_mb": 2**20}
    assert (await client.post("/api/v1/allocations", json=request)).json()["code"] == "InsufficientCapacity"


async def test_allocation_accepts_the_documented_ids_and_priority(client: httpx.AsyncClient) -> None:
    request = {"request_id": "req-1", "requester_id": "agent-7", "priority": "High"}
    first = (await client.post("/api/v1/allocations", json=request)).raise_for_status().json()
    assert (first["request_id"], first["requester_id"], first["priority"]) == ("req-1", "agent-7", 100)
    assert first["created_by"] not in ("", "agent-7")
    assert (await client.post("/api/v1/allocations", json=request)).json()["allocation_id"] == first["allocation_id"]
    assert (await client.post("/api/v1/allocations", json=request | {"priority": "Low"})).status_code == 409


@pytest.mark.parametrize(("title", "name"), [("High Performance Pool", "high-performance-pool"), ("a--b", "a--b")])
async def test_pool_name_is_derived_from_a_title(client: httpx.AsyncClient, title: str, name: str) -> None:
    created = await client.post("/api/v1/pools", json={"name": title, "providers": ["memory"]})
    assert created.raise_for_status().json()["name"] == name
