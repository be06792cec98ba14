"""Store uploaded source code."""

import sqlalchemy as sa
from alembic import op

revision = "0154_from_0153"
down_revision = "0153_from_0152"


def upgrade() -> None:
    """Create `uploads` and `upload_chunks`."""
    op.create_table(
        "uploads",
        sa.Column("project", sa.Text, sa.ForeignKey("projects.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("commit", sa.Text, primary_key=True),
        sa.Column("size_bytes", sa.BigInteger, nullable=False),
        sa.Column("created_at", sa.DateTime(timezone=True), nullable=False),
        sa.Column("upload", sa.Text, nullable=False),
    )
    op.create_table(
        "upload_chunks",
        sa.Column("project", sa.Text, sa.ForeignKey("projects.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("blob", sa.Text, primary_key=True),
        sa.Column("position", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("is_last", sa.Boolean, nullable=False),
        sa.Column("data", sa.LargeBinary, nullable=False),
    )
