"""Store backups, restores, their targets and schedules, and announce their changes."""

import sqlalchemy as sa
from alembic import op

revision = "0137_from_0136"
down_revision = "0136_from_0135"

# Each table, with the kind of its subject and the column that names it.
_SUBJECTS = (
    ("backups", "backup", "app"),
    ("restores", "backup", "app"),
    ("backup_schedules", "backup", "app"),
    ("backup_targets", "backup_target", "project"),
)


def upgrade() -> None:
    """Create the tables of backups."""
    op.create_table(
        "backups",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, nullable=False, index=True),
        sa.Column("project", sa.Text, nullable=False),
        sa.Column("target", sa.Text, nullable=False),
        sa.Column("status", sa.Text, nullable=False, index=True),
        sa.Column("created_at", sa.DateTime(timezone=True), nullable=False),
        sa.Column("backup", sa.Text, nullable=False),
    )
    op.create_table(
        "restores",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("backup_id", sa.Text, sa.ForeignKey("backups.id", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("app", sa.Text, nullable=False),
        sa.Column("is_open", sa.Boolean, nullable=False, index=True),
        sa.Column("created_at", sa.DateTime(timezone=True), nullable=False),
        sa.Column("restore", sa.Text, nullable=False),
    )
    op.create_table(
        "backup_targets",
        sa.Column("project", sa.Text, primary_key=True),
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("target", sa.Text, nullable=False),
    )
    op.create_table(
        "backup_schedules",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("schedule", sa.Text, nullable=False),
        sa.Column("holder", sa.Text),
    )
    op.create_table(
        "paused_instances",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("epoch", sa.BigInteger, nullable=False),
    )
    for table, kind, column in _SUBJECTS:
        _create_triggers(op.get_bind(), table, kind, column)


def _create_triggers(connection: sa.Connection, table: str, kind: str, column: str) -> None:
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            f"CREATE FUNCTION announce_{table}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            f" IF TG_OP = 'DELETE' THEN PERFORM pg_notify('iarnet_changes', '{kind} ' || OLD.{column});"
            f" ELSE PERFORM pg_notify('iarnet_changes', '{kind} ' || NEW.{column}); END IF; RETURN NULL; END $$"
        )
    for operation, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")):
        name = f"announce_{table}_{operation.lower()}"
        insert = f"BEGIN INSERT INTO change_log (kind, name) VALUES ('{kind}', {row}.{column}); END"
        action = insert if is_sqlite else f"EXECUTE FUNCTION announce_{table}()"
        connection.exec_driver_sql(f"CREATE TRIGGER {name} AFTER {operation} ON {table} FOR EACH ROW {action}")
