"""Record when each provider was first seen. For existing rows, the last observation stands in."""

import sqlalchemy as sa
from alembic import op

revision = "0109_from_0108"
down_revision = "0108_from_0107"


def upgrade() -> None:
    """Add `provider_states.created_at`."""
    op.add_column("provider_states", sa.Column("created_at", sa.DateTime(timezone=True)))
    op.execute("UPDATE provider_states SET created_at = seen_at")
