"""Applications across providers: what moves when one is lost, what waits, and that a singleton never runs twice."""

import random
from collections.abc import AsyncIterator
from contextlib import nullcontext, suppress
from pathlib import Path
from typing import Any

import pytest

from activities.errors import to_deployment_failure
from activities.instance_recovery import RecoveryActivities
from activities.instances import InstanceActivities
from api.views.app_list import load_app_list
from api.views.apps import AppView, build_app_view, load_app_records
from iarnet.errors import IarnetError, InsufficientCapacity, InvalidComponent, StopUnconfirmed, VolumeUnavailable
from iarnet.models.activity_io import FinishChangeInput, OperationInput, RestartInput
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.plan import Operation, Plan
from iarnet.models.provider import ProviderStatus
from iarnet.models.traffic import Service
from iarnet.models.workflow_io import ChangeRequest
from iarnet.monitoring.lost_providers import load_reported_records
from iarnet.planning.port_handover import filter_in_dependency_order
from iarnet.providers.builds.unavailable_builder import UnavailableImageBuilder
from iarnet.providers.memory.provider import MemoryProvider
from iarnet.store.sql import SqlStore
from iarnet.traffic.gateway.noop import NoopGateway
from iarnet.traffic.published_ports import load_published_ports
from tests.support.node.busybox import application, server, worker
from tests.support.stores import new_store
from tests.unit.activities.test_planning import OWNER, PlanningHarness, clock
from tests.workflows.release_harness import NoopGateways

DB = worker("db", volumes="['data:/data']", ports="[5432]")
CLOCK = worker("clock", singleton="true")
WEB = worker("web", ports="[8080]")


class Cluster(PlanningHarness):
    """The providers `one`, `two` and `three` with tunnels, on which the real activities execute plans.

    Every step checks that `clock` runs at most once, until a change is forced.
    """

    def __init__(self, store: SqlStore, directory: Path) -> None:
        super().__init__(store, directory)
        self.providers["three"] = MemoryProvider("three", home=OWNER, owner=OWNER)
        self.registry.add(self.providers["three"])
        self._directory = directory
        self._was_forced = False
        for id, provider in self.providers.items():
            self.set_info(
                id, capabilities=provider.info.capabilities.model_copy(update={"gateway": True, "tunnels": True})
            )
        shared: tuple[Any, Any, Any, Any, Any] = (
            store,
            self.registry,
            UnavailableImageBuilder(),
            NoopGateways(),
            lambda *_: nullcontext(),
        )
        self._instances = InstanceActivities(*shared)
        self.recovery = RecoveryActivities(*shared, self._instances.removal_locks, self.secrets, clock)

    def set_info(self, id: str, **fields: Any) -> None:
        self.providers[id].info = self.providers[id].info.model_copy(update=fields)

    async def start(self, *components: tuple[str, str], **settings: str) -> Plan:
        """Deploy while only `one` is known, then add the other providers."""
        await self.set_provider_status(one="active")
        await self.import_components(*components)
        plan = await self.change(settings=settings)
        await self.set_provider_status(two="active", three="active")
        return plan

    async def import_components(self, *components: tuple[str, str]) -> None:
        await self.import_and_analyze(application(self._directory / "repository", *components))

    async def lose(self, id: str) -> Plan:
        await self._set_status(id, "unreachable")
        self.providers[id].disconnect()
        return await self.change(cause="migrate", avoid_providers=(id,))

    async def restore(self, id: str) -> Plan:
        self.providers[id].reconnect()
        await self._set_status(id, "active")
        return await self.change(cause="heal", revision=(await self.store.apps.get("shop")).revision)

    async def change(self, **fields: Any) -> Plan:
        """Plan and execute a change, starting each operation as early as the plan allows, and record its result."""
        prepare = await self.begin(ChangeRequest(app="shop", **fields))
        self._was_forced |= prepare.request.force
        finish = {"deployment": prepare.deployment, "kind": "deploy", "progress": DeploymentProgress(app="shop")}
        try:
            plan = await self.plan(prepare)
            assert len({op.id for op in plan.operations}) == len(plan.operations)
            pending = sorted(filter_in_dependency_order(plan.operations, bool), key=lambda op: op.kind == "remove")
            while pending:
                waiting = {op.id for op in pending}
                pending.remove(operation := next(op for op in pending if waiting.isdisjoint(op.after)))
                await self._execute(operation, prepare.deployment.epoch)
        except IarnetError as error:
            failed = FinishChangeInput(**finish, status="failed", failure=to_deployment_failure(error))
            await self.run(self.records.finish_change, failed)
            raise
        finish["progress"] = DeploymentProgress(app="shop", revision=plan.revision)
        await self.run(self.records.finish_change, FinishChangeInput(**finish, status="succeeded"))
        return plan

    def locate(self, component: str) -> list[str]:
        """Return the provider of each running instance, whether it is reachable or not."""
        found = (i for provider in self.providers.values() for _, i in provider.snapshot())
        return sorted(i.provider_id for i in found if i.component == component and i.state == "running")

    async def view(self) -> AppView:
        return build_app_view(await load_app_records(self.store, await self.store.apps.get("shop")))

    async def _set_status(self, id: str, status: ProviderStatus) -> None:
        await self.set_provider_status(**{id: status})

    async def _execute(self, op: Operation, epoch: int) -> None:
        op_input = OperationInput(app="shop", deployment_id="", epoch=epoch, operation=op)
        if op.kind in ("serve", "release"):
            location = {
                "app": "shop",
                "provider_id": op.provider_id,
                "address": "10.210.0.1",
                "subnet": "10.210.0.0/26",
            }
            services = [Service(**dict(port), **location) for port in op.serves]
            await self.store.traffic.set_services("shop", op.provider_id, services)
        if op.kind == "deploy":
            if op.spec and op.spec.kind == "job":
                await self.providers[op.provider_id].deploy(op.spec)
                self.providers[op.provider_id].exit_instance(op.instance)
            await self.run(self._instances.deploy_instance, op_input)
        if op.kind == "remove":
            await self.run(self._instances.remove_instance, op_input)
        assert self._was_forced or len(self.locate("clock")) <= 1


@pytest.fixture
async def cluster(tmp_path: Path, instant_readiness: None) -> AsyncIterator[Cluster]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    yield Cluster(store, tmp_path)
    await store.aclose()


async def test_stateless_components_move_while_the_others_wait(cluster: Cluster) -> None:
    await cluster.start(DB, CLOCK, WEB)
    await cluster.lose("one")
    assert [cluster.locate(name) for name in ("db", "clock", "web")] == [["one"], ["one"], ["one", "three"]]
    view = await cluster.view()
    waiting = {c.name: c.detail for c in view.components if c.state == "degraded"}
    assert (view.status, set(waiting)) == ("degraded", {"db", "clock"})
    assert "provider one, which has its volume db/data" in waiting["db"]
    assert "`iarnet deploy shop --no-fetch --force`" in waiting["clock"]

    await cluster.change(settings={"web.replicas": "2"})
    assert (await cluster.view()).status == "degraded"
    with pytest.raises(VolumeUnavailable):
        await cluster.change(settings={"db.env.A": "1"})
    with pytest.raises(StopUnconfirmed):
        await cluster.change(restart=("clock",))

    await cluster.restore("one")
    assert [cluster.locate(name) for name in ("db", "clock", "web")] == [["one"], ["one"], ["three", "three"]]
    assert (await cluster.view()).status == "running"


async def test_without_tunnels_the_whole_application_waits(cluster: Cluster) -> None:
    cluster.set_info(
        "one", capabilities=cluster.providers["one"].info.capabilities.model_copy(update={"tunnels": False})
    )
    await cluster.start(CLOCK, WEB)
    with pytest.raises(StopUnconfirmed):
        await cluster.lose("one")
    assert ((await cluster.view()).status, cluster.locate("web")) == ("degraded", ["one"])


async def test_forced_replacement_is_not_undone_when_the_provider_returns(cluster: Cluster) -> None:
    await cluster.start(DB, CLOCK)
    await cluster.lose("one")
    forced = await cluster.change(force=True)
    assert [note.split(":")[1] for note in forced.notes if note.startswith("warning")] == [
        " db starts without its volume db/data",
        " clock may run twice",
    ]
    assert (await cluster.view()).status == "running"
    assert len((await cluster.change()).kept) == 2, "the next change needs no force"

    cluster.providers["one"].reconnect()
    for name in ("db", "clock"):
        instance = f"iarnet-shop-{name}-r1-0"
        cluster.providers["one"].exit_instance(instance, 137)
        died = RestartInput(app="shop", component=name, instance=instance, provider_id="one", reason="died")
        assert (await cluster.run(cluster.recovery.restart_instance, died)).outcome == "ignored"
    await cluster.restore("one")
    assert (cluster.providers["one"].snapshot(), cluster.locate("db")) == ([], ["three"])
    assert {volume.provider_id for volume in await cluster.store.volumes.list("shop")} == {"one", "three"}


async def test_healing_does_not_restart_what_a_change_has_just_recreated(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    await cluster.start(WEB)
    provider = cluster.providers["one"]
    [(spec, _)] = provider.snapshot()
    provider.remove_externally(spec.name)
    await cluster.store.apps.set_status("shop", "deploying")
    recreated = []

    async def recreate(*_: object) -> None:
        recreated.append(await provider.deploy(spec))

    # Traffic is suspended after the instance was found missing, and before it is started.
    monkeypatch.setattr(NoopGateway, "suspend_endpoint", recreate)
    died = RestartInput(app="shop", component="web", instance=spec.name, provider_id="one", reason="died")
    await cluster.run(cluster.recovery.restart_instance, died)
    assert [instance.started_at for _, instance in provider.snapshot()] == [recreated[0].started_at]


async def test_second_force_returns_to_the_newer_data(cluster: Cluster) -> None:
    await cluster.start(DB)
    await cluster.set_provider_status(one="unreachable")
    await cluster.change(force=True, settings={"db.placement.provider": "two"})
    await cluster.change(settings={"db.replicas": "0", "db.placement.provider": ""})
    await cluster.change(force=True, settings={"db.replicas": "1"})
    assert cluster.locate("db") == ["one", "two"]


async def test_finished_job_does_not_run_again_while_its_database_waits(cluster: Cluster) -> None:
    await cluster.start(DB, WEB, worker("seed", kind="job", needs="[db]"))
    assert [op.component for op in (await cluster.lose("one")).operations if op.kind == "deploy"] == ["web"]


async def test_spread_replicas_fail_over_and_return(cluster: Cluster) -> None:
    first = await cluster.start(worker("web", replicas="3", placement="{spread: true}"))
    assert first.notes == ("warning: web is not spread: only one node can run it",)
    await cluster.change()
    assert cluster.locate("web") == ["one", "three", "two"]
    await cluster.lose("two")
    assert len(cluster.locate("web")) == 4
    assert [op.kind for op in (await cluster.restore("two")).operations] == ["remove"]
    assert cluster.locate("web") == ["one", "three", "two"]


async def test_status_does_not_count_a_lost_provider(cluster: Cluster) -> None:
    await cluster.start(server(), worker("api", replicas="2", placement="{spread: true, provider: [one, three]}"))
    await cluster.change()
    assert ((await cluster.view()).problems, cluster.locate("api")) == ((), ["one", "three"])
    assert (await cluster.view()).addresses

    await cluster.set_provider_status(one="unreachable")
    view = await cluster.view()
    assert (view.status, view.addresses, await load_published_ports(cluster.store, "shop")) == ("degraded", {}, [])
    listed = await load_app_list(
        cluster.store, None, search="", statuses=["degraded"], order="name", offset=0, limit=1
    )
    assert (listed.total, listed.counts["running"]) == (1, 0)

    await cluster.lose("one")
    view = await cluster.view()
    states = {c.name: sorted((i.state, i.provider_id) for i in c.instances) for c in view.components}
    assert states["api"] == [("running", "three"), ("running", "three"), ("unknown", "one")]
    assert states["web"] == [("running", "three"), ("unknown", "one")]
    assert (view.status, [c.provider_id for c in view.components]) == ("running", ["three", "three"])
    assert [(each.code, each.component) for each in view.problems] == [("provider-lost", ""), ("not-spread", "api")]
    assert "provider one is unreachable" in view.problems[0].message
    records = await load_reported_records(cluster.store)
    assert {each.instance.state for each in records if each.instance.provider_id == "one"} == {"unknown"}

    await cluster.restore("one")
    assert (await cluster.view()).problems == ()


async def test_spreading_is_refused_without_tunnels(cluster: Cluster) -> None:
    cluster.set_info(
        "two", capabilities=cluster.providers["two"].info.capabilities.model_copy(update={"tunnels": False})
    )
    await cluster.set_provider_status(one="active", two="active")
    await cluster.import_components(worker("web", replicas="2", placement="{spread: true}"))
    with pytest.raises(InsufficientCapacity, match=r"cannot be spread.*these have none: two"):
        await cluster.change()


async def test_generated_secret_goes_only_to_trusted_providers(cluster: Cluster) -> None:
    cluster.set_info("two", node_id="n2", trusted_with_secrets=False)
    await cluster.start(worker("db", secrets="{PASSWORD: db/password}"), WEB)
    with pytest.raises(InsufficientCapacity, match="`iarnet network trust add n2`"):
        await cluster.change(settings={"db.placement.provider": "two"})
    await cluster.change(settings={"web.placement.provider": "two"})
    assert (cluster.locate("db"), cluster.locate("web")) == (["one"], ["two"])


async def test_component_cannot_leave_its_data(cluster: Cluster) -> None:
    await cluster.start(DB)
    with pytest.raises(InsufficientCapacity, match="db is pinned to one: its volume db/data is there"):
        await cluster.change(settings={"db.placement.provider": "two"})


async def test_singleton_has_one_replica(cluster: Cluster) -> None:
    with pytest.raises(InvalidComponent, match="is a singleton"):
        await cluster.start(worker("clock", singleton="true", replicas="2"))


async def test_unused_provider_is_neither_asked_nor_released(cluster: Cluster) -> None:
    await cluster.start(WEB)
    cluster.providers["two"].disconnect()  # still recorded as active, so any call fails the plan
    plan = await cluster.plan(
        await cluster.begin(ChangeRequest(app="shop", cause="delete", keep_data=False), kind="delete")
    )
    assert [(op.kind, op.provider_id) for op in plan.operations] == [("remove", "one"), ("release", "one")]


async def test_singleton_stops_before_it_starts_elsewhere(cluster: Cluster) -> None:
    await cluster.start(CLOCK)
    await cluster.change(settings={"clock.env.A": "1"})
    await cluster.change(settings={"clock.placement.provider": "two"})
    assert cluster.locate("clock") == ["two"]


@pytest.mark.parametrize("seed", range(3))
async def test_singleton_never_runs_twice(cluster: Cluster, seed: int) -> None:
    """Updates and moves alternate with partitions, some of which the controller has not noticed yet."""
    rng = random.Random(seed)
    await cluster.start(CLOCK, WEB)
    for step in range(25):
        id = rng.choice(sorted(cluster.providers))
        with suppress(IarnetError):
            match rng.choice(["update", "move", "move", "cut", "lose", "restore", "restore", "restore"]):
                case "update":
                    await cluster.change(settings={"clock.env.STEP": str(step)})
                case "move":
                    await cluster.change(settings={"clock.placement.provider": id})
                case "cut":
                    cluster.providers[id].disconnect()
                case "lose":
                    await cluster.lose(id)
                case _:
                    await cluster.restore(id)
    for provider in cluster.providers.values():
        provider.reconnect()
    await cluster.set_provider_status(one="active", two="active")
    await cluster.restore("three")
    assert (len(cluster.locate("clock")), len(cluster.locate("web"))) == (1, 1)
