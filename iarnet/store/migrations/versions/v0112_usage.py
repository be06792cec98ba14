"""Store usage and its history, and count the restarts of instances."""

import sqlalchemy as sa
from alembic import op

revision = "0112_from_0111"
down_revision = "0111_from_0110"

_METRICS = (
    *("cpu_millis", "memory_bytes", "received_bytes_per_s", "sent_bytes_per_s"),
    *("requests_per_s", "error_share", "mean_s", "p95_s"),
)


def upgrade() -> None:
    """Create the usage tables, and add `restarts` and `last_started_at` to `instances`."""
    op.add_column("instances", sa.Column("restarts", sa.Integer, nullable=False, server_default=sa.text("0")))
    op.add_column("instances", sa.Column("last_started_at", sa.DateTime(timezone=True)))
    op.create_table(
        "usage_reports",
        sa.Column("kind", sa.Text, primary_key=True),
        sa.Column("source", sa.Text, primary_key=True),
        sa.Column("time", sa.DateTime(timezone=True), nullable=False),
        sa.Column("report", sa.Text, nullable=False),
    )
    _create_history(
        "app_usage",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("component", sa.Text, primary_key=True),
        sa.Column("replica", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("gateway", sa.Text, primary_key=True),
    )
    _create_history(
        "provider_usage",
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("series", sa.Text, primary_key=True),
    )


def _create_history(table: str, subject: sa.schema.SchemaItem, *series: sa.schema.SchemaItem) -> None:
    op.create_table(
        table,
        subject,
        sa.Column("step_s", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("start_s", sa.BigInteger, primary_key=True, autoincrement=False),
        *series,
        *(
            sa.Column(f"{metric}_{part}", sa.Double, nullable=False)
            for metric in _METRICS
            for part in ("sum", "weight")
        ),
    )
    op.create_index(f"ix_{table}_step_s_start_s", table, ["step_s", "start_s"])
