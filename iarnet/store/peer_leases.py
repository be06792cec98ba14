"""SQL storage of the leases that this node has granted to other members."""

from datetime import datetime
from typing import Any

from sqlalchemy import Connection, Row, select, update

from iarnet.models.sharing import PeerLease, Scope
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.metering import apply_borrower
from iarnet.store.statements import delete_rows, select_rows, upsert_row
from iarnet.store.tables import peer_leases

_ALL = select(peer_leases).order_by(peer_leases.c.id)


class SqlPeerLeaseRepository:
    """SQL implementation of `PeerLeaseRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def save(self, lease: PeerLease) -> None:
        """Upsert a lease, and attribute its usage to its controller. A recorded stop must outlast a power loss."""
        values = lease.scope.model_dump(exclude={"is_local"}) | {"lease": lease, "renewed_at": lease.renewed_at}
        now = self._clock()

        def work(connection: Connection) -> None:
            upsert_row(connection, peer_leases, {"id": lease.id}, values)
            apply_borrower(connection, lease, now)

        await self._database.write_durable(work)

    async def renew(self, scope: Scope, time: datetime, controller_id: str | None = None) -> None:
        """Update the selected leases in one statement."""
        leases = await self.list(scope.origin_id, scope.provider_id)
        ids = [lease.id for lease in leases if controller_id in (None, lease.controller_id)]
        statement = update(peer_leases).where(peer_leases.c.id.in_(ids)).values(renewed_at=time)
        await self._database.write(lambda connection: connection.execute(statement))

    async def delete(self, lease_id: str) -> None:
        """Delete a lease's row."""
        await self._database.write(lambda connection: delete_rows(connection, peer_leases, id=lease_id))

    async def find(self, lease_id: str) -> PeerLease | None:
        """Read one lease."""
        row = await self._database.read(lambda connection: select_rows(connection, _ALL, id=lease_id).one_or_none())
        return _row_to_lease(row) if row else None

    async def list(self, origin_id: str | None = None, provider_id: str | None = None) -> list[PeerLease]:
        """Read the leases, ordered by ID."""
        return await self._database.read(
            lambda c: [_row_to_lease(r) for r in select_rows(c, _ALL, origin_id=origin_id, provider_id=provider_id)]
        )


def _row_to_lease(row: Row[Any]) -> PeerLease:
    lease: PeerLease = row.lease
    return lease.model_copy(update={"renewed_at": row.renewed_at})
