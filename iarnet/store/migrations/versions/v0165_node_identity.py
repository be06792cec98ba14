"""Store the node's network identity and tunnel keys, so that any of its processes can lead it."""

import sqlalchemy as sa
from alembic import op

revision = "0165_from_0164"
down_revision = "0164_from_0163"


def upgrade() -> None:
    """Add the column `installation.sealed_identity`."""
    op.add_column("installation", sa.Column("sealed_identity", sa.LargeBinary))
