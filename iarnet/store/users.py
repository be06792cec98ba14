"""SQL storage of users. Writes are serializable, so that a sign-in cannot overlap a removal or a password reset."""

from collections.abc import Sequence
from typing import Any

from sqlalchemy import Connection, Row, delete, insert, select, update

from iarnet.errors import AlreadyExists, Conflict
from iarnet.models.user import User, user_not_found_error
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.role_bindings import delete_user_bindings, keep_last_administrator
from iarnet.store.statements import delete_rows, select_rows
from iarnet.store.tables import credentials, users

_USERS = select(users).order_by(users.c.name)
_ANY_PASSWORD = select(users.c.name).where(users.c.password_hash.is_not(None)).limit(1)


class SqlUserRepository:
    """SQL implementation of `UserRepository`."""

    def __init__(self, database: Database, clock: Clock) -> None:
        self._database = database
        self._clock = clock

    async def create(self, name: str, password_hash: str | None, groups: Sequence[str] = ()) -> User:
        """Insert a user's row unless the name is taken."""

        def work(connection: Connection) -> User:
            if find_user_row(connection, name):
                hint = "Choose another name, or reset the password with `iarnet admin users passwd`."
                raise AlreadyExists(f"User {name!r} already exists.", where=name, hint=hint)
            return self._insert(connection, name, groups, password_hash=password_hash)

        return await self._database.write_serializable(work)

    async def save_external(self, issuer: str, subject: str, names: Sequence[str], groups: Sequence[str]) -> User:
        """Update the row with this issuer and subject, or insert one."""

        def work(connection: Connection) -> User:
            if row := select_rows(connection, _USERS, issuer=issuer, subject=subject).first():
                return _update(connection, row.name, groups=_normalize_groups(groups))
            name = next((each for each in names if not find_user_row(connection, each)), None)
            if name is None:
                raise AlreadyExists(f"User {names[0]!r} already exists.", hint="Ask an administrator to remove it.")
            # Users can often choose their name at the provider, so it must not earn them a binding.
            delete_user_bindings(connection, name)
            return self._insert(connection, name, groups, issuer=issuer, subject=subject)

        return await self._database.write_serializable(work)

    async def get(self, name: str) -> User:
        """Read a user's row."""
        return await self._database.read(lambda connection: _row_to_user(require_user_row(connection, name)))

    async def list_users(self) -> list[User]:
        """Read all rows."""
        return await self._database.read(lambda connection: [*map(_row_to_user, connection.execute(_USERS))])

    async def has_passwords(self) -> bool:
        """Look for a row with a password hash."""
        return await self._database.read(lambda connection: connection.scalar(_ANY_PASSWORD) is not None)

    async def find_password_hash(self, name: str) -> str | None:
        """Read a user's password hash."""
        row = await self._database.read(lambda connection: find_user_row(connection, name))
        return row.password_hash if row else None

    async def update(self, name: str, *, disabled: bool | None = None, groups: Sequence[str] | None = None) -> User:
        """Update a user's row."""

        def work(connection: Connection) -> User:
            row = require_user_row(connection, name)
            if groups is not None and row.issuer:
                hint = "Change them at the provider. They apply at the user's next sign-in."
                raise Conflict(f"The teams of {name} come from the identity provider.", where="groups", hint=hint)
            if disabled:
                _delete_sessions(connection, name)
            with keep_last_administrator(connection):
                return _update(
                    connection,
                    name,
                    disabled=row.disabled if disabled is None else disabled,
                    groups=row.groups if groups is None else _normalize_groups(groups),
                )

        return await self._database.write_serializable(work)

    async def set_password(
        self, name: str, password_hash: str, *, replaces: str | None = None, keep_session: str = ""
    ) -> None:
        """Update a user's password hash, and delete its sessions."""

        def work(connection: Connection) -> None:
            row = require_user_row(connection, name)
            if row.issuer:
                hint = "Change the password at the provider."
                raise Conflict(f"{name} signs in through the identity provider.", where=name, hint=hint)
            if replaces not in (None, row.password_hash):
                raise Conflict("The password was changed by another request.", where=name, hint="Sign in again.")
            _update(connection, name, password_hash=password_hash)
            _delete_sessions(connection, name, keep_session)

        await self._database.write_serializable(work)

    async def delete(self, name: str) -> None:
        """Delete a user's row and bindings. The foreign key deletes its credentials."""

        def work(connection: Connection) -> None:
            require_user_row(connection, name)
            with keep_last_administrator(connection):
                delete_user_bindings(connection, name)
                delete_rows(connection, users, name=name)

        await self._database.write_serializable(work)

    def _insert(self, connection: Connection, name: str, groups: Sequence[str], **values: str | None) -> User:
        row = {"name": name, "groups": _normalize_groups(groups), "disabled": False, "created_at": self._clock()}
        connection.execute(insert(users), row | values)
        return _row_to_user(require_user_row(connection, name))


def find_user_row(connection: Connection, name: str) -> Row[Any] | None:
    """Return a user's row in the caller's transaction, or None."""
    return select_rows(connection, _USERS, name=name).first()


def require_user_row(connection: Connection, name: str) -> Row[Any]:
    """Return a user's row in the caller's transaction, or raise `NotFound`."""
    if (row := find_user_row(connection, name)) is None:
        raise user_not_found_error(name)
    return row


def _update(connection: Connection, name: str, **values: Any) -> User:
    connection.execute(update(users).where(users.c.name == name).values(values))
    return _row_to_user(require_user_row(connection, name))


def _delete_sessions(connection: Connection, name: str, keep: str = "") -> None:
    column = credentials.c
    connection.execute(delete(credentials).where(column.user == name, column.kind != "api-token", column.id != keep))


def _normalize_groups(groups: Sequence[str]) -> tuple[str, ...]:
    return tuple(sorted(set(groups)))


def _row_to_user(row: Row[Any]) -> User:
    values = dict(row._mapping)
    return User(has_password=values.pop("password_hash") is not None, **values)
