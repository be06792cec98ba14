"""Store the placement decision of each attempt. It changes only with its task, whose triggers announce that."""

import sqlalchemy as sa
from alembic import op

revision = "0125_from_0124"
down_revision = "0124_from_0123"


def upgrade() -> None:
    """Create `placement_decisions`."""
    op.create_table(
        "placement_decisions",
        sa.Column("number", sa.BigInteger().with_variant(sa.Integer, "sqlite"), primary_key=True),
        sa.Column("task_id", sa.Text, sa.ForeignKey("tasks.id", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("attempt", sa.Integer, nullable=False),
        sa.Column("kind", sa.Text, nullable=False),
        sa.Column("record", sa.Text, nullable=False),
        sqlite_autoincrement=True,
    )
