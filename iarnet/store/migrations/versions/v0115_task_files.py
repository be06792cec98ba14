"""Store the input and output files of tasks."""

import sqlalchemy as sa
from alembic import op

revision = "0115_from_0114"
down_revision = "0114_from_0113"


def upgrade() -> None:
    """Create the `file_sets`, `file_chunks` and `file_set_references` tables."""
    op.create_table(
        "file_sets",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("size_bytes", sa.BigInteger, nullable=False),
        sa.Column("is_complete", sa.Boolean, nullable=False),
        sa.Column("expires_at", sa.DateTime(timezone=True), nullable=False),
        sa.Column("file_set", sa.Text, nullable=False),
    )
    op.create_table(
        "file_chunks",
        sa.Column("file_set_id", sa.Text, sa.ForeignKey("file_sets.id", ondelete="CASCADE"), primary_key=True),
        sa.Column("position", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("data", sa.LargeBinary, nullable=False),
    )
    op.create_table(
        "file_set_references",
        sa.Column("task_id", sa.Text, sa.ForeignKey("tasks.id", ondelete="CASCADE"), primary_key=True),
        sa.Column("file_set_id", sa.Text, primary_key=True, index=True),
    )
