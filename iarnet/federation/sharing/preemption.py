"""The owner's side of preemption: choosing victims for a borrower, and stopping borrowers' tasks (decision 0159)."""

import asyncio
from collections.abc import Sequence

import structlog

from iarnet.errors import IarnetError, InsufficientCapacity
from iarnet.federation.sharing.accounting import PeerAccounting
from iarnet.federation.sharing.partitions import Partitions
from iarnet.models.allocation import is_allocation_name
from iarnet.models.lease import Lease, select_counted
from iarnet.models.placement import PlacementDemand
from iarnet.models.preemption import Preemption
from iarnet.models.sharing import PeerLease, SharingPolicy
from iarnet.models.workload import is_task_app
from iarnet.scheduling.placement.filters import filter_by_resources
from iarnet.scheduling.queue.preemption import Victim, list_leases, omit_storage, release_leases, select_victims
from iarnet.store.base import Clock, Store

log = structlog.get_logger()


class PeerPreemption:
    """Preempts borrowers' tasks. A victim is marked in the ledger first, so a restart resumes its stop."""

    def __init__(
        self, store: Store, accounting: PeerAccounting, partitions: Partitions, policy: SharingPolicy, clock: Clock
    ) -> None:
        self._store = store
        self._accounting = accounting
        self._partitions = partitions
        self._policy = policy
        self._clock = clock
        self._lock = asyncio.Lock()
        self._stops: dict[str, asyncio.Task[None]] = {}

    async def make_room(self, lease: PeerLease, entry: Lease, task_id: str) -> bool:
        """Preempt for a borrower's task if its `entry` then fits, and return whether room is being made. Idempotent.

        Raises:
            InsufficientCapacity: Other work has the next turn on the provider.
        """
        async with self._lock:
            await self._accounting.require_turn(lease, entry.priority)
            victims = await self._select_victims(lease, entry)
            if not victims:
                return victims is not None and await self._accounting.nominations.exists(lease, entry.instance)
            await self._accounting.nominations.add(lease, entry)
            if chosen := [each for each in victims if not each.preemption]:
                preemption = Preemption(
                    task_id=task_id, node=lease.origin_name, priority=entry.priority, time=self._clock()
                )
                await self._store.tasks.preempt(chosen, preemption)
                log.info("preempting", task=entry.id, victims=[each.id for each in chosen])
        await self.stop_victims()
        return True

    async def stop_victims(self) -> None:
        """Begin to stop the marked tasks that still hold capacity."""
        attached = self._partitions.list_provider_ids()
        for lease in await self._store.peer_leases.list():
            if not (is_task_app(lease.app) and lease.scope.provider_id in attached):
                continue
            entries = [each for each in await self._accounting.list_entries(lease) if each.resources.memory_bytes]
            for entry in select_counted(entries):
                if entry.preemption and entry.id not in self._stops:
                    members = [each for each in entries if each.parent == entry.id]
                    self._stops[entry.id] = asyncio.create_task(self._stop_with_members(lease, entry, members))

    async def aclose(self) -> None:
        """Cancel the stops. The next process repeats them."""
        stops = [*self._stops.values()]
        for each in stops:
            each.cancel()
        await asyncio.gather(*stops, return_exceptions=True)

    async def _select_victims(self, lease: PeerLease, entry: Lease) -> list[Lease] | None:
        """Return the leases that must end so that an entry fits, including marked ones; None if nothing helps."""
        held = await self._accounting.list_origin_entries(lease.scope.origin_id)
        provider_ids = await self._accounting.nominations.list_competing_providers(entry.provider_id)
        leases = [x for x in await self._store.peer_leases.list() if x.scope.provider_id in provider_ids]
        entries = [e for x in leases if is_task_app(x.app) for e in await self._accounting.list_entries(x)]
        state = await self._accounting.get_state(entry.provider_id)
        demand = PlacementDemand(component="task", resources=entry.resources, devices=entry.device_needs)
        own = {each.id for each in held}
        running = [each for each in select_counted(entries) if each.resources.memory_bytes and each.id != entry.id]
        ending = [each for each in running if each.preemption]

        def fits(victims: Sequence[Lease]) -> bool:
            gone = {entry.id, *(each.id for each in victims), *(each.id for each in held if each.preemption)}
            others = [each for each in held if gone.isdisjoint((each.id, each.parent))]
            try:
                self._accounting.require_peer_limits(lease, entry, others)
            except InsufficientCapacity:
                return False
            return not filter_by_resources([demand], release_leases(state, [*map(omit_storage, victims)]))

        def is_outranked(other: Lease) -> bool:
            return self._policy.outranks(entry.priority, other.priority, is_same_borrower=other.id in own)

        if fits(()):
            return []
        candidates = [
            Victim(each.priority if each.id in own else min(each.priority, self._policy.max_priority), (each,))
            for each in running
            if each.preemptible and not each.preemption and is_outranked(each)
        ]
        chosen = select_victims(candidates, lambda victims: fits([*ending, *victims]))
        return None if chosen is None else [*ending, *list_leases(chosen)]

    async def _stop_with_members(self, lease: PeerLease, entry: Lease, members: Sequence[Lease]) -> None:
        """Free an allocation last, because its members do not count by themselves while it exists."""
        try:
            await asyncio.gather(*(self._stop(lease, each.instance) for each in members))
            await self._stop(lease, entry.instance)
        except IarnetError as error:  # the next measurement of the provider tries again
            log.warning("stopping a preempted task failed", lease=entry.id, problem=error.message)
        finally:
            del self._stops[entry.id]

    async def _stop(self, lease: PeerLease, name: str) -> None:
        partition = self._partitions.get(lease.scope)
        async with partition.lock(name):
            entry = await self._accounting.find_entry(lease, name)
            if not (entry and entry.preemption):
                return
            if not is_allocation_name(name) and await partition.provider.inspect(name):
                await partition.provider.stop(name)
            # The entry stays, so that the borrower learns who has preempted it.
            await self._accounting.keep_only_storage(lease, entry)
