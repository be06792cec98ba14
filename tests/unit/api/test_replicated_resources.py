"""The members of a replicated resource in the API, the CLI, alerts and metrics, and commands for its address."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, field, fields
from datetime import datetime, timedelta
from typing import Any, cast

import httpx
import pytest

from api.context import ApiContext
from iarnet.apps.recreation.resources import create_resource_like
from iarnet.cli.replication import summarize_members
from iarnet.data.backups.restore_plan import describe_fewer_replicas
from iarnet.data.backups.restorer import Restorer
from iarnet.data.backups.writer import BackupWriter
from iarnet.data.resources.creation import build_resource, create_resource
from iarnet.data.resources.replication_monitor import ReplicationMonitor
from iarnet.errors import InstanceFailed, ProviderUnavailable
from iarnet.models.app import Revision
from iarnet.models.backup import Backup, ResourceOrigin, Restore
from iarnet.models.component import Component, Port, PortBackends, QuorumMember, Volume
from iarnet.models.host import HostInfo, HostUsage
from iarnet.models.instance import InstanceSpec
from iarnet.models.replication import MemberStatus, ReplicationStatus
from iarnet.models.source import GitSource
from iarnet.monitoring.alerts.evaluator import AlertEvaluator
from iarnet.monitoring.alerts.samples import Observer
from iarnet.providers.memory.exec import EchoExecSession

MEMBERS = ("member-1", "member-2", "member-3")
NO_QUORUM = "There is no quorum."


@dataclass
class Database:
    """Three members, of which those in `down` do not answer, and those in `isolated` see no others."""

    context: ApiContext
    primary: str = "member-1"
    down: set[str] = field(default_factory=set)
    isolated: set[str] = field(default_factory=set)
    lag_bytes: int = 0
    ahead_s: float = 0
    asked: list[str] = field(default_factory=list)

    def clock(self) -> datetime:
        return self.context.clock() + timedelta(seconds=self.ahead_s)

    @property
    def monitor(self) -> ReplicationMonitor:
        context = self.context
        return ReplicationMonitor(context.store, context.providers, context.resource_catalog, self.clock)

    async def execute(self, name: str, command: Sequence[str], **options: bool) -> EchoExecSession:
        if name in self.down:
            raise ProviderUnavailable("It is down.")
        if tuple(command) != ("iarnet-member", "status"):
            return EchoExecSession([name], stdin=False)
        self.asked.append(name)
        seen = {name} if name in self.isolated else {*MEMBERS} - self.down - self.isolated
        has_quorum = len(seen) > 1
        members = [
            MemberStatus(
                name=each,
                role="primary" if each == self.primary and has_quorum else "replica",
                state="running",
                lag_bytes=self.lag_bytes if each == "member-2" else 0,
            )
            if each in seen
            else MemberStatus(name=each)
            for each in MEMBERS
        ]
        reason = "" if has_quorum else NO_QUORUM
        status = ReplicationStatus(
            members=(*members,), has_quorum=has_quorum, accepts_writes=has_quorum, reason=reason
        )
        return EchoExecSession([status.model_dump_json()], stdin=False)


@pytest.fixture
async def database(shop: ApiContext, monkeypatch: pytest.MonkeyPatch) -> Database:
    store, provider, now = shop.store, shop.providers.get("memory"), shop.clock()
    row = build_resource(shop.resource_catalog, "main", "postgres", {}, project="default", actor="ann", now=now)
    await create_resource(store, row.model_copy(update={"settings": row.settings | {"replicas": 3}}))
    await store.apps.create("main", GitSource(url="resource:main", declaration="components: {}"))
    backends = PortBackends(components=MEMBERS, port=5432, check_port=8008, check_path="/primary")
    quorum = QuorumMember.model_validate(dict.fromkeys(QuorumMember.model_fields, ("true",)) | {"group": "server"})
    shared: dict[str, Any] = {"kind": "database", "image": "postgres:15"}
    components = (
        Component(name="server", replicas=0, ports=(Port(port=5432, protocol="tcp", backends=backends),), **shared),
        *(
            Component(name=name, quorum=quorum, ports=(Port(port=5432, protocol="tcp"),), **shared)
            for name in MEMBERS
        ),
    )
    await store.revisions.save(
        Revision(app="main", number=1, commit="c", tree="t", components=components, created_at=now)
    )
    for name in MEMBERS:
        spec = InstanceSpec(
            name=name,
            app="main",
            component=name,
            owner="here",
            revision=1,
            replica=0,
            epoch=0,
            volumes=(Volume(name="data", path="/data"),),
            **shared,
        )
        await store.instances.record_intent(spec, "memory")
        await store.instances.record(await provider.deploy(spec))
    await store.apps.set_running("main", 1, "c" * 40, 0)
    monkeypatch.setattr(provider, "execute", (created := Database(shop)).execute)
    return created


async def read_statuses(client: httpx.AsyncClient) -> tuple[str, str, list[str], str]:
    resource, app = [(await client.get(f"/api/v1/{kind}/main")).json() for kind in ("resources", "apps")]
    assert resource["replication"] == app["replication"]
    return resource["status"], app["status"], [each["code"] for each in app["problems"]], resource["message"]


async def test_the_status_follows_the_cluster(database: Database, client: httpx.AsyncClient) -> None:
    assert await read_statuses(client) == ("ready", "running", [], "")
    assert database.asked == ["member-1"]

    database.isolated, database.primary = {"member-1"}, "member-2"
    await database.monitor.check("main")
    message = "It accepts writes, but member-1 is unreachable."
    assert await read_statuses(client) == ("degraded", "degraded", ["member-missing"], message)
    [listed] = (await client.get("/api/v1/resources")).json()["resources"]
    assert (
        summarize_members(listed["replication"])
        == "primary on memory, unreachable on memory, replica on memory (lag 0B)"
    )

    database.down = {"member-3"}
    await database.monitor.check("main")
    assert await read_statuses(client) == (
        "unhealthy",
        "degraded",
        ["writes-refused"],
        f"It refuses writes. {NO_QUORUM}",
    )

    database.down, database.isolated = set(), set()
    await database.monitor.check("main")
    events = [each.message for each in await database.context.store.events.list() if each.app == "main"]
    assert events == ["member-2 is the primary in place of member-1"]


async def test_an_old_report_is_marked_and_has_no_metrics(database: Database, client: httpx.AsyncClient) -> None:
    database.ahead_s, database.lag_bytes = -120, 512
    await database.monitor.check("main")
    assert (await read_statuses(client))[:3] == ("degraded", "degraded", ["stale-replication-status"])
    assert "iarnet_database_member_role{" not in (await client.get("/metrics")).text

    database.ahead_s = 0
    await database.monitor.check("main")
    assert {
        'iarnet_database_writable{resource="main"} 1.0',
        'iarnet_database_member_role{member="member-1",resource="main",role="primary"} 1.0',
        'iarnet_database_member_role{member="member-2",resource="main",role="primary"} 0.0',
        'iarnet_database_member_lag_bytes{member="member-2",resource="main"} 512.0',
    } <= {*(await client.get("/metrics")).text.splitlines()}


async def test_alerts_fire_once_a_problem_lasts(database: Database) -> None:
    async def measure() -> tuple[HostInfo, HostUsage]:
        return HostInfo.model_construct(**dict[str, Any](disks=())), HostUsage(measured_at=database.clock(), over_s=1)

    async def list_firing(after_s: float) -> set[str]:
        database.ahead_s += after_s
        await database.monitor.check("main")
        await evaluator.evaluate()
        alerts = (each.alert for each in await store.alerts.list_alerts())
        return {each.rule for each in alerts if each.state == "firing" and each.target.app == "main"}

    store = database.context.store
    observer = Observer(store, "here", database.clock, measure_host=measure)
    evaluator = AlertEvaluator(store, observer, database.context.secrets)
    database.lag_bytes, database.down = 2**30, {"member-3"}
    assert [await list_firing(0), await list_firing(61)] == [set(), {"database-member-missing"}]
    assert "database-lagging" in await list_firing(240)
    database.down.add("member-1")
    assert ["database-not-writable" in await list_firing(seconds) for seconds in (1, 31)] == [False, True]

    await store.apps.set_status("main", "stopped", 0)
    assert (await database.monitor.check("main")).replication is None
    assert (await store.resources.get("main")).last_primary == "member-1"


async def test_a_command_for_the_address_runs_in_the_primary(database: Database, client: httpx.AsyncClient) -> None:
    async def run(**target: str) -> Any:
        return (
            await client.post("/api/v1/apps/main/components/server/exec", json={"command": ["id"], **target})
        ).json()

    database.primary = "member-3"
    assert (await run())["output"] == "member-3\n"
    database.down = {"member-1", "member-3"}
    assert NO_QUORUM in (await run())["detail"]
    assert (await run(instance="member-2"))["output"] == "member-2\n"


async def test_only_replicated_resources_are_polled(database: Database) -> None:
    context = database.context
    row = build_resource(
        context.resource_catalog, "lone", "postgres", {}, project="default", actor="ann", now=database.clock()
    )
    await create_resource(context.store, row)
    passes = await database.monitor.controller.reconcile()
    assert isinstance(passes, dict)
    assert ([*passes], database.asked) == (["main"], [])


async def test_restored_data_that_a_member_serves_is_no_reason_for_a_rollback(database: Database) -> None:
    context, store = database.context, database.context.store
    [founder] = await store.instances.list(names=["member-1"])
    await store.instances.record(founder.model_copy(update={"volumes": ("member-1/data",)}))
    await store.instances.delete("member-3")
    used = {"store": store, "providers": context.providers, "catalog": context.resource_catalog}
    used |= {"replication": database.monitor, "attach_logs": lambda *_: asyncio.sleep(0)}
    dependencies: dict[str, Any] = dict.fromkeys(each.name for each in fields(Restorer)) | used
    names = {"id": "1" * 12, "backup_id": "0" * 12, "app": "main", "actor": "ada", "run_id": "run"}
    replaced = [{"provider_id": "memory", "key": "member-1/data"}]
    restore = Restore.model_validate(names | {"replaced_volumes": replaced, "created_at": context.clock()})

    database.down = {"member-3"}
    assert await Restorer(**dependencies).await_members(restore) == "member-3 does not run."
    database.down = {*MEMBERS}
    with pytest.raises(InstanceFailed, match="have not formed a cluster"):
        await Restorer(**dependencies).await_members(restore)


@pytest.mark.parametrize(
    ("down", "dumped", "has_warning"),
    [({"member-1"}, "member-3", False), ({"member-1", "member-3"}, "member-2", True)],
    ids=["replica-lost", "majority-lost"],
)
async def test_a_backup_dumps_the_primary_or_warns(
    database: Database, down: set[str], dumped: str, has_warning: bool
) -> None:
    context = database.context
    requested = Backup(
        id="0" * 12,
        app="main",
        project="default",
        target="local",
        actor="ada",
        run_id="run",
        created_at=context.clock(),
    )
    backup = await context.store.backups.add(requested)
    writer = BackupWriter(
        context.store,
        context.providers,
        helpers=cast(Any, None),
        targets=cast(Any, None),
        catalog=context.resource_catalog,
        node=context.node,
        secrets=context.secrets,
    )
    database.primary = "member-3"
    database.down = down

    # `save_dump`, which calls this, would need restic.
    selected = await writer._select_member(backup)

    notes = (await context.store.backups.get(backup.id)).notes
    assert selected.instance.component == dumped
    assert any("may lack the latest writes" in note for note in notes) == has_warning


async def test_a_backup_is_recovered_on_too_few_machines(database: Database) -> None:
    context, origin = database.context, ResourceOrigin(type="postgres", settings={"replicas": 3, "user": "ada"})
    names = {"id": "0" * 12, "app": "main", "project": "default", "target": "local", "actor": "ada", "run_id": "run"}
    backup = Backup.model_validate(names | {"resource": origin, "created_at": context.clock()})
    await create_resource_like(context.store, context.resource_catalog, backup, "copy", actor="", now=context.clock())
    settings = (await context.store.resources.get("copy")).settings
    assert (settings["replicas"], settings["user"]) == (1, "ada")
    [note] = await describe_fewer_replicas(context.store, backup, "copy")
    assert "`iarnet resources set copy --replicas 3`" in note
