"""Record the workflow inputs that have been used."""

import sqlalchemy as sa
from alembic import op

revision = "0103_from_0102"
down_revision = "0102_from_0101"


def upgrade() -> None:
    """Create the `input_claims` table."""
    op.create_table(
        "input_claims",
        sa.Column("input_id", sa.Text, primary_key=True),
        sa.Column("holder", sa.Text, nullable=False),
    )
