"""Store moves and volume helpers, and announce the changes of moves."""

import sqlalchemy as sa
from alembic import op

revision = "0135_from_0134"
down_revision = "0134_from_0133"


def upgrade() -> None:
    """Create the `moves` and `volume_helpers` tables."""
    op.create_table(
        "volume_helpers",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("helper", sa.Text, nullable=False),
    )
    op.create_table(
        "moves",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("started_at", sa.DateTime(timezone=True), nullable=False),
        sa.Column("is_open", sa.Boolean, nullable=False, index=True),
        sa.Column("move", sa.Text, nullable=False),
    )
    _create_triggers(op.get_bind())


def _create_triggers(connection: sa.Connection) -> None:
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            "CREATE FUNCTION announce_moves() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            " PERFORM pg_notify('iarnet_changes', 'app ' || NEW.app); RETURN NULL; END $$"
        )
    for operation in ("INSERT", "UPDATE"):
        name = f"announce_moves_{operation.lower()}"
        insert = "BEGIN INSERT INTO change_log (kind, name) VALUES ('app', NEW.app); END"
        action = insert if is_sqlite else "EXECUTE FUNCTION announce_moves()"
        connection.exec_driver_sql(f"CREATE TRIGGER {name} AFTER {operation} ON moves FOR EACH ROW {action}")
