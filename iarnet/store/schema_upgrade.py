"""Upgrades a database to the current schema."""

from sqlalchemy import Connection, inspect, text

HEAD_REVISION = "0165_from_0164"
"""The newest revision in `migrations/versions`."""

_ADVISORY_LOCK_KEY = 0x1A12_4E7  # arbitrary, but must be the same in every version


def upgrade_schema(connection: Connection) -> bool:
    """Migrate the schema atomically, in the connection's transaction. Return False if it was current.

    If several processes open the database concurrently, one migrates and the others wait: on SQLite because of BEGIN
    IMMEDIATE, on PostgreSQL because of an advisory lock.

    Raises:
        InvalidConfig: The schema is from an incompatible version.
    """
    if connection.dialect.name == "postgresql":
        connection.execute(text("SELECT pg_advisory_xact_lock(:key)"), {"key": _ADVISORY_LOCK_KEY})
    if read_schema_revision(connection) == HEAD_REVISION:
        return False
    # Imported lazily: the schema is almost always current, and importing Alembic takes longer than this check.
    from iarnet.store.alembic_runner import run_migrations

    run_migrations(connection)
    return True


def read_schema_revision(connection: Connection) -> str | None:
    """Return the revision of the database's schema, or None if it has none."""
    if not inspect(connection).has_table("alembic_version"):
        return None
    found: str | None = connection.scalar(text("SELECT version_num FROM alembic_version"))
    return found
