"""Allow an API token without a user, and store the tokens that models have processed."""

import sqlalchemy as sa
from alembic import op

revision = "0162_from_0161"
down_revision = "0161_from_0160"

_COUNTS = ("requests", "estimated_requests", "prompt_tokens", "completion_tokens")


def upgrade() -> None:
    """Make `credentials.user` nullable, and create `token_usage`."""
    with op.batch_alter_table("credentials") as batch:
        batch.alter_column("user", nullable=True)
    if op.get_bind().dialect.name == "sqlite":  # the table was recreated, without its triggers
        for operation, row in (("INSERT", "NEW"), ("DELETE", "OLD")):
            op.execute(
                f"CREATE TRIGGER announce_credentials_{operation.lower()} AFTER {operation} ON credentials"
                f" FOR EACH ROW WHEN ({row}.kind = 'api-token')"
                " BEGIN INSERT INTO change_log (kind, name) VALUES ('user', ''); END"
            )
    op.create_table(
        "token_usage",
        sa.Column("id", sa.BigInteger().with_variant(sa.Integer, "sqlite"), primary_key=True),
        sa.Column("hour_ms", sa.BigInteger, nullable=False, index=True),
        *(sa.Column(name, sa.Text, nullable=False) for name in ("project", "model", "owner", "member", "writer")),
        *(sa.Column(name, sa.BigInteger, nullable=False) for name in ("sequence", *_COUNTS)),
    )
