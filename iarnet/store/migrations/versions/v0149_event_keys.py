"""Recognize the events that a repeated activity has already recorded."""

import sqlalchemy as sa
from alembic import op

revision = "0149_from_0148"
down_revision = "0148_from_0147"


def upgrade() -> None:
    """Add `events.idempotency_key`."""
    op.add_column("events", sa.Column("idempotency_key", sa.Text))
    op.create_index("ix_events_idempotency_key", "events", ["idempotency_key"], unique=True)
