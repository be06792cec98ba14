"""Record which node controls each application that runs on peers."""

import sqlalchemy as sa
from alembic import op

revision = "0107_from_0106"
down_revision = "0106_from_0105"


def upgrade() -> None:
    """Create the `app_controls` table."""
    op.create_table(
        "app_controls",
        sa.Column("app", sa.Text, primary_key=True),
        sa.Column("origin_id", sa.Text, primary_key=True),
        sa.Column("entry", sa.Text, nullable=False),
    )
