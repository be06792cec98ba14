"""What a change was asked for.

It only adds: programs of 0006 go on working with this database.
"""

import sqlalchemy as sa
from alembic import op

revision = "0007_from_0006"
down_revision = "0006"


def upgrade() -> None:
    op.add_column("deployments", sa.Column("request", sa.Text))
