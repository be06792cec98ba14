"""Keep a history of GPU and storage usage."""

import sqlalchemy as sa
from alembic import op

revision = "0160_from_0159"
down_revision = "0159_from_0158"


def upgrade() -> None:
    """Add the sums and weights of three metrics to `app_usage` and `provider_usage`."""
    for table in ("app_usage", "provider_usage"):
        for metric in ("gpu_millis", "gpu_memory_bytes", "storage_bytes"):
            for part in ("sum", "weight"):
                column = sa.Column(f"{metric}_{part}", sa.Double, nullable=False, server_default=sa.text("0"))
                op.add_column(table, column)
