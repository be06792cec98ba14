"""A node for CLI tests: real API, store and Temporal, with scripted workflows."""

import asyncio
import io
import socket
import threading
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

import pytest
import structlog
import uvicorn
from temporalio.client import Client
from temporalio.common import SearchAttributeKey
from temporalio.contrib.pydantic import pydantic_data_converter
from temporalio.testing import WorkflowEnvironment
from temporalio.worker import Worker
from typer.testing import CliRunner, Result

from api.app import create_app
from api.context import ApiContext
from iarnet.errors import AlreadyExists, NotFound
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppEvent, Revision
from iarnet.models.component import CircuitBreakerLimits, Component, Port
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.placement import Placement, ProviderAssignment, ProviderRejection, ProviderScore
from iarnet.models.plan import Plan
from iarnet.models.provider import ProviderHealth, ProviderInfo, ProviderRegistration, ProviderState
from iarnet.models.resources import GIB, Capacity, Resources
from iarnet.models.source import GitSource, SourceSnapshot
from iarnet.models.traffic import CircuitBreakerStatus, Endpoint, EndpointLoad, RecentTraffic, Service, ServiceTraffic
from iarnet.models.workflow_io import ReplayReport
from iarnet.providers.base import Provider
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.runtime.address_file import publish_address
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.store.base import Store
from tests.support.cli import app as program
from tests.support.inference.services import add_inference_services
from tests.support.network.peers import StaticNetwork
from tests.support.providers.registries import OfflineRegistryClient
from tests.support.stores import create_audit_log, new_store
from tests.support.task_service import add_task_service
from tests.unit.api.conftest import inspect_memory_provider, skip_refresh
from tests.unit.api.recording_gateway import RecordingGateway
from tests.unit.cli.scripted_workflows import WORKFLOWS
from workers.temporal.embedded_server import find_temporal_binary

TOKEN = "correct-horse"
COMMIT = "c" * 40
TREE = "d" * 40


@dataclass(frozen=True)
class RunningNode:
    """A served node. `call` runs the CLI against it."""

    url: str
    data_dir: Path
    home: Path

    def call(self, *args: str, stdin: str | None = None, **environ: str) -> Result:
        base = {"HOME": str(self.home), "IARNET_DATA_DIR": str(self.data_dir), "TERM": "dumb"}
        return CliRunner().invoke(
            program, [*args], input=stdin, env=base | environ, catch_exceptions=False, prog_name="iarnet"
        )


class FakeProviderRegistry:
    """Provider registry that records the providers that a test adds and removes."""

    def __init__(self) -> None:
        self.rows: dict[str, ProviderRegistration] = {}
        self.memory = MemoryProvider()

    def get(self, provider_id: str) -> Provider:
        if provider_id != self.memory.info.id:
            raise NotFound(f"there is no provider {provider_id!r}")
        return self.memory

    def all(self) -> list[Provider]:
        return [self.memory]

    async def add(self, registration: ProviderRegistration) -> ProviderHealth:
        if registration.id in self.rows:
            raise AlreadyExists(f"there is a provider {registration.id!r} already", hint="choose another ID")
        self.rows[registration.id] = registration
        return ProviderHealth(reachable=True, latency_s=0.002, version="27.0")

    async def remove(self, provider_id: str) -> None:
        if self.rows.pop(provider_id, None) is None:
            raise NotFound(f"there is no provider {provider_id!r}")


async def replay(workflow_id: str, run_id: str | None) -> ReplayReport:
    if workflow_id == "change.gone":
        raise NotFound("there is no such run", where=workflow_id)
    same = workflow_id == "change.same"
    return ReplayReport(
        workflow_id=workflow_id, run_id=run_id or "r", same=same, difference="" if same else "activity 3 differs"
    )


async def analyze(git: GitSource, variables: Mapping[str, str]) -> Analysis:
    """Return one component, named after the requested ref."""
    return Analysis(tree=TREE, components=(Component(name=git.ref or "main", kind="web", image="nginx"),))


@pytest.fixture(scope="session")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RunningNode]:
    home = tmp_path_factory.mktemp("home")
    data_dir = home / "data"
    data_dir.mkdir()
    # Keep the node's log lines out of the captured CLI output.
    structlog.configure(logger_factory=structlog.PrintLoggerFactory(io.StringIO()))
    started, end = threading.Event(), threading.Event()
    found: list[str] = []
    thread = threading.Thread(target=lambda: asyncio.run(_serve(data_dir, found, started, end)))
    thread.start()
    assert started.wait(60)
    (data_dir / "token").touch(mode=0o600)
    (data_dir / "token").write_text(TOKEN)
    with publish_address(data_dir / "address", found[0]):
        yield RunningNode(found[0], data_dir, home)
    end.set()
    thread.join(30)
    structlog.reset_defaults()


@pytest.fixture
def call(node: RunningNode) -> Callable[..., Result]:
    return node.call


async def _serve(data_dir: Path, found: list[str], started: threading.Event, end: threading.Event) -> None:
    keys = [SearchAttributeKey.for_keyword(name) for name in ("IarnetApp", "IarnetCause", "IarnetNode")]
    store = await new_store(data_dir / "iarnet.db", lambda: datetime.now(UTC))
    await _store_apps(store)
    await _store_traffic(store)
    async with (
        await WorkflowEnvironment.start_local(
            dev_server_existing_path=find_temporal_binary(""),
            data_converter=pydantic_data_converter,
            search_attributes=keys,
        ) as temporal,
        Worker(temporal.client, task_queue="iarnet", workflows=WORKFLOWS),
    ):
        # Connections queue in the backlog until the server accepts them.
        listening = socket.create_server(("127.0.0.1", 0))
        server = uvicorn.Server(
            uvicorn.Config(_api(temporal.client, store, data_dir), log_config=None, lifespan="off")
        )
        serving = asyncio.create_task(server.serve(sockets=[listening]))
        found.append(f"http://127.0.0.1:{listening.getsockname()[1]}")
        started.set()
        await asyncio.to_thread(end.wait)
        server.force_exit = server.should_exit = True
        await serving
    await store.aclose()


def _api(client: Client, store: Store, data_dir: Path):
    connected = FakeProviderRegistry()
    gateway = RecordingGateway(store)
    gateway.loads = [EndpointLoad(instance="iarnet-shop-web-r1-0", connections=3, requests=2, requests_total=1234)]
    recent = RecentTraffic(over_s=50, requests_per_s=12.5, error_share=0.004, mean_s=0.0082, p95_s=0.0204)
    gateway.full = [CircuitBreakerStatus(service="shop/web/80/tcp", full=("requests",), refused_total=3)]
    gateway.service_traffic = [ServiceTraffic(app="shop", component="web", recent=recent)]
    context = ApiContext(
        store=store,
        audit=create_audit_log(store),
        temporal=client,
        providers=connected,
        secrets=EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32),
        registries=OfflineRegistryClient(EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)),
        token=TOKEN,
        node="here",
        owner="here-1",
        namespace="default",
        clock=lambda: datetime.now(UTC),
        add_provider=connected.add,
        inspect_provider=inspect_memory_provider,
        refresh_provider=skip_refresh,
        remove_provider=connected.remove,
        replay=replay,
        analyze=analyze,
        gateway=gateway,
        network=StaticNetwork(store),
    )
    return create_app(add_inference_services(add_task_service(context, data_dir)))


async def _store_apps(store: Store) -> None:
    """Store two apps: `shop` is deployed with one component, and `idle` is only imported."""
    git = GitSource(url="https://example.org/shop.git")
    web = Component(name="web", kind="web", image="nginx", ports=(Port(port=80, publish="auto"),))
    for name in ("shop", "idle"):
        await store.apps.create(name, git.model_copy(update={"url": f"https://example.org/{name}.git"}))
        source = SourceSnapshot(app=name, git=git, commit=COMMIT, tree=TREE, fetched_at=datetime.now(UTC))
        await store.revisions.save_source(source)
        await store.revisions.save_analysis(name, Analysis(tree=TREE, components=(web,)))
    begin = BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="first")
    deployment = await store.deployments.begin(begin)
    await store.revisions.save(
        Revision(app="shop", number=1, commit=COMMIT, tree=TREE, components=(web,), created_at=datetime.now(UTC))
    )
    chosen = ProviderAssignment(
        component="web",
        provider_id="memory",
        reason="most capacity",
        scores=(ProviderScore(provider_id="memory", total=0.75, parts={"fit": 0.75}),),
        rejections=(ProviderRejection(provider_id="far", filter="status", reason="it does not answer"),),
    )
    plan = Plan(app="shop", revision=1, cause="deploy", placement=Placement(assignments=(chosen,)))
    await store.deployments.save_plan(deployment.id, plan)
    await store.deployments.finish(
        deployment.id, "succeeded", DeploymentProgress(app="shop", revision=1, status="succeeded"), None
    )
    await store.apps.set_running("shop", 1, COMMIT, deployment.epoch)
    for n in range(3):
        await store.events.add(
            AppEvent(
                time=datetime.now(UTC), app="shop", component="web", kind="started", message=f"\x1b[31mattempt {n}"
            )
        )
    await store.events.save_build_log("shop", "web", "nginx", ("step 1", "step 2"))
    info = ProviderInfo(id="memory", name="Memory", type="memory")
    resources = Resources(cpu_millis=1500, memory_bytes=2 * GIB)
    state = ProviderState(
        info=info,
        status="active",
        capacity=Capacity(total=resources, used=Resources(), available=resources),
        health=ProviderHealth(reachable=True),
        seen_at=datetime.now(UTC),
    )
    await store.providers.save_state(state)


async def _store_traffic(store: Store) -> None:
    place = {"app": "shop", "component": "web", "provider_id": "memory"}
    web = Service(
        port=80,
        host_port=20080,
        address="10.210.8.1",
        subnet="10.210.8.0/24",
        limits=CircuitBreakerLimits(requests=2),
        **place,
    )
    await store.traffic.set_services("shop", "memory", [web])
    instance = Endpoint(instance="iarnet-shop-web-r1-0", revision=1, address="10.210.8.3", **place)
    await store.traffic.put_endpoint(instance)


@pytest.fixture
def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]
