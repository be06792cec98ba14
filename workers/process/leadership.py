"""The election of a node's leader among its processes; see decision 0342.

As in client-go's `leaderelection`, a process judges a lease by how long it has itself seen no renewal, so that no
clocks are compared.
"""

import asyncio
import math
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from datetime import datetime, timedelta

import structlog

from iarnet.errors import StoreUnavailable
from iarnet.models.node_process import HEARTBEAT_INTERVAL_S, LEASE_DURATION_S, NodeProcess, ProcessTable
from iarnet.runtime.controllers import Controller, ControllerRunner
from iarnet.runtime.fence import Fence, read_uptime
from iarnet.runtime.local_health import loop_time
from iarnet.store.interfaces.processes import ProcessRepository

_RENEW_DEADLINE_S = LEASE_DURATION_S - 2
"""How long the leader relies on a heartbeat. The rest of the lease is for the calls that it has already sent."""
_STORE_TIMEOUT_S = 4.0
_PREFERENCE_WAIT_S = 4.0
"""How long a free lease is left to a better candidate."""
_TEMPORAL_GRACE_S = 10.0
"""How long the leader may be without Temporal while a candidate reaches it. It exceeds the age of any report."""
_FAILURE_PENALTY_S = 60.0
_SHUTDOWN_TIMEOUT_S = 30.0
_FORGET_AFTER = timedelta(hours=1)

log = structlog.get_logger()


@dataclass(frozen=True)
class Term:
    """One period in which this process leads.

    Attributes:
        has_local_engine: Whether `local-docker` is, or may become, the engine of this process.
        is_takeover: The former leader was lost or cut off from Temporal, so its connections may still be open.
        ended: Set when the process must stop leading. The fence stays open during a clean handover.
    """

    fence: Fence
    has_local_engine: bool = True
    is_takeover: bool = False
    ended: asyncio.Event = field(default_factory=asyncio.Event)


class Leadership:
    """Sends this process's heartbeats, and acquires and gives up the lease.

    Args:
        is_shared: Other processes may use the store. Otherwise, this one leads without any heartbeat.
        is_alone: No other process can join, because the store or the Temporal server is this one's own.

    Attributes:
        process: What this process publishes about itself.
        table: The node's processes as of the last heartbeat.
        term: The current term, or None while the process follows.
    """

    def __init__(
        self,
        processes: ProcessRepository,
        process: NodeProcess,
        table: ProcessTable,
        *,
        is_shared: bool,
        is_alone: bool,
    ) -> None:
        self.process = process
        self.table = table
        self.term: Term | None = None
        self.is_shared = is_shared
        self.is_alone = is_alone
        self._processes = processes
        self._silences = _Silences()
        self._disconnected: set[tuple[str, datetime]] = set()
        self._free_since = math.inf
        self._ending_since = math.inf
        self._cut_off_since = math.inf
        self._penalty_until = 0.0
        self.is_stopping = False
        self._changed = asyncio.Event()
        self._lock = asyncio.Lock()

    @asynccontextmanager
    async def run(self) -> AsyncIterator[None]:
        """Take part in the election during the block. A lease that is available at once is held on entry."""
        await self._send_heartbeat()
        heartbeat = Controller(
            "heartbeat",
            self._tick,
            interval_s=HEARTBEAT_INTERVAL_S,
            keeps_real_time=True,
            # No backoff: after an outage, the leader must renew its lease before the others give it up.
            expected_errors=(Exception,),
        )
        try:
            async with ControllerRunner().run(*([heartbeat] if self.is_shared else [])):
                yield
        finally:
            await self.resign()
            with suppress(StoreUnavailable, TimeoutError):
                await asyncio.wait_for(self._processes.remove(self.process.id), _STORE_TIMEOUT_S)

    def publish(self, **fields: object) -> None:
        """Change fields of `process`. The other processes see them after the next heartbeat."""
        self.process = self.process.model_copy(update=fields)

    async def wait_for_term(self) -> Term | None:
        """Wait until this process leads. Return None once it is stopping."""
        while not (self.term or self.is_stopping):
            self._changed.clear()
            await self._changed.wait()
        return None if self.is_stopping else self.term

    def stop(self) -> None:
        """End the current term, and begin no other."""
        self.is_stopping = True
        self.publish(is_candidate=False)
        self._changed.set()
        self.hand_over()

    def hand_over(self) -> None:
        """End the current term, so that the best candidate begins the next."""
        if term := self.term:
            term.ended.set()
            if not term.fence.is_current:  # the shutdown must not wait for the database
                term.fence.close()

    def depose(self, epoch: int) -> None:
        """End the term with this epoch at once, because another process has a newer one."""
        if (term := self.term) and term.fence.epoch == epoch and not term.fence.is_closed:
            log.warning("leadership lost", epoch=term.fence.epoch)
            term.fence.close()
            term.ended.set()

    async def resign(self, *, has_failed: bool = False) -> None:
        """Release the lease after its term has been shut down. After a failure, other candidates are preferred."""
        async with self._lock:
            term, self.term, self._ending_since = self.term, None, math.inf
            if has_failed:
                self._penalty_until = loop_time() + _FAILURE_PENALTY_S
            if term:
                term.fence.close()
                with suppress(StoreUnavailable, TimeoutError):  # a later heartbeat releases it, or it expires
                    await asyncio.wait_for(self._processes.release(term.fence.epoch), _STORE_TIMEOUT_S)

    def find_better_candidate(self) -> NodeProcess | None:
        """Return a running process that should lead rather than this one."""
        return next((each for each in self._list_successors() if self._rank(each) > self._rank(self.process)), None)

    async def _tick(self) -> None:
        try:
            async with asyncio.timeout(_STORE_TIMEOUT_S):
                await self._send_heartbeat()
        except Exception as error:
            # The others may have been unable to send theirs too.
            self._silences, self._cut_off_since = _Silences(), math.inf
            if self.term and self.term.ended.is_set():
                self.hand_over()
            if isinstance(error, TimeoutError):
                raise StoreUnavailable("The database did not answer a heartbeat in time.") from None
            raise

    async def _send_heartbeat(self) -> None:
        async with self._lock:
            is_candidate = self.process.role != "api" and not self.is_stopping
            is_ending = self.term is not None and self.term.ended.is_set()
            self.publish(is_candidate=is_candidate and not is_ending and loop_time() >= self._penalty_until)
            sent_at = read_uptime()
            self.table = await self._processes.heartbeat(self.process)
            self._silences.observe(self.table)
            self._cut_off_since = min(self._cut_off_since, loop_time()) if self._is_cut_off() else math.inf
            if self.term:
                self._review_term(self.term, sent_at)
            if self.term and loop_time() - self._ending_since > _SHUTDOWN_TIMEOUT_S:
                await self._abandon(self.term)
            await self._clean_up_lost_processes()
            if is_candidate and not self.term:
                await self._campaign()

    def _review_term(self, term: Term, renewed_at: float) -> None:
        if self.table.lease.epoch != term.fence.epoch:
            self.depose(term.fence.epoch)
            return
        term.fence.extend(renewed_at + _RENEW_DEADLINE_S)
        if term.ended.is_set():
            self._ending_since = min(self._ending_since, loop_time())
            return
        better = self.find_better_candidate()
        if loop_time() - self._cut_off_since >= _TEMPORAL_GRACE_S:
            log.warning("handing over to a process that reaches Temporal")
            self.hand_over()
        elif better and self._has_node_engine(better) and not self._has_node_engine(self.process):
            log.info("handing over to the process that has the local engine", process=better.name)
            self.hand_over()
        elif term.has_local_engine != self._may_use_engine():
            log.info("restarting as the leader, because the local engine has changed")
            self.hand_over()

    async def _abandon(self, term: Term) -> None:
        """Give up the lease of a term whose shutdown hangs, so that another process can lead."""
        term.fence.close()
        self._penalty_until = loop_time() + _FAILURE_PENALTY_S
        if self.table.lease.holder == self.process.id:
            log.warning("the leader's shutdown takes too long; releasing the lease")
            await self._processes.release(term.fence.epoch)

    async def _clean_up_lost_processes(self) -> None:
        for other in (each for each in self.table.processes if each.id != self.process.id):
            if not self.is_shared:
                await self._processes.remove(other.id)
            elif not self._silences.is_lost(other):
                continue
            elif (other.id, other.heartbeat_at) not in self._disconnected:
                # A process that was paused in a transaction would hold its locks forever.
                await self._processes.disconnect(other.id)
                self._disconnected.add((other.id, other.heartbeat_at))
                log.warning("process lost", process=other.name)
            elif not other.is_leader and self.table.read_at - other.heartbeat_at > _FORGET_AFTER:
                await self._processes.remove(other.id)

    async def _campaign(self) -> None:
        leader = self.table.leader
        # The lock of the data directory shows that an earlier process with this ID has ended.
        is_other = self.is_shared and leader is not None and leader.id != self.process.id
        if (leader and is_other and not self._silences.is_lost(leader)) or self._is_cut_off():
            self._free_since = math.inf
            return
        self._free_since = min(self._free_since, loop_time())
        defers = self.is_shared and (self.find_better_candidate() or not self.process.is_candidate)
        if defers and loop_time() - self._free_since < _PREFERENCE_WAIT_S:
            return
        sent_at = read_uptime()
        seen = self.table if self.is_shared else await self._processes.read()
        if lease := await self._processes.acquire(self.process.id, seen):
            fence = Fence(lease.epoch, sent_at + _RENEW_DEADLINE_S if self.is_shared else math.inf)
            processes = tuple(
                each.model_copy(update={"is_leader": each.id == lease.holder}) for each in seen.processes
            )
            self.table, self._free_since = seen.model_copy(update={"lease": lease, "processes": processes}), math.inf
            is_takeover = leader is not None or not all(each.reaches_temporal for each in seen.running)
            self.term = Term(fence, self._may_use_engine(), is_takeover)
            self._changed.set()

    def _list_successors(self) -> list[NodeProcess]:
        others = (each for each in self.table.running if each.id != self.process.id)
        return [each for each in others if each.is_candidate and each.reaches_temporal]

    def _is_cut_off(self) -> bool:
        """Return whether this process lacks Temporal while another candidate reaches it."""
        return not self.process.reaches_temporal and bool(self._list_successors())

    def _may_use_engine(self) -> bool:
        return self.is_alone or self.table.node.engine_id == self.process.engine_id

    def _has_node_engine(self, process: NodeProcess) -> bool:
        return bool(process.engine_id) and process.engine_id == self.table.node.engine_id

    def _rank(self, process: NodeProcess) -> tuple[bool, tuple[int, ...]]:
        return self._has_node_engine(process), process.build_number


class _Silences:
    """For how long this process has seen the same heartbeat of each other one, while the database answered."""

    def __init__(self) -> None:
        self._seconds: dict[tuple[str, datetime], float] = {}
        self._observed_at = 0.0

    def observe(self, table: ProcessTable) -> None:
        # A longer gap is a stall of this process or of the database, which says nothing about the others.
        step_s = min(loop_time() - self._observed_at, 2 * HEARTBEAT_INTERVAL_S)
        keys = [(each.id, each.heartbeat_at) for each in table.processes]
        self._seconds = {key: self._seconds[key] + step_s if key in self._seconds else 0.0 for key in keys}
        self._observed_at = loop_time()

    def is_lost(self, process: NodeProcess) -> bool:
        return self._seconds.get((process.id, process.heartbeat_at), 0.0) >= LEASE_DURATION_S
