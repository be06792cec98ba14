"""SQL storage of encrypted secret values. Encryption is done by `iarnet.secrets`."""

from sqlalchemy import ColumnElement, delete, func, select, update

from iarnet.models.credential import CredentialScope
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.statements import select_rows, upsert_row
from iarnet.store.tables import secrets

_CIPHERTEXT = select(secrets.c.sealed)
_SCOPE = select(secrets.c.scope)


class SqlSecretRepository:
    """SQL implementation of `SecretRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def put(self, name: str, ciphertext: bytes, scope: CredentialScope | None = None) -> None:
        """Upsert an encrypted value, with the current time."""
        values = {"sealed": ciphertext, "written_at": self._clock(), **({"scope": scope} if scope else {})}
        await self._database.write(lambda connection: upsert_row(connection, secrets, {"name": name}, values))

    async def get(self, name: str) -> bytes | None:
        """Read an encrypted value, or None."""
        return await self._database.read(lambda connection: select_rows(connection, _CIPHERTEXT, name=name).scalar())

    async def get_scope(self, name: str) -> CredentialScope | None:
        """Read the column `scope`."""
        return await self._database.read(lambda connection: select_rows(connection, _SCOPE, name=name).scalar())

    async def set_scope(self, name: str, scope: CredentialScope | None) -> None:
        """Update the column `scope`."""
        statement = update(secrets).where(secrets.c.name == name).values(scope=scope)
        await self._database.write(lambda connection: connection.execute(statement).rowcount)

    async def delete(self, prefix: str) -> None:
        """Delete the rows whose names start with `prefix`."""
        statement = delete(secrets).where(has_secret_prefix(prefix))
        await self._database.write(lambda connection: connection.execute(statement))

    async def list_names(self, prefix: str = "") -> list[str]:
        """Read the names that start with `prefix`, in order."""
        query = select(secrets.c.name).where(has_secret_prefix(prefix)).order_by(secrets.c.name)
        return await self._database.read(lambda connection: list(connection.scalars(query)))


def has_secret_prefix(prefix: str) -> ColumnElement[bool]:
    """Match a prefix without LIKE, which ignores case on SQLite and treats `_` as a wildcard."""
    return func.substr(secrets.c.name, 1, len(prefix)) == prefix
