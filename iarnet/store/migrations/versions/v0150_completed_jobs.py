"""Remember which versions of its jobs an application has completed."""

import sqlalchemy as sa
from alembic import op

revision = "0150_from_0149"
down_revision = "0149_from_0148"


def upgrade() -> None:
    """Add `apps.completed_jobs`."""
    op.add_column("apps", sa.Column("completed_jobs", sa.Text, nullable=False, server_default=sa.text("'{}'")))
