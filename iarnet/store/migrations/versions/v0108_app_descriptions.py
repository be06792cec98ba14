"""Give each application a description."""

import sqlalchemy as sa
from alembic import op

revision = "0108_from_0107"
down_revision = "0107_from_0106"


def upgrade() -> None:
    """Add the `description` column."""
    op.add_column("apps", sa.Column("description", sa.Text, nullable=False, server_default=sa.text("''")))
