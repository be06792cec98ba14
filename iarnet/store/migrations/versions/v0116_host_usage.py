"""Store the usage history of each node's host."""

import sqlalchemy as sa
from alembic import op

revision = "0116_from_0115"
down_revision = "0115_from_0114"

_METRICS = ("cpu_percent", "memory_bytes", "disk_bytes", "received_bytes_per_s", "sent_bytes_per_s")


def upgrade() -> None:
    """Create `host_usage`."""
    op.create_table(
        "host_usage",
        sa.Column("node", sa.Text, primary_key=True),
        sa.Column("step_s", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("start_s", sa.BigInteger, primary_key=True, autoincrement=False),
        *(
            sa.Column(f"{metric}_{part}", sa.Double, nullable=False)
            for metric in _METRICS
            for part in ("sum", "weight")
        ),
    )
    op.create_index("ix_host_usage_step_s_start_s", "host_usage", ["step_s", "start_s"])
