"""Store managed resources, and announce their changes."""

import sqlalchemy as sa
from alembic import op

revision = "0133_from_0132"
down_revision = "0132_from_0131"


def upgrade() -> None:
    """Create the `managed_resources` table."""
    op.create_table(
        "managed_resources",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("project", sa.Text, nullable=False, index=True),
        sa.Column("resource", sa.Text, nullable=False),
    )
    _create_triggers(op.get_bind())


def _create_triggers(connection: sa.Connection) -> None:
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            "CREATE FUNCTION announce_managed_resources() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            " IF TG_OP = 'DELETE' THEN PERFORM pg_notify('iarnet_changes', 'resource ' || OLD.name);"
            " ELSE PERFORM pg_notify('iarnet_changes', 'resource ' || NEW.name); END IF; RETURN NULL; END $$"
        )
    for operation, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")):
        name = f"announce_managed_resources_{operation.lower()}"
        insert = f"BEGIN INSERT INTO change_log (kind, name) VALUES ('resource', {row}.name); END"
        action = insert if is_sqlite else "EXECUTE FUNCTION announce_managed_resources()"
        connection.exec_driver_sql(
            f"CREATE TRIGGER {name} AFTER {operation} ON managed_resources FOR EACH ROW {action}"
        )
