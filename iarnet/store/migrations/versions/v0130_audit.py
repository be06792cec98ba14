"""Store the audit log, and the entries that wait to be added to it."""

import sqlalchemy as sa
from alembic import op

revision = "0130_from_0129"
down_revision = "0129_from_0128"

_TEXT_COLUMNS = ("actor", "source", "project", "action", "target_kind", "target", "outcome", "details")


def upgrade() -> None:
    """Create `audit_queue` and `audit_records`."""
    number = sa.BigInteger().with_variant(sa.Integer, "sqlite")
    op.create_table(
        "audit_queue",
        sa.Column("id", number, primary_key=True),
        sa.Column("entry", sa.Text, nullable=False),
        sa.Column("hold_until", sa.DateTime(timezone=True)),
        sqlite_autoincrement=True,
    )
    op.create_table(
        "audit_records",
        sa.Column("sequence", number, primary_key=True, autoincrement=False),
        sa.Column("time_us", sa.BigInteger, nullable=False),
        *(sa.Column(name, sa.Text, nullable=False) for name in _TEXT_COLUMNS),
        *(sa.Column(name, sa.Text, nullable=False) for name in ("previous_hash", "hash", "signature")),
    )
    op.create_index("ix_audit_records_project_sequence", "audit_records", ["project", "sequence"])
    op.create_index("ix_audit_records_actor_source_action", "audit_records", ["actor", "source", "action"])
