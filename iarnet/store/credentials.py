"""SQL storage of sessions, API tokens and the list of signing keys."""

import hmac
from datetime import datetime
from typing import Any

from sqlalchemy import Connection, Row, bindparam, delete, insert, select, update

from iarnet.errors import Conflict, Unauthorized
from iarnet.models.access import Principal
from iarnet.models.user import Credential, CredentialAccess, SigningKey
from iarnet.store.app_names import require_project
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.interfaces.users import RefreshHashes
from iarnet.store.role_bindings import read_principal
from iarnet.store.statements import delete_rows, select_rows
from iarnet.store.tables import credentials, signing_keys, users
from iarnet.store.users import find_user_row, require_user_row

MAX_API_TOKENS_PER_USER = 100

_credential, _key = credentials.c, signing_keys.c
_IS_VALID = _credential.expires_at > bindparam("now")
_VALID = select(credentials).where(_IS_VALID).order_by(_credential.created_at, _credential.id)
_ACCESS = (
    select(credentials, users.c.groups, _key.id.label("key_id"), _key.retired_at)
    .select_from(credentials.outerjoin(users).outerjoin(signing_keys, _key.id == bindparam("key")))
    .where(_credential.id == bindparam("credential"), _IS_VALID, users.c.disabled.is_not(True))
)
_WITHOUT_USER = select(credentials).where(_credential.user.is_(None))
_KEY_IDS = select(_key.id)
_CURRENT_KEY = _KEY_IDS.where(_key.retired_at.is_(None))


class SqlCredentialRepository:
    """SQL implementation of `CredentialRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def add_session(self, session: Credential, hashes: RefreshHashes, *, password_hash: str | None) -> bool:
        """Insert a session's row, and note the time of the sign-in."""

        def work(connection: Connection) -> bool:
            user = find_user_row(connection, session.user)
            if user is None or user.disabled or user.password_hash != password_hash:
                return False
            self._insert(connection, session, secret_hash=hashes.current, family_hash=hashes.family)
            connection.execute(update(users).where(users.c.name == user.name).values(signed_in_at=session.created_at))
            return True

        return await self._database.write_serializable(work)

    async def add_api_token(self, token: Credential, secret_hash: str, *, created_with: str | None) -> None:
        """Insert an API token's row."""

        def work(connection: Connection) -> None:
            if created_with and not self._select(connection, id=created_with):
                raise Unauthorized("The session has ended.", where="Authorization", hint="Sign in again.")
            if token.user:
                require_user_row(connection, token.user)
            else:
                require_project(connection, _get_project(token))
            if len(self._select(connection, user=token.user, kind="api-token")) >= MAX_API_TOKENS_PER_USER:
                message = f"{token.user} already has {MAX_API_TOKENS_PER_USER} API tokens."
                raise Conflict(message, where=token.user, hint="Revoke some with `iarnet admin tokens rm`.")
            self._insert(connection, token, secret_hash=secret_hash)

        await self._database.write_serializable(work)

    async def rotate(
        self, session_id: str, presented: RefreshHashes, replacement: str | None
    ) -> tuple[Credential, bool] | None:
        """Compare and replace the hash in one serializable transaction, so that one of two concurrent uses loses."""

        def find(connection: Connection) -> Row[Any] | None:
            rows = self._select(connection, id=session_id)
            return next((row for row in rows if hmac.compare_digest(row.family_hash or "", presented.family)), None)

        def work(connection: Connection) -> tuple[Credential, bool] | None:
            if (row := find(connection)) is None:
                return None
            if replacement is None or not hmac.compare_digest(row.secret_hash, presented.current):
                delete_rows(connection, credentials, id=session_id)
                return _row_to_credential(row), False
            connection.execute(update(credentials).where(_credential.id == row.id).values(secret_hash=replacement))
            return _row_to_credential(row), True

        # Anyone can present a made-up token, which must neither take the write lock nor flush the caches.
        return await self._database.write_serializable(work) if await self._database.read(find) else None

    async def load_access(self, credential_id: str, key_id: str | None) -> CredentialAccess | None:
        """Read a credential, its user, the key and the bindings in one transaction."""
        parameters = {"credential": credential_id, "key": key_id or "", "now": self._clock()}

        def work(connection: Connection) -> CredentialAccess | None:
            if (row := connection.execute(_ACCESS, parameters).first()) is None:
                return None
            credential = _row_to_credential(row)
            if not credential.user:
                holder = Principal(name=f"token:{row.id}", projects={_get_project(credential): {"model.call"}})
                return CredentialAccess(credential, row.secret_hash, (), holder, None)
            key = SigningKey(row.key_id, row.retired_at) if row.key_id else None
            principal = read_principal(connection, row.user, row.groups)
            return CredentialAccess(credential, row.secret_hash, row.groups, principal, key)

        return await self._database.read(work)

    async def list_api_tokens(self, user: str | None) -> list[Credential]:
        """Read the API tokens that have not expired."""
        rows = await self._database.read(lambda c: self._select(c, user=user or None, kind="api-token"))
        return [each for each in map(_row_to_credential, rows) if user in (None, each.user)]

    async def delete_api_token(self, token_id: str, user: str | None) -> bool:
        """Delete an API token's row."""
        return await self._database.write(
            lambda connection: delete_rows(connection, credentials, id=token_id, user=user, kind="api-token")
        )

    async def delete_all(self, user: str) -> None:
        """Delete the rows of a user's credentials."""

        def work(connection: Connection) -> None:
            require_user_row(connection, user)
            delete_rows(connection, credentials, user=user)

        await self._database.write_serializable(work)

    async def find_signing_key(self) -> str | None:
        """Read the ID of the current key."""
        return await self._database.read(lambda connection: connection.scalar(_CURRENT_KEY))

    async def has_signing_key(self, key_id: str) -> bool:
        """Look for a key's row."""
        return await self._database.read(lambda connection: bool(select_rows(connection, _KEY_IDS, id=key_id).all()))

    async def add_signing_key(self, key_id: str, *, delete_before: datetime | None) -> list[str]:
        """Retire, delete and insert rows in one serializable transaction."""

        def work(connection: Connection) -> list[str]:
            connection.execute(update(signing_keys).where(_key.retired_at.is_(None)).values(retired_at=self._clock()))
            outdated = _KEY_IDS if delete_before is None else _KEY_IDS.where(_key.retired_at < delete_before)
            deleted = list(connection.scalars(outdated))
            connection.execute(delete(signing_keys).where(_key.id.in_(deleted)))
            connection.execute(insert(signing_keys), {"id": key_id})
            return deleted

        return await self._database.write_serializable(work)

    def _select(self, connection: Connection, **columns: str | None) -> list[Row[Any]]:
        return list(select_rows(connection, _VALID, {"now": self._clock()}, **columns))

    def _insert(self, connection: Connection, credential: Credential, **hashes: str) -> None:
        user, is_expired = credential.user or None, _credential.expires_at <= self._clock()
        connection.execute(delete(credentials).where(_credential.user == user, is_expired))
        connection.execute(insert(credentials), dict(credential) | {"user": user} | hashes)


def delete_project_tokens(connection: Connection, project: str) -> None:
    """Delete the tokens that belong to a project, so that they are not valid in a later one of the same name."""
    for row in connection.execute(_WITHOUT_USER).all():
        if project in row.scope.projects:
            delete_rows(connection, credentials, id=row.id)


def _get_project(token: Credential) -> str:
    assert token.scope
    assert token.scope.projects
    return token.scope.projects[0]


def _row_to_credential(row: Row[Any]) -> Credential:
    columns = {**row._mapping, "user": row.user or ""}
    return Credential(**{name: columns[name] for name in Credential.model_fields})
