"""Record the gateways of apps that span several providers, and the traffic of other nodes' apps."""

import sqlalchemy as sa
from alembic import op

revision = "0106_from_0105"
down_revision = "0105_from_0104"


def upgrade() -> None:
    """Create the `app_meshes` and `borrowed_traffic` tables."""
    op.create_table(
        "app_meshes",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("mesh", sa.Text, nullable=False),
    )
    op.create_table(
        "borrowed_traffic",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("provider_id", sa.Text, nullable=False),
        sa.Column("traffic", sa.Text, nullable=False),
    )
