"""Record the actor of each deployment and event. That of existing rows is unknown."""

import sqlalchemy as sa
from alembic import op

revision = "0102_from_0101"
down_revision = "0101_from_0100"


def upgrade() -> None:
    """Add the `actor` columns."""
    for table in ("deployments", "events"):
        op.add_column(table, sa.Column("actor", sa.Text, nullable=False, server_default=sa.text("'unknown'")))
