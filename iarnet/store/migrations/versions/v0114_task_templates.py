"""Store task templates, and announce their changes."""

import sqlalchemy as sa
from alembic import op

revision = "0114_from_0113"
down_revision = "0113_from_0112"


def upgrade() -> None:
    """Create the `task_templates` table."""
    op.create_table(
        "task_templates",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("template", sa.Text, nullable=False),
    )
    _create_triggers(op.get_bind())


def _create_triggers(connection: sa.Connection) -> None:
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            "CREATE FUNCTION announce_task_templates() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            " IF TG_OP = 'DELETE' THEN PERFORM pg_notify('iarnet_changes', 'task_template ' || OLD.name);"
            " ELSE PERFORM pg_notify('iarnet_changes', 'task_template ' || NEW.name); END IF; RETURN NULL; END $$"
        )
    for operation, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")):
        name = f"announce_task_templates_{operation.lower()}"
        insert = f"BEGIN INSERT INTO change_log (kind, name) VALUES ('task_template', {row}.name); END"
        action = insert if is_sqlite else "EXECUTE FUNCTION announce_task_templates()"
        connection.exec_driver_sql(f"CREATE TRIGGER {name} AFTER {operation} ON task_templates FOR EACH ROW {action}")
