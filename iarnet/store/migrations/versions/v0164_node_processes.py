"""Store the processes of a node, and the lease of its leader."""

import sqlalchemy as sa
from alembic import op

revision = "0164_from_0163"
down_revision = "0163_from_0162"


def upgrade() -> None:
    """Create the `node_processes` and `leader_lease` tables."""
    op.create_table(
        "node_processes",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("process", sa.Text, nullable=False),
    )
    op.create_table(
        "leader_lease",
        sa.Column("only", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("holder", sa.Text, nullable=False),
        sa.Column("epoch", sa.Integer, nullable=False),
        sa.Column("node", sa.Text, nullable=False),
    )
