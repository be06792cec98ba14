"""Record the memory that the instance of a lease may use above its reservation."""

import sqlalchemy as sa
from alembic import op

revision = "0156_from_0155"
down_revision = "0155_from_0154"


def upgrade() -> None:
    """Add `leases.memory_headroom_bytes`."""
    op.add_column("leases", sa.Column("memory_headroom_bytes", sa.BigInteger, nullable=False, server_default="0"))
