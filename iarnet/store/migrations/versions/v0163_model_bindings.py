"""Store the bindings of models to applications, and announce their changes."""

import sqlalchemy as sa
from alembic import op

revision = "0163_from_0162"
down_revision = "0162_from_0161"


def upgrade() -> None:
    """Create the `model_bindings` table."""
    op.create_table(
        "model_bindings",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("resource", sa.Text, primary_key=True),
        sa.Column("binding", sa.Text, nullable=False),
    )
    _create_triggers(op.get_bind())


def _create_triggers(connection: sa.Connection) -> None:
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            "CREATE FUNCTION announce_model_bindings() RETURNS trigger LANGUAGE plpgsql AS $$"
            " DECLARE changed model_bindings; BEGIN"
            " IF TG_OP = 'DELETE' THEN changed := OLD; ELSE changed := NEW; END IF;"
            " PERFORM pg_notify('iarnet_changes', 'app ' || changed.app); RETURN NULL; END $$"
        )
    for operation, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")):
        name = f"announce_model_bindings_{operation.lower()}"
        insert = f"BEGIN INSERT INTO change_log (kind, name) VALUES ('app', {row}.app); END"
        action = insert if is_sqlite else "EXECUTE FUNCTION announce_model_bindings()"
        connection.exec_driver_sql(f"CREATE TRIGGER {name} AFTER {operation} ON model_bindings FOR EACH ROW {action}")
