"""SQL storage of the installation's identity."""

from datetime import datetime

from sqlalchemy import Connection, select, update

from iarnet.store.database import Database
from iarnet.store.statements import insert_if_absent
from iarnet.store.tables import installation

_ROW_ID = 1


class SqlInstallationRepository:
    """SQL implementation of `InstallationRepository`, on a single-row table."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def get_or_create_owner(self, proposed: str) -> str:
        """Insert `proposed` if the table is empty, and return the stored owner."""
        # Reading first lets `iarnet status` work on a database that is read-only or busy.
        stored: str | None = await self._database.read(lambda c: c.scalar(select(installation.c.owner)))
        if stored is not None:
            return stored
        return await self._database.write(lambda connection: _get_or_create_owner(connection, proposed))

    async def get_identity(self) -> bytes | None:
        """Read the column `sealed_identity`."""
        return await self._database.read(lambda connection: connection.scalar(select(installation.c.sealed_identity)))

    async def put_identity(self, sealed: bytes) -> None:
        """Update the column `sealed_identity`."""
        statement = update(installation).values(sealed_identity=sealed)
        await self._database.write_durable(lambda connection: connection.execute(statement).rowcount)

    async def get_restore_time(self) -> datetime | None:
        """Read the time that `mark_restored` has stored."""
        return await self._database.read(lambda connection: connection.scalar(select(installation.c.restored_at)))


def _get_or_create_owner(connection: Connection, proposed: str) -> str:
    insert_if_absent(connection, installation, {"only": _ROW_ID, "owner": proposed})
    owner: str = connection.scalars(select(installation.c.owner)).one()
    return owner
