"""Record the leases that the node grants to other members."""

import sqlalchemy as sa
from alembic import op

from iarnet.store.columns import UtcDateTime

revision = "0105_from_0104"
down_revision = "0104_from_0103"


def upgrade() -> None:
    """Create the `peer_leases` table."""
    op.create_table(
        "peer_leases",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("origin_id", sa.Text, nullable=False),
        sa.Column("provider_id", sa.Text, nullable=False),
        sa.Column("lease", sa.Text, nullable=False),
        sa.Column("renewed_at", UtcDateTime, nullable=False),
    )
