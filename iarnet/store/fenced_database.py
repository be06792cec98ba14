"""The database as a leader sees it: a write commits only while the lease has the leader's epoch."""

from collections.abc import AsyncGenerator, Callable

from sqlalchemy import Connection, select

from iarnet.models.change_notice import ChangeBatch
from iarnet.runtime.fence import build_fenced_error
from iarnet.store.database import Database, T
from iarnet.store.tables import leader_lease

# The shared lock makes a takeover wait for the commit. No write of an epoch can follow one of the next.
_LOCK_EPOCH = select(leader_lease.c.epoch).with_for_update(read=True)


class FencedDatabase:
    """A `Database` whose writes raise `StoreUnavailable` once the lease has been acquired again after `epoch`."""

    def __init__(self, database: Database, epoch: int, on_refusal: Callable[[], None] = lambda: None) -> None:
        self._database = database
        self._epoch = epoch
        self._on_refusal = on_refusal

    async def read(self, work: Callable[[Connection], T]) -> T:
        """Run a read-only transaction."""
        return await self._database.read(work)

    async def write(self, work: Callable[[Connection], T]) -> T:
        """Run a fenced write transaction."""
        return await self._database.write(self._fence(work))

    async def write_serializable(self, work: Callable[[Connection], T]) -> T:
        """Run a fenced serializable write transaction."""
        return await self._database.write_serializable(self._fence(work))

    async def write_durable(self, work: Callable[[Connection], T]) -> T:
        """Run a fenced durable write transaction."""
        return await self._database.write_durable(self._fence(work))

    def watch_changes(self) -> AsyncGenerator[ChangeBatch, None]:
        """Watch the underlying database."""
        return self._database.watch_changes()

    async def aclose(self) -> None:
        """Close the underlying database."""
        await self._database.aclose()

    def _fence(self, work: Callable[[Connection], T]) -> Callable[[Connection], T]:
        def fenced(connection: Connection) -> T:
            if connection.scalar(_LOCK_EPOCH) != self._epoch:
                self._on_refusal()
                raise build_fenced_error(self._epoch)
            return work(connection)

        return fenced
