"""Record the cached copies of named volumes."""

import sqlalchemy as sa
from alembic import op

revision = "0159_from_0158"
down_revision = "0158_from_0157"


def upgrade() -> None:
    """Create the `volume_copies` table."""
    op.create_table(
        "volume_copies",
        sa.Column("key", sa.Text, primary_key=True),
        sa.Column("record", sa.Text, nullable=False),
    )
