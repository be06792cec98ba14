"""Store the bindings of resources to applications, and announce their changes."""

import sqlalchemy as sa
from alembic import op

revision = "0134_from_0133"
down_revision = "0133_from_0132"


def upgrade() -> None:
    """Create the `resource_bindings` table."""
    op.create_table(
        "resource_bindings",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("resource", sa.Text, sa.ForeignKey("managed_resources.name"), primary_key=True, index=True),
        sa.Column("binding", sa.Text, nullable=False),
    )
    _create_triggers(op.get_bind())


def _create_triggers(connection: sa.Connection) -> None:
    """Announce both the application and the resource."""
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            "CREATE FUNCTION announce_resource_bindings() RETURNS trigger LANGUAGE plpgsql AS $$"
            " DECLARE changed resource_bindings; BEGIN"
            " IF TG_OP = 'DELETE' THEN changed := OLD; ELSE changed := NEW; END IF;"
            " PERFORM pg_notify('iarnet_changes', 'app ' || changed.app);"
            " PERFORM pg_notify('iarnet_changes', 'resource ' || changed.resource); RETURN NULL; END $$"
        )
    for operation, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")):
        name = f"announce_resource_bindings_{operation.lower()}"
        values = f"('app', {row}.app), ('resource', {row}.resource)"
        insert = f"BEGIN INSERT INTO change_log (kind, name) VALUES {values}; END"
        action = insert if is_sqlite else "EXECUTE FUNCTION announce_resource_bindings()"
        connection.exec_driver_sql(
            f"CREATE TRIGGER {name} AFTER {operation} ON resource_bindings FOR EACH ROW {action}"
        )
