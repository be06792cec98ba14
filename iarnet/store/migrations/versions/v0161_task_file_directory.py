"""Keep only the indexes of tasks' files in the database."""

import sqlalchemy as sa
from alembic import op

revision = "0161_from_0160"
down_revision = "0160_from_0159"


def upgrade() -> None:
    """Drop `file_chunks`, and replace `file_sets`, whose rows describe those chunks."""
    op.drop_table("file_chunks")
    op.drop_table("file_sets")
    op.create_table(
        "file_sets",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("archive", sa.Text, nullable=False),
        sa.Column("expires_at", sa.DateTime(timezone=True), nullable=False),
        sa.Column("file_set", sa.Text, nullable=False),
    )
