"""Store firewall rules and their states, and announce their changes."""

import sqlalchemy as sa
from alembic import op

revision = "0132_from_0131"
down_revision = "0131_from_0130"


def upgrade() -> None:
    """Create the `firewall_rules` and `firewall_states` tables."""
    op.create_table(
        "firewall_rules",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("source_app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), index=True),
        sa.Column("rule", sa.Text, nullable=False),
    )
    op.create_table(
        "firewall_states",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("state", sa.Text, nullable=False),
    )
    for table in ("firewall_rules", "firewall_states"):
        _create_triggers(op.get_bind(), table)


def _create_triggers(connection: sa.Connection, table: str) -> None:
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            f"CREATE FUNCTION announce_{table}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            " IF TG_OP = 'DELETE' THEN PERFORM pg_notify('iarnet_changes', 'app ' || OLD.app);"
            " ELSE PERFORM pg_notify('iarnet_changes', 'app ' || NEW.app); END IF; RETURN NULL; END $$"
        )
    for operation, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")):
        name = f"announce_{table}_{operation.lower()}"
        insert = f"BEGIN INSERT INTO change_log (kind, name) VALUES ('app', {row}.app); END"
        action = insert if is_sqlite else f"EXECUTE FUNCTION announce_{table}()"
        connection.exec_driver_sql(f"CREATE TRIGGER {name} AFTER {operation} ON {table} FOR EACH ROW {action}")
