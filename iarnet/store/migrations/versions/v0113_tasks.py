"""Store tasks, their dependencies and their output, and announce changes of tasks."""

import sqlalchemy as sa
from alembic import op

revision = "0113_from_0112"
down_revision = "0112_from_0111"


def upgrade() -> None:
    """Create the `tasks`, `task_dependencies` and `task_logs` tables."""
    op.create_table(
        "tasks",
        sa.Column("number", sa.BigInteger().with_variant(sa.Integer, "sqlite"), primary_key=True),
        sa.Column("id", sa.Text, nullable=False, unique=True),
        sa.Column("state", sa.Text, nullable=False, index=True),
        sa.Column("notice", sa.Integer, nullable=False, index=True),
        sa.Column("finished_at", sa.DateTime(timezone=True)),
        sa.Column("task", sa.Text, nullable=False),
        sqlite_autoincrement=True,
    )
    op.create_table(
        "task_dependencies",
        sa.Column("task_id", sa.Text, sa.ForeignKey("tasks.id", ondelete="CASCADE"), primary_key=True),
        sa.Column("dependency_id", sa.Text, primary_key=True, index=True),
    )
    op.create_table(
        "task_logs",
        sa.Column("task_id", sa.Text, sa.ForeignKey("tasks.id", ondelete="CASCADE"), primary_key=True),
        sa.Column("end_offset", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("line", sa.Text, nullable=False),
    )
    _create_triggers(op.get_bind())


def _create_triggers(connection: sa.Connection) -> None:
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            "CREATE FUNCTION announce_tasks() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            " IF TG_OP = 'DELETE' THEN PERFORM pg_notify('iarnet_changes', 'task ' || OLD.id);"
            " ELSE PERFORM pg_notify('iarnet_changes', 'task ' || NEW.id); END IF; RETURN NULL; END $$"
        )
    for operation, row in (("INSERT", "NEW"), ("UPDATE OF task", "NEW"), ("DELETE", "OLD")):
        name = f"announce_tasks_{operation.split()[0].lower()}"
        insert = f"BEGIN INSERT INTO change_log (kind, name) VALUES ('task', {row}.id); END"
        action = insert if is_sqlite else "EXECUTE FUNCTION announce_tasks()"
        connection.exec_driver_sql(f"CREATE TRIGGER {name} AFTER {operation} ON tasks FOR EACH ROW {action}")
