"""Store users, their sessions and API tokens, and the list of signing keys."""

import sqlalchemy as sa
from alembic import op

from iarnet.store.columns import UtcDateTime

revision = "0131_from_0130"
down_revision = "0130_from_0129"


def upgrade() -> None:
    """Create `users`, `credentials` and `signing_keys`."""
    op.create_table(
        "users",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("issuer", sa.Text),
        sa.Column("subject", sa.Text),
        sa.Column("password_hash", sa.Text),
        sa.Column("groups", sa.Text, nullable=False),
        sa.Column("disabled", sa.Boolean, nullable=False),
        sa.Column("created_at", UtcDateTime, nullable=False),
        sa.Column("signed_in_at", UtcDateTime),
        sa.UniqueConstraint("issuer", "subject"),
    )
    op.create_table(
        "credentials",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("user", sa.Text, sa.ForeignKey("users.name", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("kind", sa.Text, nullable=False),
        sa.Column("secret_hash", sa.Text, nullable=False),
        sa.Column("family_hash", sa.Text),
        sa.Column("description", sa.Text, nullable=False),
        sa.Column("scope", sa.Text),
        sa.Column("created_at", UtcDateTime, nullable=False),
        sa.Column("expires_at", UtcDateTime, nullable=False),
    )
    op.create_table("signing_keys", sa.Column("id", sa.Text, primary_key=True), sa.Column("retired_at", UtcDateTime))
    _create_triggers(op.get_bind())


def _create_triggers(connection: sa.Connection) -> None:
    """Announce changes without a name, because every client of the console receives them."""
    action = "BEGIN INSERT INTO change_log (kind, name) VALUES ('user', ''); END"
    if connection.dialect.name != "sqlite":
        action = "EXECUTE FUNCTION announce_users()"
        connection.exec_driver_sql(
            "CREATE FUNCTION announce_users() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            " PERFORM pg_notify('iarnet_changes', 'user '); RETURN NULL; END $$"
        )
    for table, operation, condition in (
        *(("users", operation, "TRUE") for operation in ("INSERT", "UPDATE", "DELETE")),
        ("credentials", "INSERT", "NEW.kind = 'api-token'"),
        ("credentials", "DELETE", "OLD.kind = 'api-token'"),
    ):
        connection.exec_driver_sql(
            f"CREATE TRIGGER announce_{table}_{operation.lower()} AFTER {operation} ON {table}"
            f" FOR EACH ROW WHEN ({condition}) {action}"
        )
