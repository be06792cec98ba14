"""Hold a branch of code edits for each application."""

import sqlalchemy as sa
from alembic import op

revision = "0111_from_0110"
down_revision = "0110_from_0109"


def upgrade() -> None:
    """Create the `edit_branches` table, and mark which source snapshots are edits."""
    op.add_column("sources", sa.Column("is_edit", sa.Boolean, nullable=False, server_default=sa.false()))
    op.create_table(
        "edit_branches",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("head", sa.Text, nullable=False),
    )
