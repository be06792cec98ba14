"""Record the priority of borrowers' tasks, and their preemption."""

import sqlalchemy as sa
from alembic import op

from iarnet.store.columns import UtcDateTime

revision = "0123_from_0122"
down_revision = "0122_from_0121"


def upgrade() -> None:
    """Add four columns to `leases`. Null stands for the default of the field."""
    op.add_column("leases", sa.Column("priority", sa.Integer))
    op.add_column("leases", sa.Column("preemptible", sa.Boolean))
    op.add_column("leases", sa.Column("granted_at", UtcDateTime))
    op.add_column("leases", sa.Column("preemption", sa.Text))
