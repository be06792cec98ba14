"""The owner's side of other members' tasks, with a real Docker engine, store and Temporal server."""

import asyncio
from dataclasses import replace
from pathlib import Path

import pytest
from temporalio.client import Client

from iarnet.errors import InsufficientCapacity, ProviderRefused
from iarnet.federation.sharing import leases, scoped_provider
from iarnet.models.gang import GangNetwork
from iarnet.models.instance import InstanceSpec
from iarnet.models.peer_workloads import MAX_PEER_TASKS
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.resources import MIB, Resources
from iarnet.models.scheduler import ProviderAttributes
from iarnet.models.workload import TASK_APP, TASK_EPOCH, build_task_instance_name
from tests.support.providers.docker_engine import IMAGE
from tests.workflows.owner_node import CAPACITY, OwnerNode, build_spec, open_owner, until

pytestmark = pytest.mark.needs("docker")

_WHOLE = Resources(memory_bytes=CAPACITY.memory_bytes)
_SMALL = Resources(memory_bytes=8 * MIB)


def build_task_spec(id: str, *command: str) -> InstanceSpec:
    name = build_task_instance_name(id, 1)
    return build_spec(id, app=TASK_APP, name=name, kind="job", replica=1, command=command)


async def list_reserved_mib(node: OwnerNode) -> list[int]:
    return [entry.resources.memory_bytes // MIB for entry in await node.store.ledger.list_leases()]


async def test_reservation_outlasts_checks_and_its_release_wakes_a_waiting_borrower(
    client: Client, tmp_path: Path
) -> None:
    async with open_owner(client, tmp_path) as node, node.run():
        ann, bob, name = await node.get_scope("ann"), await node.get_scope("bob"), build_task_instance_name("a", 1)
        for _ in range(2):
            await ann.reserve_task(name, _WHOLE)
        # The cleanup after the borrower's previous task arrives late.
        await ann.provider.release(TASK_APP, TASK_EPOCH)
        await node.leases.check(ann.scope.derive_lease_id(TASK_APP))

        with pytest.raises(InsufficientCapacity, match="8Mi requested, 0"):
            await bob.reserve_task(name, _SMALL)
        assert [lease.origin_name for lease in await node.store.peer_leases.list()] == ["ann"]
        waiting = asyncio.create_task(bob.wait_for_capacity(_SMALL))
        assert await list_reserved_mib(node) == [1024]
        assert not waiting.done()

        await ann.provider.remove(name, TASK_EPOCH)
        await waiting
        await bob.reserve_task(name, _SMALL)
        assert await list_reserved_mib(node) == [8]


async def test_exited_task_of_a_silent_borrower_outlasts_its_running_ones(
    client: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def list_states() -> list[str]:
        return sorted(each.state for each in await ann.provider.list_instances("", TASK_APP))

    async def has_exited() -> bool:
        return await list_states() == ["exited", "running"]

    async with open_owner(client, tmp_path) as node, node.run():
        ann = await node.get_scope()
        await ann.provider.ensure_image(IMAGE)
        await ann.deploy(build_task_spec("a", "true"), {})
        await ann.deploy(build_task_spec("b", "sleep", "600"), {})
        await until(has_exited)
        monkeypatch.setattr(leases, "TASK_SILENCE_S", 0.0)
        assert await node.leases.check(id := ann.scope.derive_lease_id(TASK_APP))
        assert await list_states() == ["exited"]
        monkeypatch.setattr(node.leases, "policy", replace(node.leases.policy, task_retention_s=0))
        assert (await node.leases.check(id), await list_states()) == (None, [])


async def test_each_project_gets_a_network_up_to_a_limit(
    client: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(scoped_provider, "MAX_PEER_TASK_NETWORKS", 2)
    async with open_owner(client, tmp_path) as node, node.run():
        ann = await node.get_scope()
        await ann.provider.ensure_image(IMAGE)
        projects = {"a": "red", "b": "blue", "c": "red", "d": "green"}
        *specs, surplus = (
            build_task_spec(id, "sleep", "600").model_copy(update={"project": p}) for id, p in projects.items()
        )
        red, blue, again = [(await ann.deploy(spec, {})).bridge for spec in specs]
        assert red == again != blue
        with pytest.raises(InsufficientCapacity, match="2 task networks"):
            await ann.deploy(surplus, {})
        for spec in specs:
            await ann.provider.remove(spec.name, TASK_EPOCH)
        await ann.provider.release(TASK_APP, TASK_EPOCH)
        assert await ann.partition.list_objects(TASK_APP, "network") == []


async def test_owner_refuses_bids_below_its_current_price(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path) as node, node.run():
        name, core = build_task_instance_name("a", 1), _SMALL.model_copy(update={"cpu_millis": 1000})
        await (await node.get_scope()).reserve_task(name, core, max_price=0)
        node.provider.info = node.provider.info.model_copy(update={"attributes": ProviderAttributes(core_price=2)})
        bob = await node.get_scope("bob")
        with pytest.raises(ProviderRefused, match="quotes 2 per hour, more than the maximum of 1"):
            await bob.reserve_task(name, core, max_price=1)
        with pytest.raises(ProviderRefused, match=r"quotes 0\.2 per hour"):
            await bob.deploy(build_spec(max_price=0.1), {})
        assert await list_reserved_mib(node) == [8]
        await bob.reserve_task(name, core, max_price=2)


async def test_exited_task_is_freed_and_cannot_be_started_again(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path, instances=1) as node, node.run():
        ann, spec = await node.get_scope(), build_task_spec("a", "sleep", "600")
        await ann.provider.ensure_image(IMAGE)
        with pytest.raises(ProviderRefused, match="not a job"):
            await ann.deploy(spec.model_copy(update={"kind": "worker"}), {})
        started = await ann.deploy(spec, {})
        await ann.reserve_task(spec.name, _SMALL)
        await node.leases.measure_usage(LOCAL_PROVIDER_ID)
        assert await list_reserved_mib(node) == [32], "a running task keeps what it was deployed with"

        await ann.partition.provider.stop(spec.name)
        await node.leases.measure_usage(LOCAL_PROVIDER_ID)
        assert await list_reserved_mib(node) == [0]
        with pytest.raises(ProviderRefused, match="restarting a task"):
            await ann.provider.restart(spec.name)
        again = await ann.deploy(spec, {})
        assert (again.state, again.started_at) == ("exited", started.started_at)
        with pytest.raises(InsufficientCapacity, match="instances per peer"):
            await ann.reserve_task(build_task_instance_name("b", 1), _SMALL)

        await ann.provider.remove(spec.name, TASK_EPOCH)
        await ann.provider.release(TASK_APP, TASK_EPOCH)

        async def has_ended() -> bool:
            return not await node.store.peer_leases.list()

        await until(has_ended)
        assert await ann.provider.list_image_volume_paths(IMAGE) is not None, "the next task finds its image"


async def test_one_borrower_cannot_start_more_tasks_than_it_can_follow(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path, instances=1000) as node, node.run():
        ann = await node.get_scope()
        for number in range(MAX_PEER_TASKS):
            await ann.reserve_task(build_task_instance_name(str(number), 1), _SMALL)
        with pytest.raises(InsufficientCapacity, match=f"at most {MAX_PEER_TASKS} tasks"):
            await ann.reserve_task(build_task_instance_name("last", 1), _SMALL)


async def test_borrower_cannot_aim_an_overlay_at_an_unknown_host(client: Client, tmp_path: Path) -> None:
    gang = GangNetwork(hosts=("task-a-1", "task-b-1"), rank=0, endpoints=("192.0.2.1", "192.0.2.2"))
    async with open_owner(client, tmp_path) as node:
        ann = await node.get_scope()
        with pytest.raises(ProviderRefused, match=r"192\.0\.2\.2 is not one of them"):
            await ann.deploy(build_task_spec("a", "true").model_copy(update={"gang": gang}), {})
