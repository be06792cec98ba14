"""Remember which of an application's settings come from its `iarnet.yaml`."""

import sqlalchemy as sa
from alembic import op

revision = "0153_from_0152"
down_revision = "0152_from_0151"


def upgrade() -> None:
    """Add `apps.declared`."""
    op.add_column("apps", sa.Column("declared", sa.Text, nullable=False, server_default=sa.text("'{}'")))
