"""Store external services, and the configurations and keys of services."""

import sqlalchemy as sa
from alembic import op

revision = "0136_from_0135"
down_revision = "0135_from_0134"


def upgrade() -> None:
    """Create the `service_registrations`, `service_configs` and `service_keys` tables."""
    op.create_table(
        "service_registrations",
        sa.Column("project", sa.Text, primary_key=True),
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("registration", sa.Text, nullable=False),
    )
    op.create_table(
        "service_configs",
        *_create_service_columns(),
        sa.Column("version", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("config", sa.Text, nullable=False),
    )
    op.create_table("service_keys", *_create_service_columns(), sa.Column("salt", sa.Text, nullable=False))


def _create_service_columns() -> list[sa.Column[str]]:
    return [
        sa.Column("project", sa.Text, primary_key=True),
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), index=True),
        sa.Column("resource", sa.Text, sa.ForeignKey("managed_resources.name", ondelete="CASCADE"), index=True),
    ]
