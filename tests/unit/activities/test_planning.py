"""Planning of migrations, healing, scaling and rollbacks, which reuse the deployed revision and nothing newer."""

from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest
from temporalio.client import Client
from temporalio.testing import ActivityEnvironment

from activities.analysis import AnalysisActivities
from activities.deployments import DeploymentRecordActivities
from activities.planning import PlanningActivities
from activities.sources import SourceActivities
from activities.watches import WatchActivities
from api.views.apps import build_app_view, load_app_records
from iarnet.analysis.engine import analyze
from iarnet.analysis.overrides import apply_overrides
from iarnet.analysis.service.local import BuiltInAnalyzer
from iarnet.apps.prepare.host_ports import HostPortAllocator
from iarnet.apps.prepare.revisions import RevisionResolver
from iarnet.errors import InsufficientCapacity, InvalidInput, MissingVariable, PortTaken, ProviderUnavailable
from iarnet.models.activity_io import BeginChangeInput, FinishChangeInput, PrepareChangeInput
from iarnet.models.app import AppOverrides, AppStatus
from iarnet.models.deployment import ComponentProgress, DeploymentProgress, DeploymentStatus
from iarnet.models.placement import Placement
from iarnet.models.plan import ChangeCause, Plan
from iarnet.models.provider import ProviderHealth, ProviderState, ProviderStatus
from iarnet.models.resources import Resources
from iarnet.models.source import GitSource
from iarnet.models.traffic import Endpoint
from iarnet.models.volume import VolumeRecord
from iarnet.models.workflow_io import AnalyzeRequest, ChangeRequest, ImportRequest, SelectProvidersRequest
from iarnet.monitoring.provider_monitor import ProviderMonitor
from iarnet.monitoring.registry import ProviderMonitorRegistry
from iarnet.providers.base import Provider
from iarnet.providers.builds.unavailable_builder import UnavailableImageBuilder
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.registry import ProviderRegistry
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from iarnet.sources.git import GitSourceStore
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.noop import NoopGateway
from tests.support.node.busybox import application, render_manifest, server, worker
from tests.support.node.repository import Repository, repository
from tests.support.stores import new_store

OWNER = "here"


def clock() -> datetime:
    return datetime.now(UTC)


async def unexpected_domain_removal(host: str) -> None:
    raise AssertionError(f"unexpected removal of domain {host}")


def unexpected_monitor(provider: Provider, _: object) -> ProviderMonitor:
    raise AssertionError(f"unexpected monitor for {provider}")


class RecordingClient:
    """Fake Temporal client that records the type and revision of each started change."""

    def __init__(self) -> None:
        self.changes: list[tuple[str, int | None]] = []

    async def start_workflow(self, kind: str, request: ChangeRequest, **_: Any) -> SimpleNamespace:
        self.changes.append((kind, request.revision))
        return SimpleNamespace(result_run_id="run")


class PlanningHarness:
    """Two providers, a store, and the activities between a request and its plan."""

    def __init__(self, store: SqlStore, directory: Path) -> None:
        self.store = store
        self.secrets = secrets = EncryptedSecretStore(MemoryCiphertextStore(), b"k" * 32)
        self.sources = GitSourceStore(directory / "objects", allow_file=True)
        self.registry = ProviderRegistry(node=OWNER, owner=OWNER, secrets=secrets)
        self.providers = {id: MemoryProvider(id, home=OWNER, owner=OWNER) for id in ("one", "two")}
        for provider in self.providers.values():
            self.registry.add(provider)
        self.source_activities = SourceActivities(store, self.sources, secrets, UnavailableImageBuilder(), clock)
        self.resolver = RevisionResolver(
            store,
            self.sources,
            secrets,
            lambda *_: "",
            apply_overrides,
            clock,
            BuiltInAnalyzer(self.sources, analyze),
            self.registry,
        )
        ports = HostPortAllocator(store.ledger, range(20_000, 20_010))
        self.planning = PlanningActivities(store, self.registry, ports, self.resolver, OWNER, OWNER, clock)
        self.records = DeploymentRecordActivities(store, OWNER, clock, unexpected_domain_removal)
        self.run = ActivityEnvironment().run

    async def set_provider_status(self, **statuses: ProviderStatus) -> None:
        """Record provider statuses as the monitors would."""
        for id, status in statuses.items():
            provider = self.providers[id]
            health = ProviderHealth(reachable=status == "active")
            state = ProviderState(
                info=provider.info, status=status, capacity=await provider.capacity(), health=health, seen_at=clock()
            )
            await self.store.providers.save_state(state)

    async def import_and_analyze(self, source: Repository) -> None:
        await self.run(self.source_activities.import_source, ImportRequest(app="shop", git=GitSource(url=source.url)))
        await self.run(
            AnalysisActivities(self.store, BuiltInAnalyzer(self.sources, analyze)).analyze_source,
            AnalyzeRequest(app="shop"),
        )

    async def request_change(self, cause: ChangeCause) -> tuple[str, int | None] | None:
        """Return the change that starts when a watch or the startup sweep requests one, if any."""
        recorder = RecordingClient()
        monitors = ProviderMonitorRegistry(unexpected_monitor)
        client = cast(Client, recorder)
        activities = WatchActivities(self.store, self.registry, monitors, client, clock)
        assert await activities.start_change(ChangeRequest(app="shop", cause=cause, fetch=False))
        assert len(recorder.changes) <= 1
        return next(iter(recorder.changes), None)

    async def begin(self, request: ChangeRequest, **fields: Any) -> PrepareChangeInput:
        begin = BeginChangeInput(app="shop", cause=request.cause, workflow_id="change.shop", run_id=str(clock()))
        return PrepareChangeInput(
            deployment=await self.run(self.records.begin_change, begin), request=request, **fields
        )

    async def plan(self, prepare: PrepareChangeInput) -> Plan:
        return await self.run(self.planning.prepare_change, prepare)

    async def deploy(self, request: ChangeRequest) -> Plan:
        """Plan the request and execute the plan, as a change would."""
        prepare = await self.begin(request)
        deployment, plan = prepare.deployment, await self.plan(prepare)
        for operation in plan.operations:
            assert operation.kind == "deploy"
            assert operation.spec
            await self.store.instances.record_intent(operation.spec, operation.provider_id)
            instance = await self.registry.get(operation.provider_id).deploy(operation.spec)
            await self.store.instances.record(instance)
        rows = [
            ComponentProgress(component=op.component, phase="healthy", provider_id=op.provider_id)
            for op in plan.operations
        ]
        progress = DeploymentProgress(app="shop", revision=plan.revision, components=tuple(rows))
        await self.run(
            self.records.finish_change,
            FinishChangeInput(deployment=deployment, kind="deploy", status="succeeded", progress=progress),
        )
        return plan


@pytest.fixture
async def harness(tmp_path: Path) -> AsyncIterator[PlanningHarness]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    yield PlanningHarness(store, tmp_path)
    await store.aclose()


async def deploy_and_import_another(harness: PlanningHarness, tmp_path: Path) -> None:
    """Deploy one commit, then import a newer one without deploying it."""
    source = application(tmp_path / "repository", worker("web"))
    await harness.import_and_analyze(source)
    await harness.deploy(ChangeRequest(app="shop"))
    source.write("iarnet.yaml", render_manifest(worker("newer"))).commit()
    await harness.import_and_analyze(source)


async def test_migration_moves_deployed_revision_off_lost_provider(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.set_provider_status(one="active")
    await deploy_and_import_another(harness, tmp_path)

    await harness.set_provider_status(one="unreachable", two="active")
    moved = await harness.deploy(ChangeRequest(app="shop", cause="migrate", avoid_providers=("one",)))
    assert [(op.component, op.provider_id, op.instance) for op in moved.operations] == [
        ("web", "two", "iarnet-shop-web-r2-0")
    ]
    assert "iarnet-shop-web-r1-0 remains on unreachable provider one" in moved.notes[0]
    states = {(i.name, i.provider_id) for i in await harness.store.instances.list(app="shop")}
    assert states == {("iarnet-shop-web-r1-0", "one"), ("iarnet-shop-web-r2-0", "two")}

    await harness.set_provider_status(one="active")
    request = ChangeRequest(app="shop", cause="heal", revision=moved.revision)
    plan = await harness.plan(await harness.begin(request))
    assert [(op.kind, op.instance, op.provider_id) for op in plan.operations] == [
        ("remove", "iarnet-shop-web-r1-0", "one"),
        ("release", "", "one"),
    ], "the leftover instance is removed when its provider is back"
    assert [kept.instance for kept in plan.kept] == ["iarnet-shop-web-r2-0"]


async def test_stopped_app_starts_on_its_former_provider(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.set_provider_status(two="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web")))
    (deployed,) = (await harness.deploy(ChangeRequest(app="shop"))).operations
    await harness.providers["two"].remove(deployed.instance, 1)
    await harness.store.instances.delete(deployed.instance)
    await harness.store.apps.set_status("shop", "stopped")

    await harness.set_provider_status(one="active", two="active")
    plan = await harness.plan(await harness.begin(ChangeRequest(app="shop", cause="start", fetch=False)))
    assert plan.placement.provider_ids == ("two",)


async def test_rollback_renumbers_revision_that_runs_on_lost_provider(
    harness: PlanningHarness, tmp_path: Path
) -> None:
    await harness.set_provider_status(one="active")
    source = application(tmp_path / "repository", worker("web"))
    await harness.import_and_analyze(source)
    await harness.deploy(ChangeRequest(app="shop"))
    await harness.set_provider_status(one="unreachable", two="active")
    back = await harness.deploy(ChangeRequest(app="shop", cause="rollback", revision=1))
    assert [(op.provider_id, op.instance) for op in back.operations] == [("two", "iarnet-shop-web-r2-0")]
    await harness.set_provider_status(one="active")
    healed = ChangeRequest(app="shop", cause="heal", revision=back.revision)
    plan = await harness.plan(await harness.begin(healed))
    assert [(op.kind, op.instance, op.provider_id) for op in plan.operations] == [
        ("remove", "iarnet-shop-web-r1-0", "one"),
        ("release", "", "one"),
    ]


async def test_start_and_scale_use_deployed_revision(harness: PlanningHarness, tmp_path: Path) -> None:
    """An imported commit and an undeployed override wait for the next deployment."""
    await harness.set_provider_status(one="active")
    await deploy_and_import_another(harness, tmp_path)
    await harness.store.apps.set_overrides("shop", AppOverrides(values={"web.env.LATER": "1"}))

    started = await harness.deploy(ChangeRequest(app="shop", cause="start", revision=1))
    assert (started.revision, [kept.instance for kept in started.kept]) == (1, ["iarnet-shop-web-r1-0"])
    assert (await harness.store.apps.get("shop")).settings.values == {"web.env.LATER": "1"}

    more = ChangeRequest(app="shop", cause="scale", revision=1, settings={"web.replicas": "2"})
    scaled = await harness.deploy(more)
    assert [kept.instance for kept in scaled.kept] == ["iarnet-shop-web-r1-0"], "nothing else has changed"
    assert [op.instance for op in scaled.operations] == ["iarnet-shop-web-r2-1"]
    assert (await harness.store.apps.get("shop")).settings.values == {"web.env.LATER": "1", "web.replicas": "2"}


async def test_scale_down_replaces_suspended_replica_before_removing_healthy_one(
    harness: PlanningHarness, tmp_path: Path
) -> None:
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web", replicas="2")))
    two = await harness.deploy(ChangeRequest(app="shop"))
    for name in (f"iarnet-shop-web-r1-{replica}" for replica in (0, 1)):
        endpoint = Endpoint(app="shop", component="web", instance=name, provider_id="one", address="192.0.2.1")
        await harness.store.traffic.put_endpoint(endpoint)
    await harness.store.traffic.set_endpoint_state("iarnet-shop-web-r1-0", "suspended")

    fewer = ChangeRequest(app="shop", cause="scale", revision=two.revision, settings={"web.replicas": "1"})
    plan = await harness.plan(await harness.begin(fewer))
    assert [(op.kind, op.instance) for op in plan.operations] == [
        ("deploy", "iarnet-shop-web-r2-0"),
        ("commit", ""),
        ("remove", "iarnet-shop-web-r1-0"),
        ("remove", "iarnet-shop-web-r1-1"),
    ]


@pytest.mark.parametrize("cause", ["heal", "recover"])
async def test_healing_requests_deployed_revision(
    harness: PlanningHarness, tmp_path: Path, cause: ChangeCause
) -> None:
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web")))
    await harness.deploy(ChangeRequest(app="shop"))
    assert await harness.request_change(cause) == ("DeployApp", 1)


@pytest.mark.parametrize("cause", ["heal", "recover", "migrate"])
async def test_healing_never_starts_an_idle_or_stopped_app(
    harness: PlanningHarness, tmp_path: Path, cause: ChangeCause
) -> None:
    """A health watch that was reset repeats its old requests."""
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web")))
    assert await harness.request_change(cause) is None
    await harness.deploy(ChangeRequest(app="shop"))
    await harness.store.apps.set_status("shop", "stopped")
    assert await harness.request_change(cause) is None
    assert await harness.request_change("stop") == ("StopApp", None)


async def test_healing_requests_last_attempted_revision_if_none_succeeded(
    harness: PlanningHarness, tmp_path: Path
) -> None:
    await harness.set_provider_status(one="active")
    source = application(tmp_path / "repository", worker("web"))
    await harness.import_and_analyze(source)
    await harness.plan(await harness.begin(ChangeRequest(app="shop")))
    source.write("iarnet.yaml", render_manifest(worker("newer"))).commit()
    await harness.import_and_analyze(source)
    assert await harness.request_change("heal") == ("DeployApp", 1)
    moved = await harness.plan(await harness.begin(ChangeRequest(app="shop", cause="migrate")))
    assert {op.component for op in moved.operations} == {"web"}


async def test_skipped_components_wait_for_full_deployment(harness: PlanningHarness, tmp_path: Path) -> None:
    """`api` has changed, `old` was removed and `new` was added."""

    async def operations(**asked: Any) -> list[tuple[str, str]]:
        plan = await harness.plan(await harness.begin(ChangeRequest(app="shop", **asked)))
        return [(op.kind, op.component) for op in plan.operations if op.component]

    await harness.set_provider_status(one="active")
    source = application(tmp_path / "repository", worker("api"), worker("old"))
    await harness.import_and_analyze(source)
    await harness.deploy(ChangeRequest(app="shop"))
    source.write("iarnet.yaml", render_manifest(worker("api", "sleep 2"), worker("web"), worker("new"))).commit()
    await harness.import_and_analyze(source)
    part = (await harness.deploy(ChangeRequest(app="shop", components=("web",)))).revision
    first, second = [await harness.store.revisions.get("shop", number) for number in (1, part)]
    assert first
    assert second
    assert [second.get_tree(name) for name in ("api", "old", "web")] == [first.tree, first.tree, second.tree]

    assert await operations(cause="heal", revision=part) == []
    for name in ("web", "api", "old"):
        more = {f"{name}.replicas": "2"}
        assert await operations(cause="scale", revision=part, settings=more) == [("deploy", name)]
    for key, value in (("new.replicas", "1"), ("api.image", "other"), ("api.replicas", "")):
        with pytest.raises(InvalidInput, match="was skipped"):
            await operations(cause="retry", revision=part, settings={key: value})
    assert [
        c.name
        for c in build_app_view(
            await load_app_records(harness.store, await harness.store.apps.get("shop"))
        ).components
    ] == [
        "api",
        "web",
        "old",
        "new",
    ]
    await harness.store.apps.set_overrides("shop", AppOverrides())
    assert {*await operations()} == {("deploy", "api"), ("deploy", "new"), ("remove", "api"), ("remove", "old")}


async def test_volume_owner_survives_failed_deployments(harness: PlanningHarness, tmp_path: Path) -> None:
    async def planned(*components: tuple[str, str], **asked: Any) -> Plan:
        source.write("iarnet.yaml", render_manifest(*components)).commit()
        await harness.import_and_analyze(source)
        return await harness.plan(await harness.begin(ChangeRequest(app="shop", **asked)))

    await harness.set_provider_status(one="active")
    source = application(tmp_path / "repository", worker("db", volumes="['data:/data']"))
    await harness.import_and_analyze(source)
    await harness.deploy(ChangeRequest(app="shop"))
    await planned(worker("mistake"), orphan_volumes=True)
    renamed = worker("store", volumes="['data:/data']")
    plan = await planned(renamed)
    assert [v.key for op in plan.operations if op.spec for v in op.spec.volumes] == ["db/data"]
    with pytest.raises(InvalidInput, match="store would take over the volume of db"):
        await planned(renamed, components=("store",))


async def test_readded_component_regains_inherited_volume(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.set_provider_status(one="active")
    source = application(tmp_path / "repository", worker("web"))
    for names in ((), ("db",), ("store",), (), ("store",)):
        holders = (worker(name, volumes="['data:/data']") for name in names)
        source.write("iarnet.yaml", render_manifest(worker("web"), *holders)).commit()
        await harness.import_and_analyze(source)
        asked = await harness.begin(ChangeRequest(app="shop"))
        plan = await harness.plan(asked)
        progress = DeploymentProgress(app="shop", revision=plan.revision)
        outcome = FinishChangeInput(deployment=asked.deployment, kind="deploy", status="succeeded", progress=progress)
        await harness.run(harness.records.finish_change, outcome)
    assert [v.key for op in plan.operations if op.spec for v in op.spec.volumes] == ["db/data"]


@pytest.mark.parametrize("asked", ["heal", "recover", "migrate"])
@pytest.mark.parametrize(("lost", "expected_events"), [("stop", []), ("delete", ["deletion.lost"])])
async def test_interrupted_stop_or_delete_is_not_healed(
    harness: PlanningHarness, tmp_path: Path, asked: ChangeCause, lost: ChangeCause, expected_events: list[str]
) -> None:
    """The run was terminated, or Temporal's data was lost."""
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web")))
    await harness.deploy(ChangeRequest(app="shop"))
    await harness.run(
        harness.records.begin_change,
        BeginChangeInput(app="shop", cause=lost, workflow_id="change.shop", run_id="lost"),
    )
    assert await harness.request_change(asked) == ("StopApp", None)
    events = [event for event in await harness.store.events.list("shop") if event.kind.startswith("deletion.")]
    assert [event.kind for event in events] == expected_events
    assert all("iarnet apps rm shop" in event.message for event in events)


async def test_selects_providers_before_first_deployment(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web")))
    placed: Placement = await harness.run(
        harness.planning.select_providers, SelectProvidersRequest(app="shop", reserve=True)
    )
    assert [(a.component, a.provider_id) for a in placed.assignments] == [("web", "one")]
    assert await harness.store.revisions.list("shop") == []


async def test_result_notes_gateway_bind_errors(harness: PlanningHarness) -> None:
    class GatewayWithBindError(NoopGateway):
        async def service_bind_errors(self, app: str = "") -> dict[str, str]:
            return {f"{app}/web/80/tcp": "cannot open port 20000"}

    await harness.store.apps.create("shop", GitSource(url="https://example.org/shop.git"))
    records = DeploymentRecordActivities(
        harness.store,
        OWNER,
        clock,
        unexpected_domain_removal,
        GatewayWithBindError(),
    )
    begin = BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="1")
    deployment = await harness.run(records.begin_change, begin)
    outcome = FinishChangeInput(
        deployment=deployment, kind="stop", status="succeeded", progress=DeploymentProgress(app="shop"), notes=("a",)
    )
    ended = await harness.run(records.finish_change, outcome)
    assert ended.notes == ("a", "shop/web/80/tcp: cannot open port 20000")


async def test_migration_without_target_provider_fails(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web")))
    await harness.deploy(ChangeRequest(app="shop"))
    await harness.set_provider_status(one="unreachable")
    with pytest.raises(InsufficientCapacity):
        await harness.deploy(ChangeRequest(app="shop", cause="migrate", avoid_providers=("one",)))
    assert [i.name for i in await harness.store.instances.list(app="shop")] == ["iarnet-shop-web-r1-0"]


async def test_rollback_removes_recorded_but_uncreated_instance(harness: PlanningHarness, tmp_path: Path) -> None:
    """A change that is cancelled after recording its intent leaves a record but no instance."""
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web")))
    asked = await harness.begin(ChangeRequest(app="shop"))
    plan = await harness.plan(asked)
    begun = next(op for op in plan.operations if op.spec)
    assert begun.spec
    await harness.store.instances.record_intent(begun.spec, begun.provider_id)

    rollback = asked.model_copy(update={"kind": "stop", "compensation": True})
    rollback_plan = await harness.plan(rollback)
    assert [(op.kind, op.instance) for op in rollback_plan.operations] == [
        ("remove", begun.instance),
        ("release", ""),
    ]


async def test_change_waits_only_for_a_provider_that_could_host_it(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.set_provider_status(one="unreachable", two="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web", placement="{provider: one}")))
    prepare = await harness.begin(ChangeRequest(app="shop"))
    with pytest.raises(ProviderUnavailable, match="No provider can host web") as caught:
        await harness.plan(prepare)
    assert (caught.value.where, caught.value.retryable) == ("one", True)
    for change in ({"cause": "heal"}, {"avoid_providers": ("one",)}, {"settings": {"web.memory": "100000Gi"}}):
        with pytest.raises(InsufficientCapacity):
            await harness.plan(await harness.begin(ChangeRequest(app="shop").model_copy(update=change)))
    with pytest.raises(InsufficientCapacity):
        await harness.plan(prepare.model_copy(update={"dry_run": True}))


async def test_rollback_waits_for_only_provider(harness: PlanningHarness, tmp_path: Path) -> None:
    """The provider is restarting, and no other one has capacity."""
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web")))
    await harness.deploy(ChangeRequest(app="shop"))
    back = await harness.begin(ChangeRequest(app="shop", revision=1), compensation=True, reverted_revision=2)
    await harness.set_provider_status(one="unreachable")
    with pytest.raises(ProviderUnavailable, match="No provider can host web") as caught:
        await harness.plan(back)
    assert caught.value.where == "one"
    elsewhere = back.request.model_copy(update={"avoid_providers": ("one",)})
    with pytest.raises(InsufficientCapacity):
        await harness.plan(back.model_copy(update={"request": elsewhere}))
    await harness.set_provider_status(one="active")
    plan = await harness.plan(back)
    assert [kept.instance for kept in plan.kept] == ["iarnet-shop-web-r1-0"]


@pytest.mark.parametrize(
    ("status", "planned", "after"),
    [("cancelled", True, "stopped"), ("rolled-back", True, "stopped"), ("cancelled", False, "failed")],
)
async def test_first_deployment_rolled_back_without_provider_is_not_running(
    harness: PlanningHarness, tmp_path: Path, status: DeploymentStatus, planned: bool, after: AppStatus
) -> None:
    """Leftovers are removed when the provider returns. Without a plan, they belong to an earlier failed change."""
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web")))
    asked = await harness.begin(ChangeRequest(app="shop"))
    plan = await harness.plan(asked)
    await harness.store.instances.record_intent(next(op.spec for op in plan.operations if op.spec), "one")
    progress = DeploymentProgress(app="shop", revision=plan.revision if planned else 0)
    outcome = FinishChangeInput(deployment=asked.deployment, kind="deploy", status=status, progress=progress)
    await harness.run(harness.records.finish_change, outcome)
    assert (await harness.store.apps.get("shop")).status == after


async def test_app_revision_is_updated_before_deployment_finishes(
    harness: PlanningHarness, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    finish, seen = harness.store.deployments.finish, list[int]()

    async def finished(*args: Any) -> None:
        seen.append((await harness.store.apps.get("shop")).revision)
        await finish(*args)

    monkeypatch.setattr(harness.store.deployments, "finish", finished)
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web")))
    await harness.deploy(ChangeRequest(app="shop"))
    assert seen == [1]


async def test_records_result_when_failed_import_deleted_app(harness: PlanningHarness) -> None:
    source = GitSource(url="https://example.org/gone.git")
    begun = await harness.store.deployments.begin(
        BeginChangeInput(app="gone", cause="deploy", workflow_id="change.gone", run_id="r", git=source)
    )
    assert await harness.store.apps.discard(await harness.store.apps.get("gone"), "r")
    outcome = FinishChangeInput(
        deployment=begun, kind="deploy", status="failed", progress=DeploymentProgress(app="gone")
    )
    await harness.run(harness.records.finish_change, outcome)
    assert (await harness.store.deployments.get(begun.id)).status == "failed"


async def test_required_variables_can_be_set_one_at_a_time(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web", env="{A: , B: }")))
    with pytest.raises(MissingVariable) as refused:
        await harness.deploy(ChangeRequest(app="shop"))
    assert "--set web.env.A=VALUE --set web.env.B=VALUE" in refused.value.hint
    with pytest.raises(MissingVariable, match=r"not set: B \(iarnet.yaml:\d+\)\."):
        await harness.deploy(ChangeRequest(app="shop", settings={"web.env.A": "1"}))
    assert (await harness.deploy(ChangeRequest(app="shop", settings={"web.env.B": "2"}))).operations


async def test_required_variable_is_also_kept_for_the_application(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web", env="{A: , B: }")))
    with pytest.raises(MissingVariable):
        await harness.deploy(ChangeRequest(app="shop", settings={"*.env.A": "1"}))
    assert (await harness.deploy(ChangeRequest(app="shop", settings={"web.env.B": "2"}))).operations


async def test_revision_that_has_never_run_is_smoke_tested(harness: PlanningHarness, tmp_path: Path) -> None:
    """An application that is recreated from a backup has a revision, but no successful deployment."""

    async def select_tests() -> tuple[str, ...]:
        return (await harness.plan(await harness.begin(ChangeRequest(app="shop"), dry_run=True))).smoke_tests

    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web")))
    begun = await harness.begin(ChangeRequest(app="shop"))
    plan = await harness.plan(begun)
    await harness.store.apps.set_revision("shop", plan.revision, begun.deployment.epoch, plan.commit)
    assert await select_tests() == ("web",)


async def test_variables_of_compose_and_of_all_components_are_reported_together(
    harness: PlanningHarness, tmp_path: Path
) -> None:
    code = "import os\nfrom flask import Flask\napp = Flask(os.environ['{}'])\n"
    files = {"compose.yaml": "services:\n  a: {build: a, environment: ['TITLE=${TITLE:?}']}\n  b: {build: b}\n"}
    for name, variable in (("a", "OWNER"), ("b", "API_TOKEN")):
        dockerfile = 'FROM python:3.12\nCOPY . .\nCMD ["flask", "run"]\n'
        files |= {f"{name}/Dockerfile": dockerfile, f"{name}/requirements.txt": "flask\n"}
        files[f"{name}/app.py"] = code.format(variable)
    await harness.import_and_analyze(repository(tmp_path / "repository", **files))
    with pytest.raises(MissingVariable) as refused:
        await harness.deploy(ChangeRequest(app="shop"))
    assert refused.value.message.endswith("TITLE (compose.yaml:2); OWNER (a/app.py:3); API_TOKEN (b/app.py:3).")
    assert "shop --env TITLE=VALUE --set a.env.OWNER=VALUE --secret-env-file FILE`" in refused.value.hint
    assert "a line for each secret: API_TOKEN=VALUE." in refused.value.hint
    assert [each["sensitive"] for each in refused.value.variables] == [False, False, True]


async def test_rotated_secret_replaces_only_the_components_that_use_it(
    harness: PlanningHarness, tmp_path: Path
) -> None:
    async def preview(**fields: Any) -> Plan:
        return await harness.plan(await harness.begin(ChangeRequest(app="shop", **fields), dry_run=True))

    def deployed(plan: Plan) -> list[str]:
        return [op.component for op in plan.operations if op.kind == "deploy"]

    await harness.set_provider_status(one="active")
    generated = worker("db", secrets="{PASSWORD: db/password}")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web"), worker("mail"), generated))
    await harness.secrets.put("key", "first-value")
    first = await harness.deploy(ChangeRequest(app="shop", secrets={"web.env.KEY": "key", "mail.env.KEY": "key"}))
    await harness.secrets.put("key", "first-value")
    assert (await preview()).is_empty, "neither an unchanged nor a generated secret is a rotation"

    await harness.secrets.put("key", "second-value")
    rotated = await preview()
    assert sorted(deployed(rotated)) == ["mail", "web"]
    assert "web gets the new value of secret key" in rotated.notes
    assert "second-value" not in rotated.model_dump_json()
    assert (await preview(components=("web",))).notes == ("web gets the new value of secret key",)
    assert (await preview(revision=first.revision, cause="heal")).is_empty

    await harness.secrets.put("key", "first-value")
    assert sorted(deployed(await preview())) == ["mail", "web"], "the version is not derived from the value"


async def test_missing_variable_stores_only_values_of_required_ones(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web", env="{A: , B: }")))
    for settings in ({"web.env.A": "1", "web.env.DEBUG": "1", "web.replicas": "100"}, {"web.env.A": ""}):
        with pytest.raises(MissingVariable):
            await harness.deploy(ChangeRequest(app="shop", settings=settings))
        assert (await harness.store.apps.get("shop")).settings.values == {"web.env.A": "1"}


@pytest.mark.parametrize("fields", [{"cause": "scale", "revision": 1}, {"cause": "deploy"}])
async def test_refused_request_stores_nothing(
    harness: PlanningHarness, tmp_path: Path, fields: dict[str, Any]
) -> None:
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web", resources="{memory: 16Gi}")))
    await harness.deploy(ChangeRequest(app="shop"))
    with pytest.raises(InsufficientCapacity):
        await harness.deploy(ChangeRequest(app="shop", settings={"web.replicas": "100"}, **fields))
    assert (await harness.store.apps.get("shop")).settings == AppOverrides()
    assert [revision.number for revision in await harness.store.revisions.list("shop")] == [1]
    assert (await harness.deploy(ChangeRequest(app="shop"))).is_empty


async def test_refused_request_leaves_no_secret_and_no_port_claim(harness: PlanningHarness, tmp_path: Path) -> None:
    await harness.set_provider_status(one="active")
    web = server(secrets="{KEY: web/key}")
    source = application(tmp_path / "repository", web)
    await harness.import_and_analyze(source)
    await harness.plan(await harness.begin(ChangeRequest(app="shop", settings={"web.publish": "20001"})))
    ledger = harness.store.ledger
    assert await ledger.claim_port("one", "shop", "idle/1/tcp", (20_008, "tcp"))
    await harness.store.apps.create("other", GitSource(url=source.url), "")
    assert await ledger.claim_port("one", "other", "web/80/tcp", (20_009, "tcp"))
    before = (
        await ledger.list_ports("one"),
        await harness.secrets.names(),
        await harness.secrets.get("apps/shop/web/key"),
    )

    added = server("extra", secrets="{KEY: extra/key}"), server("zone")
    source.write("iarnet.yaml", render_manifest(web, *added)).commit()
    await harness.import_and_analyze(source)
    with pytest.raises(PortTaken):
        await harness.deploy(ChangeRequest(app="shop", settings={"web.publish": "20002", "zone.publish": "20009"}))
    after = (
        await ledger.list_ports("one"),
        await harness.secrets.names(),
        await harness.secrets.get("apps/shop/web/key"),
    )
    assert after == before


async def test_components_without_edges_share_a_provider(harness: PlanningHarness, tmp_path: Path) -> None:
    """Each of the two components fits on either provider, but together they fit on neither."""
    await harness.set_provider_status(one="active", two="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("a"), worker("b")))
    most = str((await harness.providers["one"].capacity()).total.memory_bytes * 2 // 3)
    with pytest.raises(InsufficientCapacity, match="host a, b"):
        await harness.deploy(ChangeRequest(app="shop", settings={"a.memory": most, "b.memory": most}))


@pytest.mark.parametrize("components", [(), ("new",)])
async def test_new_component_joins_running_ones(
    harness: PlanningHarness, tmp_path: Path, components: tuple[str, ...]
) -> None:
    await harness.set_provider_status(two="active")
    source = application(tmp_path / "repository", worker("old"))
    await harness.import_and_analyze(source)
    await harness.deploy(ChangeRequest(app="shop"))
    harness.providers["one"] = MemoryProvider(
        "one", home=OWNER, total=Resources(cpu_millis=64_000, memory_bytes=2**25)
    )
    await harness.set_provider_status(one="active")  # the better fit
    source.write("iarnet.yaml", render_manifest(worker("old"), worker("new"))).commit()
    await harness.import_and_analyze(source)
    plan = await harness.deploy(ChangeRequest(app="shop", components=components))
    assert [(op.component, op.provider_id) for op in plan.operations] == [("new", "two")]


async def test_host_port_is_released_once_its_component_has_left_the_provider(
    harness: PlanningHarness, tmp_path: Path
) -> None:
    async def list_claiming_providers() -> set[str]:
        return {provider_id for provider_id, _ in await harness.store.ledger.list_app_ports("shop")}

    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", server("web")))
    await harness.deploy(ChangeRequest(app="shop"))
    await harness.set_provider_status(one="unreachable", two="active")
    moved = await harness.deploy(ChangeRequest(app="shop", cause="migrate", revision=1, avoid_providers=("one",)))
    assert await list_claiming_providers() == {"one", "two"}, "the old instance may still bind its port"
    await harness.store.instances.delete("iarnet-shop-web-r1-0", "one")
    await harness.deploy(ChangeRequest(app="shop", cause="heal", revision=moved.revision))
    assert await list_claiming_providers() == {"two"}


async def test_peer_cannot_move_a_component_back_to_its_outdated_volume(
    harness: PlanningHarness, tmp_path: Path
) -> None:
    peer = harness.providers["two"]
    peer.info = peer.info.model_copy(update={"node_id": "peer"})
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("db", volumes="{data: /data}")))
    (operation,) = (await harness.deploy(ChangeRequest(app="shop"))).operations
    assert operation.spec

    await harness.set_provider_status(two="active")
    await harness.store.volumes.record([VolumeRecord(app="shop", key="db/data", provider_id="two")])
    await peer.deploy(operation.spec.model_copy(update={"name": "iarnet-shop-db-r9-0", "revision": 9, "epoch": 99}))
    plan = await harness.plan(await harness.begin(ChangeRequest(app="shop", cause="heal", revision=1)))
    assert [(kept.instance, kept.provider_id) for kept in plan.kept] == [(operation.instance, "one")]


@pytest.mark.parametrize("settings", [{"mial.remove": "true"}, {"web.needs.mial": "none"}])
async def test_misspelled_removal_is_refused(
    harness: PlanningHarness, tmp_path: Path, settings: dict[str, str]
) -> None:
    await harness.set_provider_status(one="active")
    await harness.import_and_analyze(application(tmp_path / "repository", worker("web"), worker("mail")))
    with pytest.raises(InvalidInput, match="'mial' does not exist") as refused:
        await harness.deploy(ChangeRequest(app="shop", settings=settings))
    assert "Did you mean 'mail'?" in refused.value.hint
    assert (await harness.store.apps.get("shop")).settings == AppOverrides()

    await harness.store.apps.set_overrides("shop", AppOverrides(values=settings))
    with pytest.raises(InvalidInput, match="'mial' does not exist"):
        await harness.deploy(ChangeRequest(app="shop"))
    assert (await harness.deploy(ChangeRequest(app="shop", settings=dict.fromkeys(settings, "")))).operations


@pytest.mark.parametrize("was_deployed", [True, False])
async def test_removal_outlives_its_component(harness: PlanningHarness, tmp_path: Path, was_deployed: bool) -> None:
    await harness.set_provider_status(one="active")
    source = application(tmp_path / "repository", worker("web"), worker("mail"))
    await harness.import_and_analyze(source)
    await harness.store.apps.set_overrides("shop", AppOverrides(values={"mail.remove": "true"}))
    if was_deployed:
        await harness.deploy(ChangeRequest(app="shop"))
    source.write("iarnet.yaml", render_manifest(worker("web"))).commit()
    await harness.import_and_analyze(source)
    plan = await harness.deploy(ChangeRequest(app="shop"))
    assert [each.component for each in (*plan.operations, *plan.kept)] == ["web"]
