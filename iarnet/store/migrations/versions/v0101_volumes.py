"""Record each volume and its provider. Reconciliation adds the volumes that already exist."""

import sqlalchemy as sa
from alembic import op

revision = "0101_from_0100"
down_revision = "0100"


def upgrade() -> None:
    """Create the `volumes` table."""
    op.create_table(
        "volumes",
        sa.Column("app", sa.Text, primary_key=True),
        sa.Column("key", sa.Text, primary_key=True),
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("epoch", sa.BigInteger, nullable=False),
    )
