"""Record the bandwidth limit of each instance, so that quotas can sum it."""

import sqlalchemy as sa
from alembic import op

revision = "0126_from_0125"
down_revision = "0125_from_0124"


def upgrade() -> None:
    """Add `leases.bandwidth_bps`. Zero stands for no limit."""
    op.add_column("leases", sa.Column("bandwidth_bps", sa.BigInteger, nullable=False, server_default="0"))
