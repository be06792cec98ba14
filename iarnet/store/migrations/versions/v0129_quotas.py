"""Store the quotas of projects, and announce a change of one as a change of its project."""

import sqlalchemy as sa
from alembic import op

from iarnet.store.columns import UtcDateTime

revision = "0129_from_0128"
down_revision = "0128_from_0127"


def upgrade() -> None:
    """Create `quotas` and its triggers."""
    op.create_table(
        "quotas",
        sa.Column("project", sa.Text, sa.ForeignKey("projects.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("quota", sa.Text, nullable=False),
        sa.Column("exceeded_since", UtcDateTime),
    )
    connection = op.get_bind()
    is_sqlite = connection.dialect.name == "sqlite"
    if not is_sqlite:
        connection.exec_driver_sql(
            "CREATE FUNCTION announce_quotas() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            " IF TG_OP = 'DELETE' THEN PERFORM pg_notify('iarnet_changes', 'project ' || OLD.project);"
            " ELSE PERFORM pg_notify('iarnet_changes', 'project ' || NEW.project); END IF; RETURN NULL; END $$"
        )
    for operation, row in (("INSERT", "NEW"), ("UPDATE", "NEW"), ("DELETE", "OLD")):
        insert = f"BEGIN INSERT INTO change_log (kind, name) VALUES ('project', {row}.project); END"
        action = insert if is_sqlite else "EXECUTE FUNCTION announce_quotas()"
        connection.exec_driver_sql(
            f"CREATE TRIGGER announce_quotas_{operation.lower()} AFTER {operation} ON quotas FOR EACH ROW {action}"
        )
