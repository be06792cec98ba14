"""Record the CPU limit that the instance of a lease sets."""

import sqlalchemy as sa
from alembic import op

revision = "0158_from_0157"
down_revision = "0157_from_0156"


def upgrade() -> None:
    """Add `leases.cpu_limit_millis`."""
    op.add_column("leases", sa.Column("cpu_limit_millis", sa.BigInteger, nullable=False, server_default="0"))
