"""Record each node's peers, the feed of their changes, their providers and the addresses that users added."""

import sqlalchemy as sa
from alembic import op

revision = "0104_from_0103"
down_revision = "0103_from_0102"


def upgrade() -> None:
    """Create the `peers`, `peer_feeds`, `peer_changes`, `peer_addresses` and `discovered_providers` tables."""
    op.create_table(
        "peers",
        sa.Column("node", sa.Text, primary_key=True),
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("status", sa.Text, nullable=False),
        sa.Column("confirmed", sa.Boolean, nullable=False),
        sa.Column("peer", sa.Text, nullable=False),
    )
    op.create_table(
        "peer_feeds",
        sa.Column("node", sa.Text, primary_key=True),
        sa.Column("head", sa.BigInteger, nullable=False),
    )
    op.create_table(
        "peer_changes",
        sa.Column("node", sa.Text, primary_key=True),
        sa.Column("number", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("change", sa.Text, nullable=False),
    )
    op.create_table(
        "peer_addresses",
        sa.Column("node", sa.Text, primary_key=True),
        sa.Column("address", sa.Text, primary_key=True),
        sa.Column("peer_id", sa.Text, nullable=False),
    )
    op.create_table(
        "discovered_providers",
        sa.Column("node", sa.Text, primary_key=True),
        sa.Column("peer_id", sa.Text, primary_key=True),
        sa.Column("position", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("provider", sa.Text, nullable=False),
    )
