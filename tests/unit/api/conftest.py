"""Fixtures for the full API on a real store, with an unreachable Temporal address."""

from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import UTC, datetime
from functools import cache
from pathlib import Path

import httpx
import pytest
from fastapi import FastAPI
from temporalio.client import Client

from api.app import build_openapi, create_app
from api.context import ApiContext
from iarnet.config.network import NetworkSettings
from iarnet.config.settings import Settings
from iarnet.errors import InvalidInput, NotFound
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.analysis import Analysis, AnalysisWarning
from iarnet.models.app import AppEvent, Revision
from iarnet.models.component import Component, Port
from iarnet.models.deployment import ComponentProgress, DeploymentProgress
from iarnet.models.edge import Edge
from iarnet.models.instance import InstanceSpec, PortBinding
from iarnet.models.placement import Placement, ProviderAssignment, ProviderRejection, ProviderScore
from iarnet.models.plan import Plan
from iarnet.models.provider import (
    ProviderHealth,
    ProviderInfo,
    ProviderInspection,
    ProviderRegistration,
    ProviderState,
)
from iarnet.models.resources import GIB, MIB, Capacity, Resources
from iarnet.models.source import GitSource, RemoteRefs, SourceSnapshot
from iarnet.models.workflow_io import ReplayReport
from iarnet.network.membership.service import Membership
from iarnet.providers.base import Provider
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tests.support.inference.services import add_inference_services
from tests.support.providers.registries import OfflineRegistryClient
from tests.support.stores import create_audit_log, new_store
from tests.support.task_service import add_task_service
from tests.unit.api.recording_gateway import RecordingGateway
from workers.adapters.membership import open_membership
from workers.payload_converter import DATA_CONVERTER

TOKEN = "correct-horse"
BASE = "http://127.0.0.1:8083"


class SingleProviderRegistry:
    """Provider registry with a single in-memory provider."""

    def __init__(self, provider: MemoryProvider) -> None:
        self.memory = provider

    def get(self, provider_id: str) -> Provider:
        if provider_id != self.memory.info.id:
            raise NotFound(f"there is no provider {provider_id}")
        return self.memory

    def all(self) -> list[Provider]:
        return [self.memory]


async def reject_provider(registration: ProviderRegistration) -> ProviderHealth:
    raise InvalidInput(f"can't connect {registration.type}", where="type")


async def inspect_memory_provider(registration: ProviderRegistration) -> ProviderInspection:
    provider = MemoryProvider(registration.id)
    return ProviderInspection(health=await provider.check_health(), capacity=await provider.capacity())


async def skip_refresh(provider_id: str) -> None:
    """Do nothing, like a process that monitors no provider."""


async def remove_unknown_provider(provider_id: str) -> None:
    raise NotFound(f"there is no provider {provider_id!r}")


async def replay(workflow_id: str, run_id: str | None) -> ReplayReport:
    raise NotFound(f"there is no run {workflow_id}")


async def analyze(git: GitSource, variables: Mapping[str, str]) -> Analysis:
    """Return the shop's analysis for any repository."""
    return Analysis(tree=TREE, components=(WEB, DB), edges=EDGES)


async def list_refs(git: GitSource) -> RemoteRefs:
    return RemoteRefs(default_branch="main", branches=("main",), tags=())


@pytest.fixture
async def api_context(tmp_path: Path) -> AsyncIterator[ApiContext]:
    async with open_api_context(tmp_path) as context:
        yield context


@asynccontextmanager
async def open_api_context(directory: Path) -> AsyncIterator[ApiContext]:
    """Provide the context of an API whose store is the new file `store.db` in a directory."""

    def clock() -> datetime:
        return datetime.now(UTC)

    store = await new_store(directory / "store.db", clock)
    context = ApiContext(
        store=store,
        audit=create_audit_log(store),
        temporal=await Client.connect(
            "127.0.0.1:1",
            lazy=True,
            data_converter=DATA_CONVERTER,
        ),
        providers=SingleProviderRegistry(MemoryProvider()),
        secrets=EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32),
        registries=OfflineRegistryClient(EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)),
        token=TOKEN,
        node="here",
        owner="here-1",
        namespace="iarnet",
        clock=clock,
        add_provider=reject_provider,
        inspect_provider=inspect_memory_provider,
        refresh_provider=skip_refresh,
        remove_provider=remove_unknown_provider,
        replay=replay,
        analyze=analyze,
        list_refs=list_refs,
        gateway=RecordingGateway(store),
        allowed_hosts=("Node.example.com", ""),
    )
    yield add_inference_services(add_task_service(context, directory))
    await store.aclose()


@pytest.fixture
async def membership(api_context: ApiContext, tmp_path: Path) -> AsyncIterator[Membership]:
    """Run the membership of a node that is in no network yet. Its join listener would be on loopback."""
    network = NetworkSettings(join_listen_addr="127.0.0.1:0")
    settings = Settings(data_dir=tmp_path, node_name=api_context.node, network=network)
    async with open_membership(settings, api_context.clock, api_context.store.events) as opened:
        yield opened


@pytest.fixture(scope="session", autouse=True)
def shared_openapi_document() -> Iterator[None]:
    """Build the OpenAPI document once for all apps, because it takes seconds. GraphQL needs it too."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("api.app.build_openapi", cache(build_openapi))
        yield


@pytest.fixture(scope="session")
def app_cache() -> list[FastAPI]:
    """Cache the app for the session, because FastAPI takes 0.25 s to build its routes."""
    return []


@pytest.fixture
def app(app_cache: list[FastAPI], api_context: ApiContext) -> FastAPI:
    if not app_cache:
        app_cache.append(create_app(api_context))
    app_cache[0].state.context = api_context
    return app_cache[0]


@pytest.fixture
async def client(app: FastAPI) -> AsyncIterator[httpx.AsyncClient]:
    """Return a client that sends the token."""
    headers = {"Authorization": f"Bearer {TOKEN}"}
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url=BASE, headers=headers) as found:
        yield found


@pytest.fixture
async def anonymous_client(app: FastAPI) -> AsyncIterator[httpx.AsyncClient]:
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url=BASE) as found:
        yield found


@pytest.fixture
async def broken_client(api_context: ApiContext) -> AsyncIterator[httpx.AsyncClient]:
    """Return a client whose API raises an unexpected error on any store access."""

    class BrokenStore:
        def __getattr__(self, name: str) -> object:
            raise KeyError(name)

    app = create_app(replace(api_context, store=BrokenStore()))  # type: ignore[arg-type]
    headers = {"Authorization": f"Bearer {TOKEN}"}
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url=BASE, headers=headers) as found:
        yield found


COMMIT, TREE = "c" * 40, "d" * 40
GIT = GitSource(url="https://example.com/shop.git", ref="main")
WEB = Component(
    name="web",
    kind="web",
    language="javascript",
    framework="react",
    image="nginx:stable",
    ports=(Port(port=80, publish="auto"),),
    resources=Resources(cpu_millis=1000, memory_bytes=512 * MIB),
)
DB = Component(name="db", kind="database", image="postgres:16", ports=(Port(port=5432, protocol="tcp"),))
EDGES = (Edge.model_validate({"from": "web", "to": "db", "type": "database"}),)


@pytest.fixture
async def shop(api_context: ApiContext) -> ApiContext:
    """Deploy an app with two components: `web` is running and published, `db` has exited."""
    store, now = api_context.store, api_context.clock()
    await store.apps.create("shop", GIT, "Web Shop")
    deployment = await store.deployments.begin(
        BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="run-1")
    )
    await store.revisions.save_source(SourceSnapshot(app="shop", git=GIT, commit=COMMIT, tree=TREE, fetched_at=now))
    warning = AnalysisWarning(code="guess", message="a guess", file="Procfile", line=2)
    analysis = Analysis(tree=TREE, components=(WEB, DB), edges=EDGES, warnings=(warning,))
    await store.revisions.save_analysis("shop", analysis)
    for number in (1, 2):
        revision = Revision(
            app="shop", number=number, commit=COMMIT, tree=TREE, components=(WEB, DB), edges=EDGES, created_at=now
        )
        await store.revisions.save(revision)
    rejection = ProviderRejection(provider_id="far", filter="room", reason="too little memory")
    score = ProviderScore(provider_id="memory", total=0.5, parts={"fit": 0.5})
    chosen = ProviderAssignment(component="web", provider_id="memory", scores=(score,), rejections=(rejection,))
    plan = Plan(app="shop", revision=2, cause="deploy", placement=Placement(assignments=(chosen,)))
    await store.deployments.save_plan(deployment.id, plan)
    await _start_instance(api_context, "web", deployment.epoch, PortBinding(port=80, host_port=32768))
    await _start_instance(api_context, "db", deployment.epoch, PortBinding(port=5432))
    memory = api_context.providers.get("memory")
    assert isinstance(memory, MemoryProvider)
    memory.exit_instance("iarnet-shop-db-r2-0", exit_code=1)
    await store.instances.record(next(i for i in await memory.list_instances("here") if i.component == "db"))
    phases = (ComponentProgress(component="web", phase="healthy"), ComponentProgress(component="db", phase="healthy"))
    progress = DeploymentProgress(
        app="shop", deployment_id=deployment.id, revision=2, status="succeeded", components=phases
    )
    await store.deployments.finish(deployment.id, "succeeded", progress, None)
    await store.apps.set_running("shop", 2, COMMIT, deployment.epoch)
    await store.events.save_build_log("shop", "web", "shop-web:1", ("step 1", "step 2"))
    await store.events.add(AppEvent(time=now, app="shop", kind="deployed", message="revision 2 runs"))
    await _store_providers(api_context)
    return api_context


async def _start_instance(api_context: ApiContext, component: str, epoch: int, port: PortBinding) -> None:
    spec = InstanceSpec(
        name=f"iarnet-shop-{component}-r2-0",
        app="shop",
        component=component,
        kind="web" if component == "web" else "database",
        owner="here",
        revision=2,
        replica=0,
        epoch=epoch,
        image="nginx:stable",
        ports=(port,),
    )
    await api_context.store.instances.record_intent(spec, "memory")
    await api_context.store.instances.record(await api_context.providers.get("memory").deploy(spec))


async def _store_providers(api_context: ApiContext) -> None:
    """Store two providers, one of which is unreachable."""
    total = Resources(cpu_millis=8000, memory_bytes=16 * GIB, storage_bytes=500 * GIB, gpu_millis=2000)
    capacity = Capacity(total=total, used=Resources(), available=total)
    for name, status in (("memory", "active"), ("far", "unreachable")):
        info = ProviderInfo(id=name, name=name.title(), type="docker", host="localhost", port=2376)
        health = ProviderHealth(reachable=status == "active")
        state = {
            "info": info,
            "status": status,
            "capacity": capacity,
            "health": health,
            "seen_at": api_context.clock(),
        }
        await api_context.store.providers.save_state(ProviderState.model_validate(state))
