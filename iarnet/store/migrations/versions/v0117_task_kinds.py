"""Distinguish tasks, claims and allocations in the queue."""

import sqlalchemy as sa
from alembic import op

revision = "0117_from_0116"
down_revision = "0116_from_0115"


def upgrade() -> None:
    """Add `tasks.kind`."""
    op.add_column("tasks", sa.Column("kind", sa.Text, nullable=False, server_default="task"))
