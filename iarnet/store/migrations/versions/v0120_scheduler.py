"""Store each node's placement policy, and when each provider last received work."""

import sqlalchemy as sa
from alembic import op

from iarnet.store.columns import UtcDateTime

revision = "0120_from_0119"
down_revision = "0119_from_0118"


def upgrade() -> None:
    """Create `scheduler_policies` and `last_placements`."""
    op.create_table(
        "scheduler_policies",
        sa.Column("node", sa.Text, primary_key=True),
        sa.Column("policy", sa.Text, nullable=False),
    )
    op.create_table(
        "last_placements",
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("placed_at", UtcDateTime, nullable=False),
    )
    _create_triggers(op.get_bind())


def _create_triggers(connection: sa.Connection) -> None:
    """Announce a change of the policy as one of any provider."""
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            "CREATE FUNCTION announce_scheduler_policies() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            " PERFORM pg_notify('iarnet_changes', 'provider '); RETURN NULL; END $$"
        )
    insert = "BEGIN INSERT INTO change_log (kind, name) VALUES ('provider', ''); END"
    action = insert if is_sqlite else "EXECUTE FUNCTION announce_scheduler_policies()"
    for operation in ("INSERT", "UPDATE", "DELETE"):
        name = f"announce_scheduler_policies_{operation.lower()}"
        connection.exec_driver_sql(
            f"CREATE TRIGGER {name} AFTER {operation} ON scheduler_policies FOR EACH ROW {action}"
        )
