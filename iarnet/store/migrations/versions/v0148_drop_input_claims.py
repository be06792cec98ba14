"""Stop recording the workflow inputs that have been used."""

from alembic import op

revision = "0148_from_0147"
down_revision = "0147_from_0146"


def upgrade() -> None:
    """Drop `input_claims`, and the claim that a scheduled backup made in place of an input."""
    op.drop_table("input_claims")
    op.drop_column("backup_schedules", "holder")
