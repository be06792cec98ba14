"""The API over HTTP with a real store and Temporal.

The workflows are stubs with the real type names; the tests cover how they are started, followed and ended.
"""

import asyncio
import json
import sys
from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import httpx
import pytest
import uvicorn
from temporalio import activity, workflow
from temporalio.client import Client
from temporalio.common import SearchAttributeKey
from temporalio.contrib.pydantic import pydantic_data_converter
from temporalio.exceptions import ApplicationError
from temporalio.service import RPCError, RPCStatusCode
from temporalio.testing import WorkflowEnvironment
from temporalio.worker import UnsandboxedWorkflowRunner, Worker

from api.app import create_app
from api.context import ApiContext
from iarnet.errors import InstanceExited, NotFound, NothingToRun
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppEvent, Revision
from iarnet.models.component import Component
from iarnet.models.deployment import ComponentProgress, Deployment, DeploymentProgress
from iarnet.models.edge import Edge
from iarnet.models.instance import InstanceSpec
from iarnet.models.plan import Plan
from iarnet.models.provider import ProviderHealth, ProviderRegistration
from iarnet.models.source import GitSource, SourceSnapshot
from iarnet.models.workflow_io import (
    AnalyzeRequest,
    AnalyzeResult,
    ChangeRequest,
    ChangeResult,
    ImportAppResult,
    ImportRequest,
    ReplayReport,
)
from iarnet.providers.base import Provider
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.store.base import Store
from tests.contract.store import builders
from tests.support.providers.registries import OfflineRegistryClient
from tests.support.stores import create_audit_log, new_store
from tests.unit.api.conftest import inspect_memory_provider, skip_refresh

TOKEN = "correct-horse"
URL = "https://example.com/shop.git"
COMMIT, TREE = "c" * 40, "d" * 40
QUEUE = "iarnet"
V1 = "/api/v1"
KEYWORDS = tuple(SearchAttributeKey.for_keyword(f"Iarnet{name}") for name in ("App", "Cause", "Node"))
WEB = Component(name="web", kind="web", language="go", image="nginx:stable")
DB = Component(name="db", kind="database", image="postgres:16")
EDGES = (Edge.model_validate({"from": "web", "to": "db", "type": "tcp"}),)


@dataclass
class StubActivities:
    """Activities that record the stub workflows' results."""

    store: Store

    @activity.defn
    async def import_source(self, request: ImportRequest) -> ImportAppResult:
        git = request.git or (await self.store.apps.get(request.app)).git
        await self.store.apps.set_git(request.app, git)
        source = SourceSnapshot(app=request.app, git=git, commit=COMMIT, tree=TREE, fetched_at=datetime.now(UTC))
        await self.store.revisions.save_source(source)
        return ImportAppResult(app=request.app, commit=COMMIT, tree=TREE, changed=True)

    @activity.defn
    async def analyze_source(self, request: AnalyzeRequest) -> AnalyzeResult:
        await self.store.revisions.save_analysis(request.app, Analysis(tree=TREE, components=(WEB, DB), edges=EDGES))
        return AnalyzeResult(app=request.app, tree=TREE, components=("web", "db"), edges=1, cached=False)

    @activity.defn
    async def begin(self, begin: BeginChangeInput) -> Deployment:
        return await self.store.deployments.begin(begin)

    @activity.defn
    async def finish(self, progress: DeploymentProgress) -> None:
        await self.store.deployments.finish(progress.deployment_id, progress.status, progress, progress.failure)


ACTIVITY_OPTIONS: Any = {"start_to_close_timeout": timedelta(seconds=10)}


@workflow.defn(name="ImportApp")
class ImportApp:
    @workflow.run
    async def run(self, request: ImportRequest) -> ImportAppResult:
        return await workflow.execute_activity_method(StubActivities.import_source, request, **ACTIVITY_OPTIONS)


@workflow.defn(name="AnalyzeApp")
class AnalyzeApp:
    @workflow.run
    async def run(self, request: AnalyzeRequest) -> AnalyzeResult:
        return await workflow.execute_activity_method(StubActivities.analyze_source, request, **ACTIVITY_OPTIONS)


@workflow.defn(name="PlanChange")
class PlanChange:
    @workflow.run
    async def run(self, request: ChangeRequest) -> Plan:
        if request.app == "empty":
            error = NothingToRun("no component was found", where="/", hint="add a Dockerfile")
            raise ApplicationError(error.message, error.details(), type=error.code, non_retryable=True)
        return Plan(app=request.app, revision=1, cause=request.cause, notes=request.components)


class Change:
    """Wait for the `go` signal, then fail if `web.env.BREAK` is set or return the request in the result."""

    def __init__(self) -> None:
        self._progress = DeploymentProgress(app="shop", step="waiting")
        self._released = False

    async def change(self, request: ChangeRequest) -> ChangeResult:
        info = workflow.info()
        begin = BeginChangeInput(
            app=request.app, cause=request.cause, workflow_id=info.workflow_id, run_id=info.run_id
        )
        deployment = await workflow.execute_activity_method(StubActivities.begin, begin, **ACTIVITY_OPTIONS)
        self._progress = DeploymentProgress(app=request.app, deployment_id=deployment.id, step="waiting")
        await workflow.wait_condition(lambda: self._released)
        if "web.env.BREAK" in request.settings:
            error = InstanceExited("web ended with code 3", component="web", hint="look at it", log=("boom",))
            raise ApplicationError(error.message, error.details(), type=error.code, non_retryable=True)
        await workflow.execute_activity_method(
            StubActivities.finish, self._progress.model_copy(update={"status": "succeeded"}), **ACTIVITY_OPTIONS
        )
        expected = (request.model_dump_json(exclude_defaults=True),)
        return ChangeResult(
            app=request.app, deployment_id=deployment.id, revision=1, status="succeeded", notes=expected
        )

    @workflow.signal
    def go(self) -> None:
        self._released = True

    @workflow.signal
    def phase(self, name: str) -> None:
        received = ComponentProgress.model_validate({"component": "web", "phase": name})
        self._progress = self._progress.model_copy(update={"components": (received,)})

    @workflow.query
    def progress(self) -> DeploymentProgress:
        return self._progress


@workflow.defn(name="DeployApp")
class DeployApp(Change):
    @workflow.run
    async def run(self, request: ChangeRequest) -> ChangeResult:
        return await self.change(request)


@workflow.defn(name="StopApp")
class StopApp(Change):
    @workflow.run
    async def run(self, request: ChangeRequest) -> ChangeResult:
        return await self.change(request)


@workflow.defn(name="DeleteApp")
class DeleteApp(Change):
    @workflow.run
    async def run(self, request: ChangeRequest) -> ChangeResult:
        return await self.change(request)


class SingleProviderRegistry:
    def __init__(self, memory: MemoryProvider) -> None:
        self.memory = memory

    def get(self, provider_id: str) -> Provider:
        return self.memory

    def all(self) -> list[Provider]:
        return [self.memory]


@dataclass
class ServedApi:
    """A served API and its backing services."""

    http: httpx.AsyncClient
    store: Store
    temporal: Client
    memory: MemoryProvider
    secrets: EncryptedSecretStore

    async def post(self, path: str, body: object = None, *, status: int = 202) -> dict[str, Any]:
        response = await self.http.post(path, json={} if body is None else body)
        assert response.status_code == status, response.text
        found: dict[str, Any] = response.json()
        return found

    async def get(self, path: str, *, status: int = 200) -> dict[str, Any]:
        response = await self.http.get(path)
        assert response.status_code == status, response.text
        found: dict[str, Any] = response.json()
        return found

    async def go(self, run: dict[str, Any]) -> None:
        await self.temporal.get_workflow_handle(run["workflow_id"], run_id=run["run_id"]).signal("go")

    async def finish_and_get_request(self, run: dict[str, Any]) -> dict[str, Any]:
        """Let the change finish and return its request."""
        await self.go(run)
        result = await self.temporal.get_workflow_handle(run["workflow_id"], run_id=run["run_id"]).result()
        found: dict[str, Any] = json.loads(result["notes"][0])
        return found

    async def messages(self, path: str) -> AsyncIterator[tuple[str, Any]]:
        async with self.http.stream("GET", path) as response:
            assert response.status_code == 200
            assert response.headers["content-type"].startswith("text/event-stream")
            name = ""
            async for line in response.aiter_lines():
                key, _, value = line.partition(": ")
                if key == "event":
                    name = value
                elif key == "data":
                    yield name, json.loads(value)

    async def end(self, run: dict[str, Any]) -> dict[str, Any]:
        last = [received async for received in self.messages(run["follow"] + "/events")][-1]
        assert last[0] == "done"
        found: dict[str, Any] = last[1]
        return found


@pytest.fixture(scope="module")
async def temporal() -> AsyncIterator[Client]:
    binary = Path(sys.executable).parent / "temporal"
    async with await WorkflowEnvironment.start_local(
        dev_server_existing_path=str(binary), data_converter=pydantic_data_converter, search_attributes=KEYWORDS
    ) as environment:
        yield environment.client


@pytest.fixture
async def node(temporal: Client, tmp_path: Path) -> AsyncIterator[ServedApi]:
    store = await new_store(tmp_path / "store.db", lambda: datetime.now(UTC))
    facts, memory, secrets = (
        StubActivities(store),
        MemoryProvider(),
        EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32),
    )
    worker = Worker(
        temporal,
        task_queue=QUEUE,
        workflows=[ImportApp, AnalyzeApp, PlanChange, DeployApp, StopApp, DeleteApp],
        activities=[facts.import_source, facts.analyze_source, facts.begin, facts.finish],
        workflow_runner=UnsandboxedWorkflowRunner(),
    )
    server = uvicorn.Server(
        uvicorn.Config(
            create_app(api_context(store, temporal, memory, secrets)),
            port=0,
            access_log=False,
            lifespan="off",
        )
    )
    async with worker:
        serving = asyncio.create_task(server.serve())
        address = await wait_until_listening(server, serving)
        async with httpx.AsyncClient(
            base_url=address, headers={"Authorization": f"Bearer {TOKEN}"}, timeout=30
        ) as client:
            yield ServedApi(client, store, temporal, memory, secrets)
        await terminate_workflows(temporal)
        server.should_exit = True
        await serving
    await store.aclose()


def api_context(store: Store, temporal: Client, memory: MemoryProvider, secrets: EncryptedSecretStore) -> ApiContext:
    async def add_provider(registration: ProviderRegistration) -> ProviderHealth:
        await store.providers.register(registration)
        return ProviderHealth(reachable=True)

    async def replay(workflow_id: str, run_id: str | None) -> ReplayReport:
        raise NotFound("no such run")

    async def analyze(git: GitSource, variables: Mapping[str, str]) -> Analysis:
        raise NotFound("no such repository")

    return ApiContext(
        store=store,
        audit=create_audit_log(store),
        temporal=temporal,
        providers=SingleProviderRegistry(memory),
        secrets=secrets,
        registries=OfflineRegistryClient(secrets),
        token=TOKEN,
        node="here",
        owner="here-1",
        namespace="default",
        clock=lambda: datetime.now(UTC),
        add_provider=add_provider,
        inspect_provider=inspect_memory_provider,
        refresh_provider=skip_refresh,
        remove_provider=store.providers.unregister,
        replay=replay,
        analyze=analyze,
    )


async def wait_until_listening(server: uvicorn.Server, serving: asyncio.Task[None]) -> str:
    async with asyncio.timeout(10):
        while not server.started:
            assert not serving.done()
            await asyncio.sleep(0.01)
    return f"http://127.0.0.1:{server.servers[0].sockets[0].getsockname()[1]}"


async def terminate_workflows(temporal: Client) -> None:
    """Terminate all running workflows, because the next test uses another store."""
    async for run in temporal.list_workflows("ExecutionStatus = 'Running'"):
        try:
            await temporal.get_workflow_handle(run.id, run_id=run.run_id).terminate()
        except RPCError as error:
            # The listing is eventually consistent: the run has already ended.
            if error.status != RPCStatusCode.NOT_FOUND:
                raise


@pytest.fixture
async def shop(node: ServedApi) -> ServedApi:
    """Store an app that was deployed once."""
    await node.store.apps.create("shop", GitSource(url=URL))
    expected = ChangeRequest(app="shop", revision=1)
    deployment = await node.store.deployments.begin(
        BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="old", request=expected)
    )
    for number in (1, 2):
        await node.store.revisions.save(
            Revision(
                app="shop",
                number=number,
                commit=COMMIT,
                tree=TREE,
                components=(WEB, DB),
                edges=EDGES,
                created_at=datetime.now(UTC),
            )
        )
    progress = DeploymentProgress(app="shop", deployment_id=deployment.id, revision=1, status="succeeded")
    await node.store.deployments.finish(deployment.id, "succeeded", progress, None)
    await node.store.apps.set_running("shop", 2, COMMIT, deployment.epoch)
    return node


async def test_healthy_node_reports_ok(node: ServedApi) -> None:
    assert await node.get("/api/health") == {
        "status": "ok",
        "checks": {"store": "ok", "temporal": "ok"},
        "failing_controllers": [],
        "processes": None,
    }


async def test_create_stores_and_imports_app(node: ServedApi) -> None:
    run = await node.post(f"{V1}/apps", {"url": URL, "ref": "feature/x"})
    assert (run["app"], run["workflow_id"]) == ("shop", "import.shop.feature-x")
    assert run["follow"] == f"{V1}/runs/{run['workflow_id']}/{run['run_id']}"
    assert run["url"].endswith(f"/ui/temporal?workflow_id=import.shop.feature-x&run_id={run['run_id']}")
    ended = await node.end(run)
    assert ended["result"]["commit"] == COMMIT
    assert ended["progress"]["status"] == "succeeded"
    assert (await node.get(f"{V1}/apps/shop"))["git"]["ref"] == "feature/x"


async def test_create_is_idempotent(node: ServedApi) -> None:
    first = await node.post(f"{V1}/apps", {"url": URL})
    second = await node.post(f"{V1}/apps", {"url": URL})
    assert first["workflow_id"] == second["workflow_id"] == "import.shop.default"
    problem = await node.post(f"{V1}/apps", {"url": "https://example.com/team/shop.git"}, status=409)
    assert problem["code"] == "AlreadyExists"


async def test_run_has_search_attributes_and_summary(shop: ServedApi) -> None:
    run = await shop.post(f"{V1}/apps/shop/deploy")
    description = await shop.temporal.get_workflow_handle(run["workflow_id"], run_id=run["run_id"]).describe()
    assert [description.typed_search_attributes.get(key) for key in KEYWORDS] == ["shop", "deploy", "here"]
    assert await description.static_summary() == "deploy shop"


async def test_second_change_is_rejected_with_link_to_first(shop: ServedApi) -> None:
    run = await shop.post(f"{V1}/apps/shop/deploy")
    for verb in ("deploy", "stop", "retry", "start"):
        problem = await shop.post(f"{V1}/apps/shop/{verb}", status=409)
        assert problem["code"] == "ChangeInProgress"
        assert problem["where"] == f"change.shop/{run['run_id']}"
        assert "iarnet deployments cancel shop" in problem["hint"]
        assert "`iarnet status shop`" in problem["hint"]
    deleted = await shop.http.delete(f"{V1}/apps/shop")
    assert (deleted.status_code, deleted.json()["code"]) == (409, "ChangeInProgress")
    await shop.go(run)
    assert (await shop.end(run))["progress"]["status"] == "succeeded"


async def test_waits_for_closing_run_of_finished_deployment(shop: ServedApi) -> None:
    run = await shop.post(f"{V1}/apps/shop/deploy")
    received = (data["deployment_id"] async for _, data in shop.messages(f"{run['follow']}/events"))
    deployment = await anext(id async for id in received if id)
    await shop.store.deployments.finish(
        deployment, "succeeded", DeploymentProgress(app="shop", status="succeeded"), None
    )
    following = asyncio.create_task(shop.post(f"{V1}/apps/shop/stop"))
    await asyncio.wait([following], timeout=0.2)
    assert not following.done()
    await shop.go(run)
    after = await following
    assert after["run_id"] != run["run_id"]
    await shop.go(after)
    assert (await shop.end(after))["progress"]["status"] == "succeeded"


async def test_only_one_concurrent_change_starts(shop: ServedApi) -> None:
    responses = await asyncio.gather(*(shop.http.post(f"{V1}/apps/shop/deploy", json={}) for _ in range(8)))
    assert sorted(response.status_code for response in responses) == [202] + [409] * 7


async def test_follow_streams_progress_and_result(shop: ServedApi) -> None:
    run = await shop.post(f"{V1}/apps/shop/deploy")
    handle = shop.temporal.get_workflow_handle(run["workflow_id"], run_id=run["run_id"])
    phases = []
    async for name, data in shop.messages(run["follow"] + "/events"):
        if name == "done":
            break
        phase = data["components"][0]["phase"] if data["components"] else ""
        phases.append(phase)
        following = {"": "starting", "starting": "healthy"}.get(phase)
        if data["step"] == "waiting" and data["deployment_id"]:
            await (handle.signal("phase", following) if following else handle.signal("go"))
    assert [p for p in phases if p] == ["starting", "healthy"]
    assert data["progress"]["status"] == "succeeded"
    assert data["result"]["deployment_id"] == "shop.2"
    assert await shop.get(run["follow"]) == data["progress"]


async def test_run_continues_after_client_disconnects(shop: ServedApi) -> None:
    run = await shop.post(f"{V1}/apps/shop/deploy")
    async for name, _ in shop.messages(run["follow"] + "/events"):
        assert name == "progress"
        break
    await shop.go(run)
    assert (await shop.end(run))["progress"]["status"] == "succeeded"


async def test_failure_reports_component_and_log_tail(shop: ServedApi) -> None:
    run = await shop.post(f"{V1}/apps/shop/retry", {"settings": {"web.env.BREAK": "1"}})
    await shop.go(run)
    done = await shop.end(run)
    failure = done["progress"]["failure"]
    assert done["progress"]["status"] == "failed"
    assert (failure["code"], failure["component"], failure["log"]) == ("InstanceExited", "web", ["boom"])
    assert (await shop.get(run["follow"]))["failure"] == failure


async def test_cancelling_ends_the_change(shop: ServedApi) -> None:
    run = await shop.post(f"{V1}/apps/shop/deploy")
    cancelled = await shop.post(f"{V1}/apps/shop/cancel")
    assert cancelled["run_id"] == run["run_id"]
    done = await shop.end(run)
    assert (done["progress"]["status"], done["progress"]["failure"]["code"]) == ("cancelled", "Cancelled")
    assert (await shop.post(f"{V1}/apps/shop/cancel", status=409))["code"] == "Conflict"


@pytest.mark.parametrize(
    ("verb", "body", "kind", "expected"),
    [
        (
            "deploy",
            {"components": ["web"], "settings": {"web.env.A": "1"}},
            "DeployApp",
            {"components": ["web"], "settings": {"web.env.A": "1"}},
        ),
        (
            "deploy",
            {"fetch": False, "on_failure": "hold"},
            "DeployApp",
            {"fetch": False, "commit": COMMIT, "on_failure": "hold"},
        ),
        ("stop", {}, "StopApp", {"cause": "stop", "fetch": False}),
        ("start", {}, "DeployApp", {"cause": "start", "fetch": False, "revision": 2}),
        # The shop's last request specified revision 1.
        ("retry", {}, "DeployApp", {"cause": "retry", "revision": 1}),
        (
            "retry",
            {"secrets": {"web.env.KEY": "shop/key"}},
            "DeployApp",
            {"cause": "retry", "fetch": False, "secrets": {"web.env.KEY": "shop/key"}, "revision": 1},
        ),
        ("rollback", {}, "DeployApp", {"cause": "rollback", "fetch": False, "revision": 1}),
        ("rollback", {"revision": 2}, "DeployApp", {"cause": "rollback", "fetch": False, "revision": 2}),
        (
            "scale",
            {"replicas": {"web": 3, "db": 0}},
            "DeployApp",
            {
                "cause": "scale",
                "fetch": False,
                "revision": 2,
                "settings": {"web.replicas": "3", "db.replicas": "0"},
            },
        ),
    ],
)
async def test_each_route_requests_its_change(
    shop: ServedApi, verb: str, body: dict[str, Any], kind: str, expected: dict[str, Any]
) -> None:
    await shop.secrets.put("shop/key", "value")
    run = await shop.post(f"{V1}/apps/shop/{verb}", body)
    assert run["workflow_id"] == "change.shop"
    description = await shop.temporal.get_workflow_handle(run["workflow_id"], run_id=run["run_id"]).describe()
    assert description.workflow_type == kind
    assert await shop.finish_and_get_request(run) == {"app": "shop"} | expected


@pytest.mark.parametrize(("query", "expected"), [("", {}), ("?keep_data=false", {"keep_data": False})])
async def test_delete_keeps_data_by_default(shop: ServedApi, query: str, expected: dict[str, Any]) -> None:
    response = await shop.http.delete(f"{V1}/apps/shop{query}")
    assert response.status_code == 202
    assert (
        await shop.finish_and_get_request(response.json())
        == {"app": "shop", "cause": "delete", "fetch": False} | expected
    )


async def test_plan_returns_result_or_error(shop: ServedApi) -> None:
    plan = await shop.post(f"{V1}/apps/shop/plan", {"components": ["web"]}, status=200)
    assert (plan["revision"], plan["notes"]) == (1, ["web"])
    await shop.store.apps.create("empty", GitSource(url=URL))
    problem = await shop.post(f"{V1}/apps/empty/plan", status=422)
    assert (problem["code"], problem["where"], problem["hint"]) == ("NothingToRun", "/", "add a Dockerfile")


async def test_restart_requests_a_change_of_the_running_revision(shop: ServedApi) -> None:
    problem = await shop.post(f"{V1}/apps/shop/restart", status=409)
    assert problem["code"] == "Conflict"
    problem = await shop.post(f"{V1}/apps/shop/restart", {"component": "web"}, status=409)
    assert problem["detail"] == "Component shop/web is not running."
    await shop.store.instances.record_intent(builders.spec(), "memory")
    await shop.store.instances.record(await shop.memory.deploy(builders.spec()))
    run = await shop.post(f"{V1}/apps/shop/restart", {"component": "web"})
    selection = {"revision": 2, "components": ["web"], "restart": ["web"]}
    assert await shop.finish_and_get_request(run) == {"app": "shop", "cause": "restart", "fetch": False} | selection


async def test_compat_api_deploys_repository(node: ServedApi) -> None:
    created = await node.post("/application/apps", {"name": "My Web App", "git_url": URL, "branch": "main"})
    assert (created["id"], created["name"], created["status"]) == ("my-web-app", "My Web App", "idle")
    app = "/application/apps/my-web-app"
    analysis = await node.post(f"{app}/analyze", status=200)
    assert [(c["id"], c["type"], c["language"]) for c in analysis["components"]] == [
        ("web", "web", "go"),
        ("db", "database", None),
    ]
    assert analysis["dag"] == {"edges": [{"from": "web", "to": "db", "type": "tcp"}]}
    run = await node.post(f"{app}/deploy-components", {"components": ["web", "db"]})
    assert run["workflow_id"] == "change.my-web-app"
    assert (await node.finish_and_get_request(run))["components"] == ["web", "db"]


async def test_compat_deployment_of_unknown_component_is_rejected(shop: ServedApi) -> None:
    path, before = "/application/apps/shop/deploy-components", await shop.store.deployments.list("shop")
    error = await shop.post(path, {"components": ["web", "wbe"]}, status=404)
    assert (error["code"], error["where"], error["hint"]) == ("NotFound", "wbe", "Available components: web, db.")
    assert await shop.store.deployments.list("shop") == before


async def test_compat_deployment_finds_component_of_newer_commit(shop: ServedApi) -> None:
    git = (await shop.store.apps.get("shop")).git
    older = SourceSnapshot(app="shop", git=git, commit="a" * 40, tree="b" * 40, fetched_at=datetime.now(UTC))
    await shop.store.revisions.save_source(older)
    await shop.store.revisions.save_analysis("shop", Analysis(tree=older.tree, components=(WEB,)))
    run = await shop.post("/application/apps/shop/deploy-components", {"components": ["db"]})
    assert (await shop.finish_and_get_request(run))["components"] == ["db"]


async def test_import_of_other_ref_updates_app(shop: ServedApi) -> None:
    run = await shop.post(f"{V1}/apps/shop/import", {"ref": "v2"})
    assert run["workflow_id"] == "import.shop.v2"
    assert (await shop.end(run))["result"]["commit"] == COMMIT
    run = await shop.post(f"{V1}/apps/shop/analyze")
    assert run["workflow_id"] == f"analyze.shop.{COMMIT[:12]}"
    assert (await shop.end(run))["result"]["components"] == ["web", "db"]
    assert (await shop.store.apps.get("shop")).git.ref == "v2"


@pytest.mark.parametrize("path", ["change.shop/none", "change.absent/x", "shop/x", "evil.shop/x", "change./x"])
async def test_unknown_run_is_not_found(shop: ServedApi, path: str) -> None:
    assert (await shop.get(f"{V1}/runs/{path}", status=404))["code"] == "NotFound"
    assert (await shop.get(f"{V1}/runs/{path}/events", status=404))["code"] == "NotFound"


async def test_expired_run_is_read_from_store(shop: ServedApi) -> None:
    found = await shop.get(f"{V1}/runs/change.shop/old")
    assert (found["status"], found["deployment_id"], found["revision"]) == ("succeeded", "shop.1", 1)


async def test_follows_and_resumes_events(shop: ServedApi) -> None:
    async def happen(message: str) -> None:
        event = AppEvent(time=datetime.now(UTC), app="shop", kind="test", message=message)
        await shop.store.events.add(event)

    await happen("first")
    received = []
    async for name, data in shop.messages(f"{V1}/apps/shop/events?follow=true"):
        received.append((name, data["message"]))
        if len(received) == 2:
            break
        await happen("second")
    assert received == [("event", "first"), ("event", "second")]
    last = (await shop.get(f"{V1}/apps/shop/events"))["events"][0]["id"]
    shop.http.headers["Last-Event-ID"] = str(last)
    async for _, data in shop.messages(f"{V1}/apps/shop/events?follow=true"):
        assert data["message"] == "second"
        break


async def test_log_lines_are_followed_through_restarts_and_deployments_until_the_app_stops(shop: ServedApi) -> None:
    name, next_name = "iarnet-shop-web-r2-0", "iarnet-shop-web-r3-0"
    epoch = (await shop.store.apps.get("shop")).epoch
    spec = InstanceSpec(
        name=name,
        app="shop",
        component="web",
        kind="web",
        owner="here",
        revision=2,
        replica=0,
        epoch=epoch,
        image="nginx:stable",
    )

    async def deploy(spec: InstanceSpec) -> None:
        await shop.store.instances.record_intent(spec, "memory")
        await shop.store.instances.record(await shop.memory.deploy(spec))

    await deploy(spec)
    shop.memory.write_log(name, "one")
    received = []
    async for kind, line in shop.messages(f"{V1}/apps/shop/logs?follow=true&component=web"):
        received.append((kind, line["component"], line["text"]))
        if len(received) == 1:
            shop.memory.write_log(name, "two")
        elif len(received) == 2:
            await shop.memory.restart(name)
            shop.memory.write_log(name, "three")
        elif len(received) == 3:
            await deploy(spec.model_copy(update={"name": next_name, "revision": 3}))
            shop.memory.write_log(next_name, "four")
        else:
            for each in (name, next_name):
                shop.memory.remove_externally(each)
            await shop.store.apps.set_status("shop", "stopped")
    assert received == [("line", "web", text) for text in ("one", "two", "three", "four")]


async def test_provider_credentials_are_stored_as_secrets(node: ServedApi) -> None:
    body = {"id": "far", "name": "Far", "type": "docker", "url": "tcp://far:2376"}
    response = await node.http.post(f"{V1}/providers", json=body)
    assert (response.status_code, response.json()["health"]["reachable"]) == (201, True)
    assert (await node.get(f"{V1}/providers"))["registrations"][0]["id"] == "far"
    assert (await node.http.delete(f"{V1}/providers/far")).status_code == 204
    compat_body = {
        "name": "K8s",
        "type": "k8s",
        "host": "k8s",
        "port": 6443,
        "config": {"kubeconfig": "sealed-thing"},
    }
    await node.post("/resource/providers", compat_body, status=503)
    listed = await node.http.get(f"{V1}/providers")
    assert "sealed-thing" not in listed.text
    assert listed.json()["registrations"][0]["secrets"] == {"kubeconfig": "credentials/provider-k8s/kubeconfig"}
