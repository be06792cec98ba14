"""Remember what the last smoke test of an application has found."""

import sqlalchemy as sa
from alembic import op

revision = "0157_from_0156"
down_revision = "0156_from_0155"


def upgrade() -> None:
    """Add `apps.problems`."""
    op.add_column("apps", sa.Column("problems", sa.Text, nullable=False, server_default=sa.text("'[]'")))
