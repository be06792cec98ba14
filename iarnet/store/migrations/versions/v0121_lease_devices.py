"""Record the devices that each lease needs and holds."""

import sqlalchemy as sa
from alembic import op

revision = "0121_from_0120"
down_revision = "0120_from_0119"


def upgrade() -> None:
    """Add two JSON columns to `leases`. Both are null for a lease without devices."""
    op.add_column("leases", sa.Column("device_needs", sa.Text))
    op.add_column("leases", sa.Column("devices", sa.Text))
