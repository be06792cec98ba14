"""SQL storage of the workflow inputs that have been used."""

from sqlalchemy import Connection, select

from iarnet.models.audit import AuditEntry
from iarnet.store.audit import enqueue_audit_entries
from iarnet.store.database import Database
from iarnet.store.statements import insert_if_absent
from iarnet.store.tables import input_claims


class SqlInputClaimRepository:
    """SQL implementation of `InputClaimRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def claim(self, input_id: str, holder: str, entry: AuditEntry | None = None) -> str | None:
        """Insert the claim unless the input has one, and return the stored holder."""
        return await self._database.write(lambda connection: _claim(connection, input_id, holder, entry))

    async def get_holder(self, input_id: str) -> str | None:
        """Return the input's holder, or None if it is unclaimed."""
        return await self._database.read(lambda connection: _get_holder(connection, input_id))


def _claim(connection: Connection, input_id: str, holder: str, entry: AuditEntry | None) -> str | None:
    if entry and _get_holder(connection, input_id) is None:
        enqueue_audit_entries(connection, [entry])
    insert_if_absent(connection, input_claims, {"input_id": input_id, "holder": holder})
    return _get_holder(connection, input_id)


def _get_holder(connection: Connection, input_id: str) -> str | None:
    holder: str | None = connection.scalar(select(input_claims.c.holder).where(input_claims.c.input_id == input_id))
    return holder
