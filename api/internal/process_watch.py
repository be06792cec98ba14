"""A process's view of the node's other processes, which ends the connections to one that is lost or replaced."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import NamedTuple

from iarnet.errors import StoreUnavailable
from iarnet.models.node_process import HEARTBEAT_INTERVAL_S, NodeProcess, ProcessTable
from iarnet.runtime.controllers import Controller

# After an outage of the database, all heartbeats are old until their processes have connected again.
_CONFIRMATION_S = 4.0


class Leader(NamedTuple):
    """The `host:port` of the leader's internal listener, and the epoch of its lease."""

    address: str
    epoch: int


class ProcessWatch:
    """Follows the table of processes. While the store is unavailable, the last known state stays valid.

    Attributes:
        table: The result of the last read, or None before the first.
        running: The processes that are not known to be lost.
        leader: None while the lease is free, or its holder is lost.
        controller: Keeps these current. Set its `wakeup` to read the table at once.
    """

    def __init__(self, read: Callable[[], Awaitable[ProcessTable]]) -> None:
        self.table: ProcessTable | None = None
        self.running: tuple[NodeProcess, ...] = ()
        self.leader: Leader | None = None
        self.controller = Controller(
            "process-watch",
            self.refresh,
            interval_s=HEARTBEAT_INTERVAL_S,
            expected_errors=(StoreUnavailable,),
        )
        self._read = read
        self._lock = asyncio.Lock()
        self._lost_since: dict[str, float] = {}
        self._guards: dict[asyncio.Timeout, Callable[[], bool]] = {}

    async def refresh(self) -> None:
        """Read the table, and interrupt the blocks of `guard` whose condition has ended."""
        try:
            async with self._lock:  # an older result must not replace a newer one
                table = self.table = await self._read()
        except StoreUnavailable:
            self._lost_since = {}
            raise
        now, was_running = asyncio.get_running_loop().time(), {process.id for process in self.running}
        lost = (process.id for process in table.processes if process.is_lost(table.read_at))
        self._lost_since = {id: self._lost_since.get(id, now) for id in lost}
        gone = {
            id for id, since in self._lost_since.items() if id not in was_running or now - since >= _CONFIRMATION_S
        }
        self.running = tuple(process for process in table.processes if process.id not in gone)
        holder = next((process for process in self.running if process.is_leader and process.address), None)
        self.leader = Leader(holder.address, table.lease.epoch) if holder else None
        for timeout, is_valid in self._guards.items():
            if not (timeout.expired() or is_valid()):
                timeout.reschedule(0)

    @asynccontextmanager
    async def guard(self, is_valid: Callable[[], bool]) -> AsyncIterator[None]:
        """Interrupt the block with `TimeoutError` once `is_valid` returns False after a refresh."""
        async with asyncio.timeout(None) as timeout:
            self._guards[timeout] = is_valid
            try:
                yield
            finally:
                del self._guards[timeout]
