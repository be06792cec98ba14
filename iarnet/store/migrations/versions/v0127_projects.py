"""Store projects, role bindings and the project of each application name. What exists goes to `default`."""

from datetime import UTC, datetime

import sqlalchemy as sa
from alembic import op

from iarnet.store.columns import UtcDateTime

revision = "0127_from_0126"
down_revision = "0126_from_0125"


def upgrade() -> None:
    """Create `projects`, `role_bindings` and `app_names`, and add `project` to `tasks` and `leases`."""
    projects = op.create_table(
        "projects",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("description", sa.Text, nullable=False),
        sa.Column("created_at", UtcDateTime, nullable=False),
    )
    op.bulk_insert(projects, [{"name": "default", "description": "", "created_at": datetime.now(UTC)}])
    op.create_table(
        "role_bindings",
        sa.Column("subject_kind", sa.Text, primary_key=True),
        sa.Column("subject", sa.Text, primary_key=True),
        sa.Column("project", sa.Text, primary_key=True, index=True),
        sa.Column("role", sa.Text, nullable=False),
        sa.Column("permissions", sa.Text, nullable=False),
    )
    op.create_table(
        "app_names",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("project", sa.Text, sa.ForeignKey("projects.name"), index=True),
        sa.Column("claimed_at", UtcDateTime),
        sa.Column("last_number", sa.Integer, nullable=False, server_default=sa.text("0")),
        sa.Column("last_epoch", sa.BigInteger, nullable=False, server_default=sa.text("0")),
    )
    op.execute(
        "INSERT INTO app_names (name, project) SELECT name, 'default' FROM (SELECT name FROM apps"
        " UNION SELECT app FROM deployments UNION SELECT app FROM volumes UNION SELECT app FROM events) AS used"
        " WHERE name NOT IN ('', 'iarnet-tasks') AND name NOT LIKE 'lease.%'"
    )
    for table in ("tasks", "leases"):
        op.add_column(table, sa.Column("project", sa.Text, nullable=False, server_default="default"))
        op.create_index(f"ix_{table}_project", table, ["project"])
    op.execute("UPDATE leases SET project = '' WHERE app LIKE 'lease.%'")
    _create_triggers(op.get_bind(), "projects", "name")
    _create_triggers(op.get_bind(), "role_bindings", "project")


def _create_triggers(connection: sa.Connection, table: str, column: str) -> None:
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            f"CREATE FUNCTION announce_{table}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            f" IF TG_OP = 'DELETE' THEN PERFORM pg_notify('iarnet_changes', 'project ' || OLD.{column});"
            f" ELSE PERFORM pg_notify('iarnet_changes', 'project ' || NEW.{column}); END IF; RETURN NULL; END $$"
        )
    for operation, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")):
        name = f"announce_{table}_{operation.lower()}"
        insert = f"BEGIN INSERT INTO change_log (kind, name) VALUES ('project', {row}.{column}); END"
        action = insert if is_sqlite else f"EXECUTE FUNCTION announce_{table}()"
        connection.exec_driver_sql(f"CREATE TRIGGER {name} AFTER {operation} ON {table} FOR EACH ROW {action}")
