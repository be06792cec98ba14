"""Let a lease take its resources from an allocation."""

import sqlalchemy as sa
from alembic import op

revision = "0119_from_0118"
down_revision = "0118_from_0117"


def upgrade() -> None:
    """Add `leases.parent`."""
    op.add_column("leases", sa.Column("parent", sa.Text))
