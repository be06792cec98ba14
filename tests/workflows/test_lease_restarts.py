"""What an owner restarts while a controller is silent, and the addresses of instances, on a real Docker engine."""

from collections.abc import AsyncIterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from datetime import timedelta
from pathlib import Path
from typing import Any
from zlib import crc32

import docker
import pytest
from temporalio.client import Client

from iarnet.federation.sharing import supervisor
from iarnet.federation.sharing.domains import DomainIntake
from iarnet.federation.sharing.scoped_provider import MemberScope
from iarnet.federation.sharing.storage import list_borrowed_workloads
from iarnet.federation.sharing.supervisor import LeaseSupervisor
from iarnet.federation.sharing.traffic import BorrowedGateways, name_borrowed_app
from iarnet.models.app_traffic import AppTraffic, BorrowedTraffic
from iarnet.models.component import Volume
from iarnet.models.container import ContainerOptions
from iarnet.models.control import ControlClaim, ControlEntry, ControlRecord, Replacement
from iarnet.models.instance import Instance
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.sharing import PeerLease
from iarnet.models.traffic import Endpoint, EndpointState
from iarnet.models.workload import TASK_APP
from iarnet.models.written_files import FileQuery
from iarnet.providers.base import StorageControl
from tests.support.providers.docker_engine import engine_url
from tests.workflows.owner_node import OwnerNode, build_spec, clock, open_owner, until
from workers.adapters.gateways import NodeGateways, create_borrowed_domains

pytestmark = pytest.mark.needs("docker")


@dataclass
class Owner:
    """An owner, and the other nodes of its application as it sees them. `replacements` is None without a majority."""

    node: OwnerNode
    scope: MemberScope
    sees_controller: bool = False
    replacements: Sequence[Replacement] | None = None
    supervisor: LeaseSupervisor = field(init=False)

    def __post_init__(self) -> None:
        sharing, traffic = self.node.sharing, self.node.store.traffic
        intake = DomainIntake(create_borrowed_domains(self.node.settings, self.node.store), self.node.secrets, clock)
        resume = BorrowedGateways(sharing.scopes, traffic, NodeGateways(traffic), intake).resume_endpoints
        self.supervisor = LeaseSupervisor(sharing.leases, sharing.controllers, self, resume, lambda: "owner")

    def is_running(self, node_id: str) -> bool:
        return self.sees_controller

    async def list_replacements(self, claim: ControlClaim) -> Sequence[Replacement] | None:
        return self.replacements

    async def deploy(self, component: str, **fields: Any) -> Instance:
        return await self.scope.deploy(build_spec(component, **fields), {})

    async def get_lease(self) -> PeerLease:
        (lease,) = await self.node.leases.list_app_leases(self.scope.scope.origin_id, "shop")
        return lease

    async def supervise(self) -> set[str]:
        """Run a pass for each lease, and return the components that run afterward."""
        for lease in await self.node.store.peer_leases.list():
            await self.supervisor.supervise(lease)
        return {each.component for each in await self.scope.provider.list_instances("") if each.state == "running"}

    async def store_endpoints(self, state: EndpointState, own: Sequence[Instance], other: Sequence[Instance]) -> str:
        name = name_borrowed_app(await self.get_lease())

        def convert(each: Instance) -> Endpoint:
            fields = each.model_dump(include={"component", "provider_id", "revision", "address"})
            return Endpoint(app=name, instance=f"{name}.{each.name}", state=state, **fields)

        traffic = AppTraffic(endpoints=tuple(map(convert, own)), imported=tuple(map(convert, other)))
        stored = BorrowedTraffic(name=name, provider_id=LOCAL_PROVIDER_ID, epoch=1, version=1, traffic=traffic)
        await self.node.store.traffic.put_borrowed(stored)
        return name


@pytest.fixture
async def owner(client: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Owner]:
    monkeypatch.setattr(supervisor, "_LOST_SILENCE_S", 0)
    monkeypatch.setattr(supervisor, "SILENCE_S", 3600)
    monkeypatch.setattr(supervisor, "_FIRST_BACKOFF_S", 300)
    async with open_owner(client, tmp_path) as node, node.run():
        scope = await node.get_scope()
        names = {"origin_id": scope.scope.origin_id, "controller_id": scope.scope.origin_id}
        names |= {"origin_name": "ann", "controller_name": "ann", "app": "shop"}
        claim = ControlClaim.model_validate(names | {"created_at": clock(), "revision": 1, "singletons": ["clock"]})
        record = ControlRecord(claim=claim, certificate="", signature="")
        await node.sharing.controllers.save(ControlEntry(record=record))
        yield Owner(node, scope)


def kill(*instances: Instance) -> None:
    with closing(docker.APIClient(engine_url(), version="auto")) as engine:
        for instance in instances:
            engine.kill(instance.id)
            engine.wait(instance.id)


async def test_restarts_only_what_has_crashed_and_only_without_its_controller(owner: Owner) -> None:
    web, paused, scanned, full = [await owner.deploy(name) for name in ("web", "paused", "scanned", "full")]
    job = await owner.deploy("job", kind="job")
    task = await owner.deploy("task", kind="job", app=TASK_APP)
    one_off = build_spec("once", command=("true",), container=ContainerOptions(restart="on-failure"))
    completed = await owner.scope.provider.wait_ready(one_off, "completed", await owner.scope.deploy(one_off, {}))
    await owner.scope.provider.stop(paused.name)
    await owner.scope.provider.scan_files(scanned.name, FileQuery(stop_epoch=1))
    assert isinstance(owner.node.provider, StorageControl)
    workloads = await list_borrowed_workloads(owner.node.store, owner.node.leases, owner.node.provider)
    await next(each for each in workloads if each.name == full.name).record_stop(full)
    kill(web, job, task, full)

    owner.sees_controller = True
    assert await owner.supervise() == set()
    owner.sees_controller = False
    assert await owner.supervise() == {"web"}
    assert await owner.scope.provider.inspect(completed.name) == completed

    kill(web, await owner.scope.provider.restart(paused.name))
    assert await owner.supervise() == {"paused"}, "web waits for its backoff"


async def test_after_a_reboot_a_singleton_or_a_volume_needs_a_majority_that_knows_no_replacement(
    owner: Owner,
) -> None:
    data, files = Volume(name="data", path="/data"), Volume(name="files", path="/files", read_only=True)
    database, web = await owner.deploy("db", volumes=(data,)), await owner.deploy("web", volumes=(files,))
    kill(database, web, await owner.deploy("clock"))
    owner.scope.partition.seen_running.clear()

    assert await owner.supervise() == {"web"}
    (status,) = await owner.node.leases.list_statuses()
    assert "neither ann nor a majority" in status.restart_problems[database.name]

    owner.replacements = [
        Replacement(component="clock", epoch=2, node_id="owner"),
        Replacement(component="db", epoch=2, node_id="another"),
    ]
    assert await owner.supervise() == {"web", "db"}


async def test_crashed_singleton_needs_no_majority(owner: Owner) -> None:
    kill(await owner.deploy("clock"))
    assert await owner.supervise() == {"clock"}


async def test_suspended_endpoints_are_resumed_unless_their_instance_was_stopped(owner: Owner) -> None:
    web, paused = await owner.deploy("web"), await owner.deploy("paused")
    remote = web.model_copy(update={"name": "remote", "component": "db"})
    name = await owner.store_endpoints("suspended", [web, paused], [remote])
    await owner.scope.provider.stop(paused.name)

    await owner.supervise()

    stored = await owner.node.store.traffic.get_borrowed(name)
    assert stored
    states = {each.component: each.state for each in stored.traffic.all_endpoints}
    assert states == {"web": "active", "paused": "suspended", "db": "active"}


async def test_address_is_not_reused_while_its_instance_or_its_endpoint_exists(owner: Owner) -> None:
    # The search for an address starts at the same place for these names.
    first, second, third = find_colliding_components()[:3]
    stopped = await owner.deploy(first)
    kill(stopped)
    removed = await owner.deploy(second)
    await owner.store_endpoints("active", [removed], [])
    await owner.scope.provider.remove(removed.name, 1)

    assert len({stopped.address, removed.address, (await owner.deploy(third)).address}) == 3
    assert (await owner.scope.provider.restart(stopped.name)).address == stopped.address


def find_colliding_components() -> list[str]:
    names = (f"c{number}" for number in range(1000))
    return [name for name in names if crc32(build_spec(name).name.encode()) % 62 == 0]


async def test_silence_ends_the_lease_of_tasks_but_not_that_of_an_application(owner: Owner) -> None:
    await owner.deploy("web")
    await owner.deploy("task", kind="job", app=TASK_APP)
    leases = owner.node.leases
    leases._clock = lambda: clock() + timedelta(days=400)
    await leases.recover()

    async def has_one_lease() -> bool:
        return len(await leases.list_statuses()) == 1

    await until(has_one_lease)
    assert await leases.check((await owner.get_lease()).id)
    (status,) = await leases.list_statuses()
    assert (status.state, status.expires_at, status.silent_s // 86400) == ("active", None, 400)
    assert await owner.supervise() == {"web"}
