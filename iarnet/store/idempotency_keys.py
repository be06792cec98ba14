"""SQL storage of the records of idempotency keys."""

from datetime import timedelta

from sqlalchemy import Connection, delete, false, select, update

from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, upsert_row
from iarnet.store.tables import idempotency_keys

_NEVER = false()


class SqlIdempotencyRepository:
    """SQL implementation of `IdempotencyRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def claim(self, key: str, record: bytes, lifetime: timedelta) -> bytes:
        """Delete the expired rows, insert a row unless it exists, and read it."""
        now, columns = self._clock(), idempotency_keys.c

        def work(connection: Connection) -> bytes:
            connection.execute(delete(idempotency_keys).where(columns.expires_at <= now))
            # Unlike DO NOTHING, an update that never applies locks the row, so it cannot be released before the read.
            values = {"record": record, "expires_at": now + lifetime}
            upsert_row(connection, idempotency_keys, {"id": key}, values, where=_NEVER)
            return bytes(connection.scalars(select(columns.record).where(columns.id == key)).one())

        return await self._database.write(work)

    async def replace(self, key: str, expected: bytes, record: bytes) -> None:
        """Update the row if it is unchanged."""
        columns = idempotency_keys.c
        statement = (
            update(idempotency_keys).where(columns.id == key, columns.record == expected).values(record=record)
        )
        await self._database.write(lambda connection: connection.execute(statement).rowcount)

    async def release(self, key: str, expected: bytes) -> None:
        """Delete the row if it is unchanged."""
        await self._database.write(
            lambda connection: delete_rows(connection, idempotency_keys, id=key, record=expected)
        )
