"""Store usage records. `open_store` opens records for the existing leases in the same transaction."""

from typing import Any

import sqlalchemy as sa
from alembic import op

revision = "0128_from_0127"
down_revision = "0127_from_0126"

_SUBJECT = ("project", "kind", "workload", "title", "instance", "provider_id", "direction", "peer_id", "peer_name")
_INTEGERS = ("cpu_millis", "memory_bytes", "storage_bytes", "gpu_millis", "start_ms", "end_ms")
_PRICES = ("core_price", "memory_price", "gpu_price")


def upgrade() -> None:
    """Create the three tables of records, `monthly_spend` and `lent_record_numbers`."""
    _create_records(
        "open_usage_records",
        sa.Column("lease_id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, nullable=False),
        sa.Column("parent", sa.Text),
        indexes=[("project",), ("provider_id",)],
    )
    _create_records(
        "usage_records",
        sa.Column("id", sa.BigInteger().with_variant(sa.Integer, "sqlite"), primary_key=True),
        sa.Column("number", sa.BigInteger),
        indexes=[("end_ms",), ("peer_id", "number"), ("peer_id", "instance")],
    )
    _create_records(
        "owner_usage_records",
        sa.Column("id", sa.BigInteger().with_variant(sa.Integer, "sqlite"), primary_key=True),
        sa.Column("borrower_id", sa.Text, nullable=False),
        sa.Column("number", sa.BigInteger),
        sa.Column("fetched_ms", sa.BigInteger, nullable=False),
        sa.UniqueConstraint("peer_id", "borrower_id", "number"),
        indexes=[("end_ms",)],
    )
    op.create_table(
        "monthly_spend",
        sa.Column("project", sa.Text, primary_key=True),
        sa.Column("month_ms", sa.BigInteger, primary_key=True, autoincrement=False),
        sa.Column("amount", sa.Text, nullable=False),
    )
    op.create_table(
        "lent_record_numbers",
        sa.Column("peer_id", sa.Text, primary_key=True),
        sa.Column("number", sa.BigInteger, nullable=False),
    )


def _create_records(name: str, *items: Any, indexes: list[tuple[str, ...]]) -> None:
    op.create_table(
        name,
        *(sa.Column(column, sa.Text, nullable=False) for column in _SUBJECT),
        *(sa.Column(column, sa.BigInteger, nullable=False) for column in _INTEGERS),
        *(sa.Column(column, sa.Double, nullable=False) for column in _PRICES),
        *items,
    )
    for columns in indexes:
        op.create_index(f"ix_{name}_{'_'.join(columns)}", name, list(columns))
