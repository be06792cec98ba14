"""An owner preempts one borrower for another, with a real Docker engine, store and Temporal server."""

from pathlib import Path

import pytest
from temporalio.client import Client

from iarnet.errors import InsufficientCapacity
from iarnet.models.allocation import build_allocation_name
from iarnet.models.preemption import Preemption
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.resources import MIB, Resources
from iarnet.models.workload import TASK_EPOCH, build_task_instance_name
from tests.support.providers.docker_engine import IMAGE
from tests.workflows.owner_node import CAPACITY, OwnerNode, clock, open_owner, until
from tests.workflows.test_borrowed_tasks import build_task_spec

pytestmark = pytest.mark.needs("docker")

_WHOLE = Resources(memory_bytes=CAPACITY.memory_bytes)
_SMALL = Resources(memory_bytes=8 * MIB)
_URGENT, _OTHER = build_task_instance_name("urgent", 1), build_task_instance_name("other", 1)


async def wait_until_free(node: OwnerNode) -> None:
    async def is_free() -> bool:
        return not any(entry.resources.memory_bytes for entry in await node.store.ledger.list_leases())

    await until(is_free)


async def test_higher_priority_preempts_another_borrower_and_gets_the_capacity(
    client: Client, tmp_path: Path
) -> None:
    async with open_owner(client, tmp_path) as node, node.run():
        ann, bob = await node.get_scope("ann"), await node.get_scope("bob")
        spec = build_task_spec("a", "sleep", "600").model_copy(update={"priority": 3})
        await ann.provider.ensure_image(IMAGE)
        await ann.deploy(spec, {})
        assert not await bob.preempt(_URGENT, _WHOLE, priority=3, task_id="urgent")
        assert not await bob.preempt(_URGENT, _WHOLE + _SMALL, priority=4, task_id="urgent")
        assert [entry.preemption for entry in await node.store.ledger.list_leases()] == [None]

        assert await bob.preempt(_URGENT, _WHOLE, priority=4, task_id="urgent")
        await wait_until_free(node)
        victim = await ann.provider.inspect(spec.name)
        assert victim
        assert victim.preemption
        assert victim.preemption.describe() == "Preempted by urgent of node bob, which has priority 4."
        await ann.provider.remove(spec.name, TASK_EPOCH)
        with pytest.raises(InsufficientCapacity, match="making room for other work"):
            await ann.reserve_task(_OTHER, _SMALL, priority=4)
        await bob.reserve_task(_URGENT, _WHOLE, priority=4)
        assert [entry.instance for entry in await node.store.ledger.list_leases()] == [_URGENT]


async def test_limit_on_priorities_applies_between_borrowers_only(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path, max_priority=5) as node, node.run():
        ann, bob, name = await node.get_scope("ann"), await node.get_scope("bob"), build_allocation_name("a")
        await ann.reserve_task(_OTHER, _WHOLE, preemptible=False)
        assert not await bob.preempt(_URGENT, _SMALL, priority=5, task_id="urgent")
        await ann.provider.remove(_OTHER, TASK_EPOCH)

        await ann.reserve_task(name, _WHOLE, priority=5)
        assert not await bob.preempt(_URGENT, _SMALL, priority=1000, task_id="urgent")
        assert await ann.preempt(_URGENT, _SMALL, priority=6, task_id="urgent")
        await wait_until_free(node)
        with pytest.raises(InsufficientCapacity, match="Preempted by urgent of node ann"):
            await ann.hold_allocation(name, 60)


async def test_next_process_stops_a_marked_task_and_refuses_a_marked_reservation(
    client: Client, tmp_path: Path
) -> None:
    async with open_owner(client, tmp_path) as node:
        running, reserved = build_task_spec("a", "sleep", "600"), build_task_spec("b", "sleep", "600")
        async with node.run():
            ann = await node.get_scope()
            await ann.provider.ensure_image(IMAGE)
            await ann.deploy(running, {})
            await ann.reserve_task(reserved.name, reserved.resources)
            preemption = Preemption(task_id="own", node=node.name, priority=1, time=clock())
            await node.store.tasks.preempt(await node.store.ledger.list_leases(), preemption)
        async with node.run():
            ann = await node.get_scope()
            await node.leases.measure_usage(LOCAL_PROVIDER_ID)
            await wait_until_free(node)
            victim = await ann.provider.inspect(running.name)
            assert victim
            assert (victim.state, victim.preemption) == ("exited", preemption)
            with pytest.raises(InsufficientCapacity, match="Preempted by own"):
                await ann.deploy(reserved, {})
