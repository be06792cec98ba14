"""Store the files that removed instances had written outside their volumes, and announce their changes."""

import sqlalchemy as sa
from alembic import op

revision = "0151_from_0150"
down_revision = "0150_from_0149"


def upgrade() -> None:
    """Create `saved_files` and `saved_file_chunks`."""
    op.create_table(
        "saved_files",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, nullable=False, index=True),
        sa.Column("record", sa.Text, nullable=False),
    )
    op.create_table(
        "saved_file_chunks",
        sa.Column("saved_files_id", sa.Text, sa.ForeignKey("saved_files.id", ondelete="CASCADE"), primary_key=True),
        sa.Column("position", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("data", sa.LargeBinary, nullable=False),
    )
    connection = op.get_bind()
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            "CREATE FUNCTION announce_saved_files() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            " PERFORM pg_notify('iarnet_changes', 'app ' || COALESCE(NEW.app, OLD.app)); RETURN NULL; END $$"
        )
    for operation, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")):
        insert = f"BEGIN INSERT INTO change_log (kind, name) VALUES ('app', {row}.app); END"
        action = insert if is_sqlite else "EXECUTE FUNCTION announce_saved_files()"
        name = f"announce_saved_files_{operation.lower()}"
        connection.exec_driver_sql(f"CREATE TRIGGER {name} AFTER {operation} ON saved_files FOR EACH ROW {action}")
