"""Store the groups that the node has joined or is invited to, and announce their changes."""

import sqlalchemy as sa
from alembic import op

revision = "0122_from_0121"
down_revision = "0121_from_0120"


def upgrade() -> None:
    """Create the `swarm_groups` table."""
    op.create_table(
        "swarm_groups",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("entry", sa.Text, nullable=False),
    )
    _create_triggers(op.get_bind())


def _create_triggers(connection: sa.Connection) -> None:
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            "CREATE FUNCTION announce_swarm_groups() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            " IF TG_OP = 'DELETE' THEN PERFORM pg_notify('iarnet_changes', 'group ' || OLD.id);"
            " ELSE PERFORM pg_notify('iarnet_changes', 'group ' || NEW.id); END IF; RETURN NULL; END $$"
        )
    for operation, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")):
        name = f"announce_swarm_groups_{operation.lower()}"
        insert = f"BEGIN INSERT INTO change_log (kind, name) VALUES ('group', {row}.id); END"
        action = insert if is_sqlite else "EXECUTE FUNCTION announce_swarm_groups()"
        connection.exec_driver_sql(f"CREATE TRIGGER {name} AFTER {operation} ON swarm_groups FOR EACH ROW {action}")
