"""Opens the store from a database URL."""

import os
from pathlib import Path

from sqlalchemy import URL, make_url
from sqlalchemy.exc import ArgumentError

from iarnet.errors import InvalidConfig, PrerequisiteMissing
from iarnet.store.base import Clock
from iarnet.store.database import Database
from iarnet.store.processes import format_session_name
from iarnet.store.schema_upgrade import require_supported_file, upgrade_schema
from iarnet.store.sql import SqlStore
from iarnet.store.sqlite import SqliteDatabase

MIGRATED_SUFFIX = ".migrated"
"""Ends the name of a SQLite file whose content has moved to PostgreSQL."""


async def open_store(url: str, clock: Clock, *, process_id: str = "") -> SqlStore:
    """Open the store and migrate its schema to this version.

    A missing SQLite file is created with mode 0600, because it holds encrypted secrets.

    Args:
        url: `sqlite:///path` or `postgresql://user:password@host/name`.
        clock: Returns the current timezone-aware time.
        process_id: Lets the node's other processes end the sessions of this one if it is lost.

    Raises:
        InvalidConfig: The URL is unsupported, or the schema is from a pre-release or a newer version. The
            database is left untouched.
        StoreUnavailable: The database does not respond.
        PrerequisiteMissing: The SQLite file cannot be created.
    """
    database = open_database(url, process_id)
    try:
        await database.write(upgrade_schema)
    except BaseException:
        await database.aclose()
        raise
    return SqlStore(database, clock)


def open_database(url: str, process_id: str = "") -> Database:
    """Open a database without migrating it. Errors are those of `open_store`."""
    try:
        parsed = make_url(url)
    except ArgumentError:
        raise _invalid_url_error("database_url is not a valid URL.") from None
    match parsed.drivername.partition("+")[0]:
        case "sqlite":
            return _open_sqlite(parsed)
        case "postgresql" | "postgres":
            return _open_postgresql(parsed, process_id)
        case other:
            raise _invalid_url_error(f"database_url uses the unsupported database {other}.")


def _open_sqlite(url: URL) -> Database:
    if url.database in (None, "", ":memory:"):
        raise _invalid_url_error("database_url must name a file, because several connections share the database.")
    path = Path(str(url.database))
    if not os.path.exists(path) and os.path.exists(f"{path}{MIGRATED_SUFFIX}"):
        raise InvalidConfig(
            "This node's store has moved to PostgreSQL, but its configuration still selects SQLite.",
            where="database_url",
            hint="Use the configuration file that `iarnet node migrate` has written. Do not override database_url.",
        )
    require_supported_file(path, "database", where=str(path))
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch(mode=0o600)
    except OSError as error:
        raise PrerequisiteMissing(
            f"Cannot create the database file: {error.strerror}.",
            where=str(path),
            hint="Check the directory's owner and permissions, or set database_url to another path.",
        ) from error
    return SqliteDatabase(url.set(drivername="sqlite"))


def _open_postgresql(url: URL, process_id: str) -> Database:
    """Open PostgreSQL, translating libpq's `sslmode` parameter for asyncpg."""
    # Imported lazily: most nodes use SQLite, and the driver would slow down every start.
    from iarnet.store.postgresql import PostgresDatabase

    query = {("ssl" if key == "sslmode" else key): value for key, value in url.query.items()}
    return PostgresDatabase(url.set(drivername="postgresql+asyncpg", query=query), format_session_name(process_id))


def _invalid_url_error(message: str) -> InvalidConfig:
    return InvalidConfig(
        message, where="database_url", hint="Use sqlite:////path/to/file.db or postgresql://user:password@host/name."
    )
