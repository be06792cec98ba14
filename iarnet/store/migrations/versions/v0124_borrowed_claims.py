"""Record which of the borrowers' instances are claims."""

import sqlalchemy as sa
from alembic import op

revision = "0124_from_0123"
down_revision = "0123_from_0122"


def upgrade() -> None:
    """Add `leases.is_claim`. Null stands for false."""
    op.add_column("leases", sa.Column("is_claim", sa.Boolean))
