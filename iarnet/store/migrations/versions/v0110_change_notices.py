"""Announce each write to the processes that watch the database.

SQLite drops a table's triggers when a batch migration recreates the table; such a migration must create them again.
"""

from collections.abc import Iterator
from typing import NamedTuple

import sqlalchemy as sa
from alembic import op

revision = "0110_from_0109"
down_revision = "0109_from_0108"

_LOG_LENGTH = 5000


class _Source(NamedTuple):
    """A table, with SQL expressions over `{row}` for the subject, and the condition under which an update counts."""

    table: str
    kind: str = "'app'"
    name: str = "{row}.app"
    operations: tuple[str, ...] = ("INSERT", "UPDATE", "DELETE")
    condition: str = "TRUE"


_SOURCES = (
    _Source("apps", name="{row}.name"),
    *map(_Source, ("deployments", "sources", "analyses", "revisions", "build_logs", "instances", "volumes")),
    *map(_Source, ("app_controls", "ports", "services", "endpoints", "routes", "domains")),
    _Source("events", "CASE {row}.app WHEN '' THEN 'peer' ELSE 'app' END", operations=("INSERT",)),
    _Source(
        "certificates", name="(SELECT app FROM domains WHERE host = {row}.host)", operations=("INSERT", "UPDATE")
    ),
    _Source("provider_registrations", "'provider'", "{row}.id"),
    _Source("provider_states", "'provider'", "{row}.id"),
    _Source("leases", "'provider'", "{row}.provider_id"),
    _Source("discovered_providers", "'provider'", "''"),
    # Measurements and renewals rewrite these rows all the time.
    _Source("peers", "'peer'", "{row}.id", condition="OLD.status <> NEW.status OR OLD.confirmed <> NEW.confirmed"),
    _Source("peer_leases", "'peer'", "{row}.origin_id", condition="OLD.lease <> NEW.lease"),
    _Source("peer_changes", "'peer'", "''", operations=("INSERT",)),
    _Source("peer_addresses", "'peer'", "{row}.peer_id"),
)


def upgrade() -> None:
    """Create the `change_log` table, the triggers, and an index of deployments by status."""
    op.create_index("ix_deployments_status_started_at", "deployments", ["status", "started_at"])
    op.create_table(
        "change_log",
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("kind", sa.Text, nullable=False),
        sa.Column("name", sa.Text, nullable=False),
    )
    connection = op.get_bind()
    for statement in _list_sqlite_triggers() if connection.dialect.name == "sqlite" else _list_postgresql_triggers():
        connection.exec_driver_sql(statement)


def _list_sqlite_triggers() -> Iterator[str]:
    yield (
        "CREATE TRIGGER prune_change_log AFTER INSERT ON change_log"
        f" BEGIN DELETE FROM change_log WHERE id <= NEW.id - {_LOG_LENGTH}; END"
    )
    for source in _SOURCES:
        for operation in source.operations:
            subject = f"{source.kind}, {source.name}".format(row="OLD" if operation == "DELETE" else "NEW")
            yield (
                f"{_format_trigger(source, operation)}"
                f" BEGIN INSERT INTO change_log (kind, name) VALUES ({subject}); END"
            )


def _list_postgresql_triggers() -> Iterator[str]:
    for source in _SOURCES:
        # A payload of 8,000 bytes would fail the write.
        payload = f"{source.kind} || ' ' || left({source.name}, 255)"
        yield (
            f"CREATE FUNCTION announce_{source.table}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            f" IF TG_OP = 'DELETE' THEN PERFORM pg_notify('iarnet_changes', {payload.format(row='OLD')});"
            f" ELSE PERFORM pg_notify('iarnet_changes', {payload.format(row='NEW')}); END IF; RETURN NULL; END $$"
        )
        for operation in source.operations:
            yield f"{_format_trigger(source, operation)} EXECUTE FUNCTION announce_{source.table}()"


def _format_trigger(source: _Source, operation: str) -> str:
    condition = source.condition if operation == "UPDATE" else "TRUE"
    return (
        f"CREATE TRIGGER announce_{source.table}_{operation.lower()} AFTER {operation} ON {source.table}"
        f" FOR EACH ROW WHEN ({condition})"
    )
