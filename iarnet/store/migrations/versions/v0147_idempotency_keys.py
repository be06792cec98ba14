"""Store the requests that had an idempotency key, with their responses."""

import sqlalchemy as sa
from alembic import op

revision = "0147_from_0146"
down_revision = "0146_from_0145"


def upgrade() -> None:
    """Create `idempotency_keys`."""
    op.create_table(
        "idempotency_keys",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("record", sa.LargeBinary, nullable=False),
        sa.Column("expires_at", sa.DateTime(timezone=True), nullable=False, index=True),
    )
