"""Store pools, and announce their changes."""

import sqlalchemy as sa
from alembic import op

revision = "0118_from_0117"
down_revision = "0117_from_0116"


def upgrade() -> None:
    """Create the `pools` table."""
    op.create_table(
        "pools",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("pool", sa.Text, nullable=False),
    )
    _create_triggers(op.get_bind())


def _create_triggers(connection: sa.Connection) -> None:
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            "CREATE FUNCTION announce_pools() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            " IF TG_OP = 'DELETE' THEN PERFORM pg_notify('iarnet_changes', 'pool ' || OLD.name);"
            " ELSE PERFORM pg_notify('iarnet_changes', 'pool ' || NEW.name); END IF; RETURN NULL; END $$"
        )
    for operation, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")):
        name = f"announce_pools_{operation.lower()}"
        insert = f"BEGIN INSERT INTO change_log (kind, name) VALUES ('pool', {row}.name); END"
        action = insert if is_sqlite else "EXECUTE FUNCTION announce_pools()"
        connection.exec_driver_sql(f"CREATE TRIGGER {name} AFTER {operation} ON pools FOR EACH ROW {action}")
