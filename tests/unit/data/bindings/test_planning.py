"""Bindings in revisions and plans, with the real planning activities on in-memory providers."""

from pathlib import Path
from typing import Any

import pytest

from activities.analysis import AnalysisActivities
from iarnet.analysis.engine import analyze
from iarnet.analysis.service.local import BuiltInAnalyzer
from iarnet.data.bindings.rotation import list_dependents
from iarnet.data.bindings.validation import build_binding
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.creation import build_deploy_request, build_resource, create_resource
from iarnet.errors import IarnetError, InsufficientCapacity, InvalidComponent, ProviderRefused
from iarnet.models.activity_io import BeginChangeInput, FinishChangeInput, PrepareChangeInput
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.instance import InstanceSpec
from iarnet.models.managed_resource import ResourcePlacement
from iarnet.models.plan import Plan
from iarnet.models.resource_binding import BindRequest, ResourceBinding
from iarnet.models.source import GitSource
from iarnet.models.traffic import Service
from iarnet.models.workflow_io import AnalyzeRequest, ChangeRequest, ImportRequest
from iarnet.planning.port_handover import filter_in_dependency_order
from iarnet.traffic.firewall.client_providers import ClientProviders
from tests.contract.store.test_firewall import build_rule
from tests.support.node.busybox import application, worker
from tests.unit.activities.test_failover import Cluster, cluster  # noqa: F401 - a fixture
from tests.unit.activities.test_planning import clock

CATALOG = ResourceCatalog()
WEB = worker("web")
DB = (
    "db",
    "  db: {image: 'postgres:15', kind: database, ports: [5432/tcp], volumes: {data: /var/lib/postgresql/data},\n"
    "    env: {POSTGRES_USER: app, POSTGRES_DB: app}, secrets: {POSTGRES_PASSWORD: password}}\n",
)
CLIENT = worker("web", needs="[db]", env="{DB_URL: 'postgres://app:old@db/app'}")


class Node:
    """Deploys several applications. Plans are executed by writing their results to the store and the providers."""

    def __init__(self, harness: Cluster, directory: Path) -> None:
        self.harness, self.store, self._directory = harness, harness.store, directory

    async def create(self, type_name: str, provider: str = "one", name: str = "main") -> None:
        placement = ResourcePlacement(provider=provider)
        resource = build_resource(
            CATALOG, name, type_name, {}, project="default", actor="ada", now=clock(), placement=placement
        )
        await create_resource(self.store, resource)
        request = build_deploy_request(CATALOG.types[type_name], resource)
        await self._import(name, request.git)
        await self.change(name, settings=request.settings)

    async def deploy(self, *components: tuple[str, str], app: str = "shop", **fields: Any) -> Plan:
        await self._import(app, GitSource(url=application(self._directory / app, *components).url))
        return await self.change(app, **fields)

    async def bind(self, resource: str = "main", app: str = "shop", **options: Any) -> ResourceBinding:
        request = BindRequest(app=app, resource=resource, **options)
        binding = await build_binding(self.store, CATALOG, request, actor="ada", now=clock())
        return await self.store.resource_bindings.add(binding)

    async def repeat(self, app: str = "shop", cause: str = "configure", **fields: Any) -> Plan:
        return await self.change(app, cause=cause, revision=(await self.store.apps.get(app)).revision, **fields)

    async def change(self, app: str, **fields: Any) -> Plan:
        harness, request = self.harness, ChangeRequest(app=app, **fields)
        begin = BeginChangeInput(app=app, cause=request.cause, workflow_id=f"change.{app}", run_id=str(clock()))
        deployment = await harness.run(harness.records.begin_change, begin)
        plan = await harness.plan(PrepareChangeInput(deployment=deployment, request=request))
        for op in filter_in_dependency_order(plan.operations, lambda each: each.kind != "commit"):
            provider = harness.providers[op.provider_id]
            if op.kind in ("serve", "release"):
                location = {"app": app, "provider_id": op.provider_id, "address": "10.0.0.1", "subnet": "10.0.0.0/26"}
                services = [Service(**dict(port), **location) for port in op.serves]
                await self.store.traffic.set_services(app, op.provider_id, services)
            elif op.kind == "deploy" and op.spec:
                await self.store.instances.record_intent(op.spec, op.provider_id, lease=op.instance)
                await self.store.instances.record(await provider.deploy(op.spec))
            elif op.kind == "remove":
                await provider.remove(op.instance, deployment.epoch)
                await self.store.instances.delete(op.instance, op.provider_id, lease=op.instance)
        progress = DeploymentProgress(app=app, revision=plan.revision)
        finish = FinishChangeInput(deployment=deployment, kind="deploy", status="succeeded", progress=progress)
        await harness.run(harness.records.finish_change, finish)
        return plan

    async def get_specs(self, app: str = "shop") -> dict[str, InstanceSpec]:
        specs = [await self.store.instances.get_spec(each.name) for each in await self.store.instances.list(app)]
        return {spec.component: spec for spec in specs if spec}

    async def get_env(self) -> dict[str, str | None]:
        return {variable.name: variable.value for variable in (await self.get_specs())["web"].env}

    async def list_serving(self) -> list[str]:
        return sorted({service.provider_id for service in await self.store.traffic.list_services("main")})

    async def _import(self, app: str, git: GitSource | None) -> None:
        harness = self.harness
        await harness.run(harness.source_activities.import_source, ImportRequest(app=app, git=git))
        analysis = AnalysisActivities(self.store, BuiltInAnalyzer(harness.sources, analyze))
        await harness.run(analysis.analyze_source, AnalyzeRequest(app=app))


@pytest.fixture
async def node(cluster: Cluster, tmp_path: Path) -> Node:  # noqa: F811
    for id, provider in cluster.providers.items():
        cluster.set_info(id, capabilities=provider.info.capabilities.model_copy(update={"firewall": ("allow-app",)}))
    await cluster.set_provider_status(one="active", two="active", three="active")
    return Node(cluster, tmp_path)


async def test_a_rollback_keeps_the_current_bindings_and_healing_does_not_apply_new_ones(node: Node) -> None:
    await node.create("postgres")
    await node.deploy(WEB)
    binding = await node.bind(prefix="MAIN_")
    assert (await node.repeat(cause="heal")).is_empty
    await node.change("shop", cause="rollback", revision=1)
    expected = f"postgresql://app:{{secret}}@gateway.iarnet.internal:{binding.access_port}/app"
    assert (await node.get_env())["MAIN_DATABASE_URL"] == expected
    assert [*(await node.get_specs())["web"].secret_versions] == ["apps/main/server/password"]
    await node.repeat(settings={"web.env.MAIN_PGUSER": "reader"})
    assert (await node.get_env())["MAIN_PGUSER"] == "reader"
    await node.store.resource_bindings.set_phase("shop", "main", "unbinding")
    await node.change("shop", cause="rollback", revision=2)
    assert await node.get_env() == {}


async def test_no_change_starts_a_client_while_the_data_is_copied(node: Node) -> None:
    await node.create("postgres")
    await node.deploy(DB, CLIENT)
    before = (await node.get_specs())["db"]
    binding = await node.bind(replaces="db", copy_data=True)
    for change in (node.repeat(), node.repeat(settings={"web.replicas": "1"}), node.change("shop", revision=1)):
        await change
        assert await node.get_specs() == {"db": before}
    await node.store.resource_bindings.set_phase("shop", "main", "bound")
    await node.repeat()
    assert [*await node.get_specs()] == ["web"]
    expected = f"postgres://app:{{secret}}@gateway.iarnet.internal:{binding.access_port}/app"
    assert (await node.get_env())["DB_URL"] == expected
    await node.store.resource_bindings.delete("shop", "main")
    await node.repeat()
    assert (await node.get_specs())["db"].spec_hash == before.spec_hash


async def test_a_resource_is_served_wherever_its_clients_run(node: Node) -> None:
    await node.create("redis")
    await node.deploy(WEB, settings={"web.placement.provider": "two"})
    await node.bind()
    plan = await node.repeat("main", "heal")
    assert ({op.kind for op in plan.operations}, await node.list_serving()) == ({"serve"}, ["one", "two"])
    await node.repeat(settings={"web.placement.provider": "three"})
    await node.repeat("main", "heal")
    assert await node.list_serving() == ["one", "three"]


async def test_changes_are_requested_to_add_and_remove_a_client_provider(node: Node) -> None:
    requests: list[str] = []

    async def start_change(request: ChangeRequest) -> bool:
        requests.append(request.app)
        if is_free := len(requests) > 1:  # the first request finds the lock taken
            await node.repeat(request.app, request.cause)
        return is_free

    clients, two = ClientProviders(node.store, start_change), node.harness.providers["two"].info
    await node.create("redis")
    await node.deploy(WEB, settings={"web.placement.provider": "two"})
    await node.bind()
    await clients.await_services("main", two)
    assert (await clients.review("main", two), await node.list_serving()) == (True, ["one", "two"])
    await node.store.resource_bindings.delete("shop", "main")
    assert [await clients.review("main", two) for _ in range(2)] == [False, True]
    assert (requests, await node.list_serving()) == (["main"] * 3, ["one"])


async def test_a_resource_does_not_move_out_of_the_reach_of_its_clients(node: Node) -> None:
    await node.create("redis")
    await node.deploy(WEB, settings={"web.placement.provider": "one"})
    await node.bind()
    isolated = node.harness.providers["two"].info.capabilities.model_copy(update={"tunnels": False})
    node.harness.set_info("two", capabilities=isolated)
    await node.harness.set_provider_status(two="active")
    await node.store.volumes.delete("main", "one", ["server/data"])
    with pytest.raises(ProviderRefused, match="bound applications on one would lose their connection"):
        await node.repeat("main", settings={"server.placement.provider": "two"})


async def test_a_mounted_file_pins_its_only_writer(node: Node) -> None:
    await node.create("duckdb", "two")
    await node.deploy(WEB, worker("mail"), settings={"mail.placement.provider": "one"})
    with pytest.raises(InvalidComponent, match="Only one instance"):
        await node.bind()
    await node.bind(components=("web",), path="/srv/data")
    await node.repeat()
    assert (node.harness.locate("web"), node.harness.locate("mail")) == (["two"], ["one"])
    assert [(m.resource, m.path) for m in (await node.get_specs())["web"].mounts] == [("main", "/srv/data")]
    assert await node.get_env() == {"DUCKDB_PATH": "/srv/data/data.duckdb"}
    restart = await node.repeat(cause="restart", restart=("web",))
    ordered = filter_in_dependency_order(restart.operations, lambda op: op.kind in ("deploy", "remove"))
    assert [op.kind for op in ordered] == ["remove", "deploy"]
    with pytest.raises(InvalidComponent, match="Only one instance"):
        await node.repeat(settings={"web.replicas": "2"})
    with pytest.raises(InsufficientCapacity, match="the volume of main is there"):
        await node.repeat(settings={"web.placement.provider": "one"})


async def test_refuses_bindings_that_would_hide_data_or_have_no_effect(node: Node) -> None:
    await node.create("postgres")
    await node.deploy(DB, worker("web", needs="[db]", env="{DATABASE_URL: 'postgres://app:old@db/app'}"))
    refusals: list[tuple[dict[str, Any], str]] = [
        ({}, "leads to the component db"),
        ({"replaces": "db"}, "db has data"),
        ({"replaces": "web", "copy_data": False}, "does not run a known database"),
        ({"components": ("wbe",)}, "no component 'wbe'"),
        ({"read_only": True}, "is not mounted"),
        ({"app": "main"}, "is a resource"),
    ]
    for options, reason in refusals:
        with pytest.raises(IarnetError, match=reason):
            await node.bind(**options)
    await node.repeat(settings={"db.env.POSTGRES_DB": "shop"})
    with pytest.raises(IarnetError, match="database settings differ"):
        await node.bind(replaces="db", copy_data=True)
    assert await node.store.resource_bindings.list_bindings() == []


async def test_an_application_is_restarted_after_those_that_it_connects_to(node: Node) -> None:
    await node.create("redis")
    for app in ("front", "ledger", "other"):
        await node.deploy(WEB, app=app)
    for app in ("front", "ledger"):
        await node.bind(app=app)
        await node.repeat(app)
    assert await list_dependents(node.store, "main") == ["front", "ledger"]
    rule = build_rule("ledger", kind="allow-app", source_app="front", component="web", port=80)
    await node.store.firewall.add_rule(rule)
    assert await list_dependents(node.store, "main") == ["ledger", "front"]
