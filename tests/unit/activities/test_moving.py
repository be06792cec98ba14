"""What ran runs again, and nothing newer: elsewhere when its provider is lost, or as often as somebody wants."""

from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, cast

import pytest
from temporalio.client import Client
from temporalio.testing import ActivityEnvironment

from activities.analysis import Analyzing
from activities.deployments import Recording
from activities.node_selection import always, among_several
from activities.planning import Planning
from activities.prepare.host_ports import HostPorts
from activities.prepare.revisions import Revising
from activities.sources import Sourcing
from activities.watches import Watching
from api.views.apps import compose, known
from iarnet.analysis.corrections import apply_corrections
from iarnet.analysis.engine import analyze
from iarnet.analysis_service.local import BuiltIn
from iarnet.builds.unavailable import AbsentBuilder
from iarnet.errors import InsufficientCapacity, InvalidInput, MissingVariable, ProviderUnavailable
from iarnet.gateway.noop import Direct
from iarnet.models.activity_io import FinishInput, PrepareInput
from iarnet.models.app import AppOverrides, AppStatus
from iarnet.models.placement import Placement
from iarnet.models.plan import Cause, Plan
from iarnet.models.provider import ProviderHealth, ProviderState, ProviderStatus
from iarnet.models.source import GitSource
from iarnet.models.traffic import Endpoint
from iarnet.models.workflow_io import (
    AnalyzeRequest,
    BeginInput,
    ChangeRequest,
    ComponentProgress,
    DeploymentStatus,
    ImportRequest,
    Progress,
    SelectRequest,
)
from iarnet.monitoring.provider_monitor import ProviderMonitor
from iarnet.monitoring.registry import NodeMonitors
from iarnet.providers.base import Provider
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.providers.registry import ProviderRegistry
from iarnet.secrets.sealed import MemoryRows, SealedSecrets
from iarnet.sources.git import GitSources
from iarnet.store.sql import SqlStore
from tests.e2e.busybox import application, described, worker
from tests.e2e.repository import Repository, repository
from tests.stores import new_store
from workers.wiring.gateways import NodeGateways

OWNER = "here"


def clock() -> datetime:
    return datetime.now(UTC)


async def unnamed(host: str) -> None:
    raise AssertionError(f"{host} is nobody's")


def unwatched(provider: Provider) -> ProviderMonitor:
    raise AssertionError(f"nobody watches {provider}")


class Asked:
    """Stands for Temporal's client: the changes that were to begin, and their revisions."""

    def __init__(self) -> None:
        self.changes: list[tuple[str, int | None]] = []

    async def start_workflow(self, kind: str, request: ChangeRequest, **_: Any) -> None:
        self.changes.append((kind, request.revision))


class World:
    """Two providers, a store, and the activities between a request and its plan."""

    def __init__(self, store: SqlStore, directory: Path) -> None:
        self.store = store
        self.secrets = secrets = SealedSecrets(MemoryRows(), b"k" * 32)
        self.sources = GitSources(directory / "objects", allow_file=True)
        self.registry = ProviderRegistry(node=OWNER, owner=OWNER, secrets=secrets)
        self.providers = {id: MemoryProvider(id, home=OWNER, owner=OWNER) for id in ("one", "two")}
        for provider in self.providers.values():
            self.registry.add(provider)
        self.sourcing = Sourcing(store, self.sources, secrets, AbsentBuilder(), clock)
        self.revising = Revising(store, self.sources, secrets, lambda *_: "", apply_corrections, clock)
        ports = HostPorts(store.ledger, range(20_000, 20_010))
        self.planning = Planning(store, self.registry, ports, self.revising, OWNER, OWNER, clock)
        self.recording = Recording(store, always(OWNER), "localhost", clock, unnamed)
        self.run = ActivityEnvironment().run

    async def see(self, **statuses: ProviderStatus) -> None:
        """What the monitors would have recorded."""
        for id, status in statuses.items():
            provider = self.providers[id]
            health = ProviderHealth(reachable=status == "active")
            state = ProviderState(
                info=provider.info, status=status, capacity=await provider.capacity(), health=health, seen_at=clock()
            )
            await self.store.providers.save_state(state)

    async def bring(self, source: Repository) -> None:
        await self.run(self.sourcing.import_source, ImportRequest(app="shop", git=GitSource(url=source.url)))
        await self.run(
            Analyzing(self.store, BuiltIn(self.sources, analyze)).analyze_source, AnalyzeRequest(app="shop")
        )

    async def asked_for(self, cause: Cause) -> tuple[str, int | None]:
        """The change that begins when a watch, or a node that starts, asks for one."""
        asked = Asked()
        monitors, gateways = NodeMonitors(unwatched), NodeGateways(Direct())
        client = cast(Client, asked)
        watching = Watching(self.store, self.registry, monitors, gateways, client, self.secrets, clock)
        assert await watching.start_change(ChangeRequest(app="shop", cause=cause, fetch=False))
        [change] = asked.changes
        return change

    async def begin(self, request: ChangeRequest, **more: Any) -> PrepareInput:
        begin = BeginInput(app="shop", cause=request.cause, workflow_id="change.shop", run_id=str(clock()))
        return PrepareInput(deployment=await self.run(self.recording.begin_change, begin), request=request, **more)

    async def plan(self, asked: PrepareInput) -> Plan:
        return await self.run(self.planning.prepare_change, asked)

    async def carry_out(self, request: ChangeRequest) -> Plan:
        """Plan it, and do what the plan says, as a change does."""
        asked = await self.begin(request)
        deployment, plan = asked.deployment, await self.plan(asked)
        for operation in plan.operations:
            assert operation.kind == "deploy"
            assert operation.spec
            await self.store.instances.intend(operation.spec, operation.provider_id)
            made = await self.registry.get(operation.provider_id).deploy(operation.spec)
            await self.store.instances.record(made)
        rows = [
            ComponentProgress(component=op.component, phase="healthy", provider_id=op.provider_id)
            for op in plan.operations
        ]
        progress = Progress(app="shop", revision=plan.revision, components=tuple(rows))
        await self.run(
            self.recording.finish_change,
            FinishInput(deployment=deployment, kind="deploy", status="succeeded", progress=progress),
        )
        return plan


@pytest.fixture
async def world(tmp_path: Path) -> AsyncIterator[World]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    yield World(store, tmp_path)
    await store.aclose()


async def deploy_and_import_another(world: World, tmp_path: Path) -> None:
    """A commit that nobody deploys."""
    source = application(tmp_path / "repository", worker("web"))
    await world.bring(source)
    await world.carry_out(ChangeRequest(app="shop"))
    source.write("iarnet.yaml", described(worker("newer"))).commit()
    await world.bring(source)


async def test_what_ran_on_a_lost_provider_moves_as_it_was(world: World, tmp_path: Path) -> None:
    await world.see(one="active")
    await deploy_and_import_another(world, tmp_path)

    await world.see(one="unreachable", two="active")
    moved = await world.carry_out(ChangeRequest(app="shop", cause="migrate", avoid_providers=("one",)))
    assert [(op.component, op.provider_id, op.instance) for op in moved.operations] == [
        ("web", "two", "iarnet-shop-web-r2-0")
    ]
    assert "iarnet-shop-web-r1-0 stays on one" in moved.notes[0]
    states = {(i.name, i.provider_id) for i in await world.store.instances.list(app="shop")}
    assert states == {("iarnet-shop-web-r1-0", "one"), ("iarnet-shop-web-r2-0", "two")}

    await world.see(one="active")
    request = ChangeRequest(app="shop", cause="heal", revision=moved.revision)
    plan = await world.plan(await world.begin(request))
    assert [(op.kind, op.instance, op.provider_id) for op in plan.operations] == [
        ("remove", "iarnet-shop-web-r1-0", "one")
    ], "what was left behind goes when its provider is back"
    assert [kept.instance for kept in plan.kept] == ["iarnet-shop-web-r2-0"]


async def test_going_back_to_what_may_still_run_on_a_lost_provider_makes_no_twin_of_it(
    world: World, tmp_path: Path
) -> None:
    await world.see(one="active")
    source = application(tmp_path / "repository", worker("web"))
    await world.bring(source)
    await world.carry_out(ChangeRequest(app="shop"))
    await world.see(one="unreachable", two="active")
    back = await world.carry_out(ChangeRequest(app="shop", cause="rollback", revision=1))
    assert [(op.provider_id, op.instance) for op in back.operations] == [("two", "iarnet-shop-web-r2-0")]
    await world.see(one="active")
    healed = ChangeRequest(app="shop", cause="heal", revision=back.revision)
    plan = await world.plan(await world.begin(healed))
    assert [(op.kind, op.instance, op.provider_id) for op in plan.operations] == [
        ("remove", "iarnet-shop-web-r1-0", "one")
    ]


async def test_what_ran_is_started_and_scaled_as_it_was(world: World, tmp_path: Path) -> None:
    """A commit that was only imported, and a setting that nobody has deployed, wait for a deployment."""
    await world.see(one="active")
    await deploy_and_import_another(world, tmp_path)
    await world.store.apps.set_settings("shop", AppOverrides(values={"web.env.LATER": "1"}))

    started = await world.carry_out(ChangeRequest(app="shop", cause="start", revision=1))
    assert (started.revision, [kept.instance for kept in started.kept]) == (1, ["iarnet-shop-web-r1-0"])
    assert (await world.store.apps.get("shop")).settings.values == {"web.env.LATER": "1"}

    more = ChangeRequest(app="shop", cause="scale", revision=1, settings={"web.replicas": "2"})
    scaled = await world.carry_out(more)
    assert [kept.instance for kept in scaled.kept] == ["iarnet-shop-web-r1-0"], "nothing else has changed"
    assert [op.instance for op in scaled.operations] == ["iarnet-shop-web-r2-1"]
    assert (await world.store.apps.get("shop")).settings.values == {"web.env.LATER": "1", "web.replicas": "2"}


async def test_scaling_down_makes_anew_what_hangs_before_what_answers_goes(world: World, tmp_path: Path) -> None:
    await world.see(one="active")
    await world.bring(application(tmp_path / "repository", worker("web", replicas="2")))
    two = await world.carry_out(ChangeRequest(app="shop"))
    for name in (f"iarnet-shop-web-r1-{replica}" for replica in (0, 1)):
        endpoint = Endpoint(app="shop", component="web", instance=name, provider_id="one", address="192.0.2.1")
        await world.store.traffic.put_endpoint(endpoint)
    await world.store.traffic.set_endpoint_state("iarnet-shop-web-r1-0", "suspended")

    fewer = ChangeRequest(app="shop", cause="scale", revision=two.revision, settings={"web.replicas": "1"})
    plan = await world.plan(await world.begin(fewer))
    assert [(op.kind, op.instance) for op in plan.operations] == [
        ("deploy", "iarnet-shop-web-r2-0"),
        ("commit", ""),
        ("remove", "iarnet-shop-web-r1-0"),
        ("remove", "iarnet-shop-web-r1-1"),
    ]


@pytest.mark.parametrize("cause", ["heal", "recover"])
async def test_a_watch_asks_for_what_ran(world: World, tmp_path: Path, cause: Cause) -> None:
    await world.see(one="active")
    await world.bring(application(tmp_path / "repository", worker("web")))
    await world.carry_out(ChangeRequest(app="shop"))
    assert await world.asked_for(cause) == ("DeployApp", 1)


async def test_where_nothing_ever_came_up_a_watch_asks_for_what_was_tried(world: World, tmp_path: Path) -> None:
    await world.see(one="active")
    source = application(tmp_path / "repository", worker("web"))
    await world.bring(source)
    await world.plan(await world.begin(ChangeRequest(app="shop")))
    source.write("iarnet.yaml", described(worker("newer"))).commit()
    await world.bring(source)
    assert await world.asked_for("heal") == ("DeployApp", 1)
    moved = await world.plan(await world.begin(ChangeRequest(app="shop", cause="migrate")))
    assert {op.component for op in moved.operations} == {"web"}


async def test_what_a_deployment_has_left_out_nobody_else_brings(world: World, tmp_path: Path) -> None:
    """`api` has changed, `old` is gone and `new` has come."""

    async def operations(**asked: Any) -> list[tuple[str, str]]:
        plan = await world.plan(await world.begin(ChangeRequest(app="shop", **asked)))
        return [(op.kind, op.component) for op in plan.operations if op.component]

    await world.see(one="active")
    source = application(tmp_path / "repository", worker("api"), worker("old"))
    await world.bring(source)
    await world.carry_out(ChangeRequest(app="shop"))
    source.write("iarnet.yaml", described(worker("api", "sleep 2"), worker("web"), worker("new"))).commit()
    await world.bring(source)
    part = (await world.carry_out(ChangeRequest(app="shop", components=("web",)))).revision
    first, second = [await world.store.facts.revision("shop", number) for number in (1, part)]
    assert first
    assert second
    assert [second.tree_of(name) for name in ("api", "old", "web")] == [first.tree, first.tree, second.tree]

    assert await operations(cause="heal", revision=part) == []
    for name in ("web", "api", "old"):
        more = {f"{name}.replicas": "2"}
        assert await operations(cause="scale", revision=part, settings=more) == [("deploy", name)]
    for key, value in (("new.replicas", "1"), ("api.image", "other"), ("api.replicas", "")):
        with pytest.raises(InvalidInput, match="was left out"):
            await operations(cause="fork", revision=part, settings={key: value})
    assert [c.name for c in compose(await known(world.store, await world.store.apps.get("shop"), {})).components] == [
        "api",
        "web",
        "old",
        "new",
    ]
    await world.store.apps.set_settings("shop", AppOverrides())
    assert {*await operations()} == {("deploy", "api"), ("deploy", "new"), ("remove", "api"), ("remove", "old")}


async def test_data_stays_where_it_is_whatever_was_tried_in_vain(world: World, tmp_path: Path) -> None:
    async def planned(*components: tuple[str, str], **asked: Any) -> Plan:
        source.write("iarnet.yaml", described(*components)).commit()
        await world.bring(source)
        return await world.plan(await world.begin(ChangeRequest(app="shop", **asked)))

    await world.see(one="active")
    source = application(tmp_path / "repository", worker("db", volumes="['data:/data']"))
    await world.bring(source)
    await world.carry_out(ChangeRequest(app="shop"))
    await planned(worker("mistake"))
    renamed = worker("store", volumes="['data:/data']")
    plan = await planned(renamed)
    assert [v.owner_component for op in plan.operations if op.spec for v in op.spec.volumes] == ["db"]
    with pytest.raises(InvalidInput, match="store takes over the data of db"):
        await planned(renamed, components=("store",))


async def test_who_comes_back_has_the_data_that_it_had_taken_over(world: World, tmp_path: Path) -> None:
    await world.see(one="active")
    source = application(tmp_path / "repository", worker("web"))
    for names in ((), ("db",), ("store",), (), ("store",)):
        holders = (worker(name, volumes="['data:/data']") for name in names)
        source.write("iarnet.yaml", described(worker("web"), *holders)).commit()
        await world.bring(source)
        asked = await world.begin(ChangeRequest(app="shop"))
        plan = await world.plan(asked)
        progress = Progress(app="shop", revision=plan.revision)
        outcome = FinishInput(deployment=asked.deployment, kind="deploy", status="succeeded", progress=progress)
        await world.run(world.recording.finish_change, outcome)
    assert [v.owner_component for op in plan.operations if op.spec for v in op.spec.volumes] == ["db"]


@pytest.mark.parametrize("asked", ["heal", "recover", "migrate"])
@pytest.mark.parametrize(("lost", "told"), [("stop", []), ("delete", ["deletion.lost"])])
async def test_what_was_to_end_is_not_brought_back_when_its_change_is_lost(
    world: World, tmp_path: Path, asked: Cause, lost: Cause, told: list[str]
) -> None:
    """Its run was terminated, or Temporal's data is gone."""
    await world.see(one="active")
    await world.bring(application(tmp_path / "repository", worker("web")))
    await world.carry_out(ChangeRequest(app="shop"))
    await world.run(
        world.recording.begin_change, BeginInput(app="shop", cause=lost, workflow_id="change.shop", run_id="lost")
    )
    assert await world.asked_for(asked) == ("StopApp", None)
    events = [event for event in await world.store.facts.events("shop") if event.kind.startswith("deletion.")]
    assert [event.kind for event in events] == told
    assert all("iarnet delete shop" in event.message for event in events)


async def test_what_was_forgotten_is_taken_up_by_the_node_that_has_it(world: World, tmp_path: Path) -> None:
    """Among several, whoever begins the change."""
    await world.see(one="active")
    await world.bring(application(tmp_path / "repository", worker("web")))
    await world.carry_out(ChangeRequest(app="shop"))
    world.providers["two"] = MemoryProvider("two", home="another")
    await world.see(two="active")
    whose = among_several("another", world.store, clock)
    assert (await whose("shop"), await whose("")) == (OWNER, "another")
    await world.store.instances.forget("iarnet-shop-web-r1-0")
    assert await whose("shop") == OWNER


async def test_where_it_would_run_is_known_before_it_is_deployed(world: World, tmp_path: Path) -> None:
    await world.see(one="active")
    await world.bring(application(tmp_path / "repository", worker("web")))
    placed: Placement = await world.run(world.planning.select_providers, SelectRequest(app="shop", reserve=True))
    assert [(a.component, a.provider_id) for a in placed.assignments] == [("web", "one")]
    assert await world.store.facts.revisions("shop") == []


async def test_a_change_ends_with_a_note_about_a_port_that_somebody_else_has(world: World) -> None:
    class Hindered(Direct):
        async def closed(self, app: str = "") -> dict[str, str]:
            return {f"{app}/web/80/tcp": "its port 20000 is not opened"}

    await world.store.apps.create("shop", GitSource(url="https://example.org/shop.git"))
    recording = Recording(world.store, always(OWNER), "localhost", clock, unnamed, Hindered())
    begin = BeginInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="1")
    deployment = await world.run(recording.begin_change, begin)
    outcome = FinishInput(
        deployment=deployment, kind="stop", status="succeeded", progress=Progress(app="shop"), notes=("a",)
    )
    ended = await world.run(recording.finish_change, outcome)
    assert ended.notes == ("a", "shop/web/80/tcp: its port 20000 is not opened")


async def test_nowhere_to_go_is_said(world: World, tmp_path: Path) -> None:
    await world.see(one="active")
    await world.bring(application(tmp_path / "repository", worker("web")))
    await world.carry_out(ChangeRequest(app="shop"))
    await world.see(one="unreachable")
    with pytest.raises(InsufficientCapacity):
        await world.carry_out(ChangeRequest(app="shop", cause="migrate", avoid_providers=("one",)))
    assert [i.name for i in await world.store.instances.list(app="shop")] == ["iarnet-shop-web-r1-0"]


async def test_what_was_written_down_and_never_came_to_be_is_undone(world: World, tmp_path: Path) -> None:
    """A change that is cancelled in between has made a row and no instance."""
    await world.see(one="active")
    await world.bring(application(tmp_path / "repository", worker("web")))
    asked = await world.begin(ChangeRequest(app="shop"))
    plan = await world.plan(asked)
    begun = next(op for op in plan.operations if op.spec)
    assert begun.spec
    await world.store.instances.intend(begun.spec, begun.provider_id)

    undo = asked.model_copy(update={"kind": "stop", "compensation": True})
    undone = await world.plan(undo)
    assert [(op.kind, op.instance) for op in undone.operations] == [("remove", begun.instance), ("release", "")]


async def test_the_way_back_waits_for_the_only_provider(world: World, tmp_path: Path) -> None:
    """It is starting again. Without room elsewhere nothing else can be done."""
    await world.see(one="active")
    await world.bring(application(tmp_path / "repository", worker("web")))
    await world.carry_out(ChangeRequest(app="shop"))
    back = await world.begin(ChangeRequest(app="shop", revision=1), compensation=True, reverted_revision=2)
    await world.see(one="unreachable")
    with pytest.raises(ProviderUnavailable, match="No provider can take web") as caught:
        await world.plan(back)
    assert caught.value.where == "one"
    elsewhere = back.request.model_copy(update={"avoid_providers": ("one",)})
    with pytest.raises(InsufficientCapacity):
        await world.plan(back.model_copy(update={"request": elsewhere}))
    await world.see(one="active")
    plan = await world.plan(back)
    assert [kept.instance for kept in plan.kept] == ["iarnet-shop-web-r1-0"]


@pytest.mark.parametrize(
    ("status", "planned", "after"),
    [("cancelled", True, "stopped"), ("rolled-back", True, "stopped"), ("cancelled", False, "failed")],
)
async def test_a_first_deployment_that_was_undone_without_its_provider_does_not_run(
    world: World, tmp_path: Path, status: DeploymentStatus, planned: bool, after: AppStatus
) -> None:
    """What is left of it there goes when that is back. Before it had a plan, it is of one that failed."""
    await world.see(one="active")
    await world.bring(application(tmp_path / "repository", worker("web")))
    asked = await world.begin(ChangeRequest(app="shop"))
    plan = await world.plan(asked)
    await world.store.instances.intend(next(op.spec for op in plan.operations if op.spec), "one")
    progress = Progress(app="shop", revision=plan.revision if planned else 0)
    outcome = FinishInput(deployment=asked.deployment, kind="deploy", status=status, progress=progress)
    await world.run(world.recording.finish_change, outcome)
    assert (await world.store.apps.get("shop")).status == after


async def test_who_reads_that_a_change_has_ended_knows_what_runs(
    world: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    finish, seen = world.store.facts.finish, list[int]()

    async def finished(*given: Any) -> None:
        seen.append((await world.store.apps.get("shop")).revision)
        await finish(*given)

    monkeypatch.setattr(world.store.facts, "finish", finished)
    await world.see(one="active")
    await world.bring(application(tmp_path / "repository", worker("web")))
    await world.carry_out(ChangeRequest(app="shop"))
    assert seen == [1]


async def test_the_end_is_recorded_of_a_change_whose_app_went_with_its_import(world: World) -> None:
    source = GitSource(url="https://example.org/gone.git")
    begun = await world.store.facts.begin(
        BeginInput(app="gone", cause="deploy", workflow_id="change.gone", run_id="r", git=source)
    )
    assert await world.store.apps.discard(await world.store.apps.get("gone"), "r")
    outcome = FinishInput(deployment=begun, kind="deploy", status="failed", progress=Progress(app="gone"))
    await world.run(world.recording.finish_change, outcome)
    assert (await world.store.facts.deployment(begun.id)).status == "failed"


async def test_what_is_missing_may_be_given_one_by_one(world: World, tmp_path: Path) -> None:
    await world.see(one="active")
    needs = "services:\n  web:\n    image: busybox:stable\n    environment: {A: '${A:?}', B: '${B:?}'}\n"
    await world.bring(repository(tmp_path / "repository", compose_DOT_yaml=needs))
    with pytest.raises(MissingVariable) as refused:
        await world.carry_out(ChangeRequest(app="shop"))
    assert "--set web.env.A=VALUE --set web.env.B=VALUE" in refused.value.hint
    with pytest.raises(MissingVariable, match="web needs B,"):
        await world.carry_out(ChangeRequest(app="shop", settings={"web.env.A": "1"}))
    assert (await world.carry_out(ChangeRequest(app="shop", settings={"web.env.B": "2"}))).operations
