"""Snapshots of the whole store as SQLite files, which can be taken from and loaded into either kind of database."""

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import datetime
from pathlib import Path
from typing import Any

from sqlalchemy import (
    URL,
    BigInteger,
    Connection,
    DateTime,
    Integer,
    MetaData,
    TableClause,
    column,
    create_engine,
    func,
    inspect,
    select,
    table,
    update,
)
from sqlalchemy.types import TypeEngine

from iarnet.errors import Conflict, StoreUnavailable
from iarnet.store.columns import UtcDateTime
from iarnet.store.database import format_database_url, translate_database_errors
from iarnet.store.environment_links import renew_restored_previews
from iarnet.store.schema_upgrade import read_schema_revision, require_supported_schema, upgrade_schema
from iarnet.store.tables import (
    apps,
    change_log,
    file_sets,
    installation,
    leader_lease,
    metadata,
    node_processes,
    volumes,
)

_SKIPPED_TABLES = ("alembic_version", change_log.name, node_processes.name)
# A row may hold a chunk of a task's files.
_BATCH_ROWS = 64
_EPOCH_MARGIN = 1000
# Holds the lease of a copy, until the first leader replaces it.
_UNUSED_COPY = "migration"


def find_owner(connection: Connection) -> str | None:
    """Return the owner label of the installation in a database of any version, or None if no node has used it."""
    if not inspect(connection).has_table(installation.name):
        return None
    return connection.scalar(select(installation.c.owner))


def write_snapshot(connection: Connection, file: Path) -> None:
    """Copy all rows as of one moment into a new SQLite file with the same version of the schema.

    `connection` is in a transaction that has not been used yet. Writers are not blocked.

    Raises:
        InvalidConfig: The schema is from a pre-release or a newer version.
    """
    # Imported lazily: a node whose schema is current needs Alembic only for its backups.
    from iarnet.store.alembic_runner import run_migrations

    if connection.dialect.name == "postgresql":
        connection.exec_driver_sql("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY")
    revision = _require_known_revision(connection)
    with _connect(file) as snapshot:
        run_migrations(snapshot, revision)
        _replace_rows(_list_tables(snapshot), source=connection, target=snapshot)


def list_task_archives(file: Path) -> list[str]:
    """Return the names of the files in `tasks.directory` that a snapshot refers to."""
    with _connect(file) as snapshot:
        return sorted({*snapshot.scalars(select(file_sets.c.archive))})


def load_snapshot(connection: Connection, file: Path, *, taken_at: datetime, now: datetime) -> None:
    """Fill an unused database from a snapshot with the current schema, in the caller's transaction.

    Raises:
        Conflict: A node has used the database.
        InvalidConfig: The snapshot or the database is from a pre-release or a newer version.
    """
    upgrade_schema(connection)
    if find_owner(connection):
        where = format_database_url(connection.engine.url)
        raise Conflict("The database is in use.", where=where, hint="Set database_url to an empty database.")
    with _connect(file) as snapshot:
        _require_known_revision(snapshot)
        _replace_rows(_list_tables(snapshot), source=snapshot, target=connection)
    if connection.dialect.name == "postgresql":
        _advance_sequences(connection)
    # Providers reject an epoch below one that they have seen. No application changes more than once per second, so
    # this also exceeds the epochs that followed an earlier restore of the same snapshot.
    skipped = _EPOCH_MARGIN + max(0, int((now - taken_at).total_seconds()))
    connection.execute(update(apps).values(epoch=apps.c.epoch + skipped))
    connection.execute(update(volumes).values(is_unconfirmed=True))
    renew_restored_previews(connection, now)
    connection.execute(update(installation).values(restored_at=now))


def prepare_copy(connection: Connection, owner: str) -> None:
    """Create the schema for `copy_store`, in a database that is empty or has a copy that no process has led.

    Raises:
        Conflict: The database has other tables, another node's store, or one that this node has already used.
    """
    if read_schema_revision(connection) is None:
        is_usable = not inspect(connection).get_table_names()
    elif inspect(connection).has_table(leader_lease.name):
        found = find_owner(connection), connection.scalar(select(leader_lease.c.holder))
        is_usable = found[0] is None or found == (owner, _UNUSED_COPY)
    else:
        is_usable = False
    if not is_usable:
        where = format_database_url(connection.engine.url)
        raise Conflict("The database is not empty.", where=where, hint="Create a new database for this node.")
    upgrade_schema(connection)


def copy_store(connection: Connection, file: Path) -> int:
    """Copy the SQLite store of a stopped node to PostgreSQL, compare both, and return the number of rows.

    Unlike a restore, this changes no row, because the copy is not outdated. It runs in the caller's transaction.

    Raises:
        Conflict: See `prepare_copy`.
        StoreUnavailable: A table differs from its original.
    """
    with _connect(file) as source:
        prepare_copy(connection, find_owner(source) or "")
        _replace_rows(tables := _list_tables(source), source=source, target=connection)
        total = 0
        for each in tables:
            if (digest := _digest_rows(each, source)) != _digest_rows(each, connection):
                hint = "Check that the database has the encoding UTF8, and no triggers or rules of its own."
                raise StoreUnavailable("The copy differs from the original.", where=each.name, hint=hint)
            total += digest[0]
    _advance_sequences(connection)
    connection.execute(update(leader_lease).values(holder=_UNUSED_COPY))
    return total


def _digest_rows(each: TableClause, connection: Connection) -> tuple[int, int]:
    """Return the number of rows and a checksum, which depends neither on their order nor on the driver's types."""
    count = checksum = 0
    for row in connection.execute(select(each).execution_options(yield_per=_BATCH_ROWS)):
        count, checksum = count + 1, checksum + hash(tuple(row))
    return count, checksum


def _require_known_revision(connection: Connection) -> str:
    revision, where = read_schema_revision(connection) or "", format_database_url(connection.engine.url)
    require_supported_schema(revision, "database", where=where, allow_newer=False)
    return revision


@contextmanager
def _connect(file: Path) -> Iterator[Connection]:
    url = URL.create("sqlite", database=str(file))
    engine = create_engine(url)
    try:
        with translate_database_errors(url), engine.begin() as connection:
            yield connection
    finally:
        engine.dispose()


def _list_tables(snapshot: Connection) -> list[TableClause]:
    """Return the snapshot's tables, each after those that it refers to. Documents stay text, so no field is lost."""
    reflected = MetaData()
    reflected.reflect(snapshot)
    return [
        table(each.name, *(column(c.name, _make_portable(c.type)) for c in each.columns))
        for each in reflected.sorted_tables
        if each.name not in _SKIPPED_TABLES
    ]


def _make_portable(kind: TypeEngine[Any]) -> TypeEngine[Any]:
    if isinstance(kind, DateTime):
        return UtcDateTime()
    return BigInteger() if isinstance(kind, Integer) else kind.as_generic()


def _replace_rows(tables: list[TableClause], *, source: Connection, target: Connection) -> None:
    # Migrations insert some rows.
    for each in reversed(tables):
        target.execute(each.delete())
    for each in tables:
        rows = source.execute(select(each).execution_options(yield_per=_BATCH_ROWS))
        for batch in rows.mappings().partitions():
            target.execute(each.insert(), [dict(row) for row in batch])


def _advance_sequences(connection: Connection) -> None:
    for each in metadata.sorted_tables:
        if (key := each.autoincrement_column) is not None:
            connection.execute(select(func.setval(func.pg_get_serial_sequence(each.name, key.name), func.max(key))))
