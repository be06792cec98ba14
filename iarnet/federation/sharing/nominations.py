"""Nominations: the right of a borrower's task to the capacity that its preemption frees (decision 0159)."""

from datetime import timedelta

from iarnet.errors import InsufficientCapacity
from iarnet.models.lease import Lease
from iarnet.models.preemption import NOMINATION_S
from iarnet.models.resources import Resources
from iarnet.models.sharing import PeerLease, SharingPolicy
from iarnet.scheduling.placement.capacity import group_by_ledger
from iarnet.store.base import Clock, Store

_SUFFIX = ".nomination"


class Nominations:
    """Keeps one nomination per borrower and provider, as an entry of the ledger that holds nothing and expires."""

    def __init__(self, store: Store, policy: SharingPolicy, clock: Clock) -> None:
        self._store = store
        self._policy = policy
        self._clock = clock

    async def add(self, lease: PeerLease, entry: Lease) -> None:
        """Nominate the task that will hold `entry`, or renew its nomination."""
        app = lease.ledger_app + _SUFFIX
        nomination = Lease(
            id=app,
            provider_id=entry.provider_id,
            app=app,
            component=entry.component,
            instance=f"{entry.instance}{_SUFFIX}",
            resources=Resources(),
            state="reserved",
            expires_at=self._clock() + timedelta(seconds=NOMINATION_S),
            priority=entry.priority,
        )
        await self._store.ledger.reserve([nomination], {entry.provider_id: Resources()})

    async def exists(self, lease: PeerLease, name: str) -> bool:
        """Return whether the task with this instance name is nominated."""
        found = await self._store.ledger.list_leases(app=lease.ledger_app + _SUFFIX)
        return any(each.instance == f"{name}{_SUFFIX}" for each in found)

    async def remove(self, lease: PeerLease, name: str) -> bool:
        """End the nomination of the task with this instance name, and return whether it had one."""
        if is_nominated := await self.exists(lease, name):
            await self._store.ledger.release([lease.ledger_app + _SUFFIX])
        return is_nominated

    async def require_turn(self, lease: PeerLease, priority: int) -> None:
        """Raise `InsufficientCapacity` if a task with this priority would take what was freed for another one."""
        for provider_id in await self.list_competing_providers(lease.scope.provider_id):
            for each in (x for x in await self._store.ledger.list_leases(provider_id) if x.app.endswith(_SUFFIX)):
                # A borrower orders its own tasks of one priority.
                is_own = each.app == lease.ledger_app + _SUFFIX
                if not self._policy.outranks(priority + is_own, each.priority, is_same_borrower=is_own):
                    message = f"Node {self._policy.node} is making room for other work that comes first."
                    raise InsufficientCapacity(message, where=provider_id, hint="Wait for other tasks to end.")

    async def list_competing_providers(self, provider_id: str) -> list[str]:
        """Return the IDs of the providers that draw on the same capacity as this one, including its own."""
        return group_by_ledger(await self._store.providers.list_states()).get(provider_id, [provider_id])
