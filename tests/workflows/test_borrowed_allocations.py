"""The owner's side of other members' allocations, with a real Docker engine, store and Temporal server."""

from pathlib import Path

import pytest
from temporalio.client import Client

from iarnet.errors import InsufficientCapacity, ProviderRefused
from iarnet.models.allocation import build_allocation_name
from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.models.resources import MIB, Resources
from iarnet.models.workload import TASK_APP, TASK_EPOCH
from tests.support.providers.docker_engine import IMAGE
from tests.workflows.owner_node import OwnerNode, clock, open_owner, until
from tests.workflows.test_borrowed_tasks import build_task_spec

pytestmark = pytest.mark.needs("docker")

_NAME = build_allocation_name("a")
_SIZE = Resources(cpu_millis=1000, memory_bytes=48 * MIB)


async def get_reserved_mib(node: OwnerNode) -> int:
    return (await node.store.ledger.sum_reserved()).get(LOCAL_PROVIDER_ID, Resources()).memory_bytes // MIB


async def test_borrower_cannot_use_more_than_its_allocation(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path, memory="48Mi", max_allocation_s=600) as node, node.run():
        ann, bob = await node.get_scope("ann"), await node.get_scope("bob")
        first, second = (build_task_spec(id, "sleep", "600").model_copy(update={"allocation": _NAME}) for id in "bc")
        await ann.reserve_task(_NAME, _SIZE)
        assert (await ann.hold_allocation(_NAME, 10**9), await bob.hold_allocation(_NAME, 60)) == (600, 0)
        with pytest.raises(InsufficientCapacity, match="no longer holds"):
            await bob.deploy(first, {})

        await ann.provider.ensure_image(IMAGE)
        await ann.deploy(first, {})
        await ann.reserve_task(_NAME, Resources(memory_bytes=8 * MIB))
        assert await get_reserved_mib(node) == 48, "the allocation cannot be shrunk below its members"
        with pytest.raises(InsufficientCapacity, match="32Mi requested, 16Mi free"):
            await ann.deploy(second, {})
        with pytest.raises(ProviderRefused, match="name of an allocation"):
            await ann.deploy(second.model_copy(update={"name": _NAME, "allocation": None}), {})
        with pytest.raises(ProviderRefused, match="anything but an allocation"):
            await ann.hold_allocation(first.name, 0)

        await ann.hold_allocation(_NAME, 0)
        assert (await get_reserved_mib(node), await ann.hold_allocation(_NAME, 60)) == (32, 0)


async def test_allocation_outlasts_the_silence_of_its_borrower(client: Client, tmp_path: Path) -> None:
    async with open_owner(client, tmp_path, abandon_after_s=2) as node, node.run():
        ann = await node.get_scope()
        id = ann.scope.derive_lease_id(TASK_APP)
        await ann.reserve_task(_NAME, _SIZE)
        assert await ann.hold_allocation(_NAME, 600)
        await ann.provider.release(TASK_APP, TASK_EPOCH)
        (status,) = await node.leases.list_statuses()

        async def is_overdue() -> bool:
            return clock() > status.expires_at

        await until(is_overdue)
        assert await node.leases.check(id)
        assert await get_reserved_mib(node) == 48
