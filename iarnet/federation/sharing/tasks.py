"""Capacity for other members' tasks: waiting for it, and freeing it when a task exits (decision 0145)."""

import asyncio
import time
from contextlib import suppress

from iarnet.errors import InsufficientCapacity
from iarnet.federation.sharing.accounting import PeerAccounting
from iarnet.federation.sharing.partitions import Partition
from iarnet.models.lease import Lease
from iarnet.models.sharing import PeerLease

# This node's applications and other workloads free capacity without a notification.
_RECHECK_INTERVAL_S = 1.0


async def wait_for_task_capacity(
    accounting: PeerAccounting, lease: PeerLease, entry: Lease, count: int, timeout_s: float
) -> None:
    """Return once `count` more tasks like `entry` would fit, or after the timeout."""
    deadline = time.monotonic() + timeout_s
    while time.monotonic() < deadline:
        changed = accounting.changed
        with suppress(InsufficientCapacity):
            await accounting.require_task_capacity(lease, entry, count)
            return
        with suppress(TimeoutError):
            async with asyncio.timeout(_RECHECK_INTERVAL_S):
                await changed.wait()


async def free_exited_task(accounting: PeerAccounting, partition: Partition, lease: PeerLease, name: str) -> None:
    """Free what a task no longer needs if it has exited, and everything if its instance is gone."""
    lock = partition.lock(name)
    if lock.locked():  # a call of the borrower, which may take minutes; the next measurement tries again
        return
    async with lock:
        entry = await accounting.find_entry(lease, name)
        if entry is None or entry.state != "active" or not entry.resources.memory_bytes:
            return
        if (instance := await partition.provider.inspect(name)) is None:
            await accounting.release(lease, [name])
        elif instance.state in ("exited", "lost"):
            await accounting.keep_only_storage(lease, entry)
