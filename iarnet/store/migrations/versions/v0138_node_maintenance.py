"""Store the cordons of providers, and the time at which the store was restored from a backup."""

import sqlalchemy as sa
from alembic import op

revision = "0138_from_0137"
down_revision = "0137_from_0136"


def upgrade() -> None:
    """Create the `provider_cordons` table, and add `installation.restored_at`."""
    op.create_table("provider_cordons", sa.Column("provider_id", sa.Text, primary_key=True))
    op.add_column("installation", sa.Column("restored_at", sa.DateTime(timezone=True)))
    _create_triggers(op.get_bind())


def _create_triggers(connection: sa.Connection) -> None:
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            "CREATE FUNCTION announce_provider_cordons() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            " IF TG_OP = 'DELETE' THEN PERFORM pg_notify('iarnet_changes', 'provider ' || OLD.provider_id);"
            " ELSE PERFORM pg_notify('iarnet_changes', 'provider ' || NEW.provider_id); END IF; RETURN NULL; END $$"
        )
    for operation, row in (("INSERT", "NEW"), ("DELETE", "OLD")):
        name = f"announce_provider_cordons_{operation.lower()}"
        insert = f"BEGIN INSERT INTO change_log (kind, name) VALUES ('provider', {row}.provider_id); END"
        action = insert if is_sqlite else "EXECUTE FUNCTION announce_provider_cordons()"
        connection.exec_driver_sql(
            f"CREATE TRIGGER {name} AFTER {operation} ON provider_cordons FOR EACH ROW {action}"
        )
