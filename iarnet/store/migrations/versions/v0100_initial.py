"""Initial schema. Migrations are forward only; restore a backup to go back."""

import sqlalchemy as sa
from alembic import op

from iarnet.store.columns import UtcDateTime

revision = "0100"
down_revision = None


def upgrade() -> None:
    """Create all tables."""
    _create_configuration_tables()
    _create_history_tables()
    _create_revision_tables()
    _create_instance_tables()
    _create_ledger_tables()
    _create_traffic_tables()
    _create_domain_tables()


def _create_configuration_tables() -> None:
    op.create_table(
        "apps",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("title", sa.Text, nullable=False),
        sa.Column("git", sa.Text, nullable=False),
        sa.Column("status", sa.Text, nullable=False),
        sa.Column("settings", sa.Text, nullable=False),
        sa.Column("commit", sa.Text),
        sa.Column("revision", sa.Integer, nullable=False),
        sa.Column("epoch", sa.BigInteger, nullable=False),
        sa.Column("created_at", UtcDateTime, nullable=False),
        sa.Column("updated_at", UtcDateTime, nullable=False),
    )
    op.create_table(
        "provider_registrations",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("registration", sa.Text, nullable=False),
    )
    op.create_table(
        "secrets",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("sealed", sa.LargeBinary, nullable=False),
        sa.Column("written_at", UtcDateTime, nullable=False),
    )
    op.create_table(
        "installation",
        sa.Column("only", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("owner", sa.Text, nullable=False),
    )


def _create_history_tables() -> None:
    op.create_table(
        "deployments",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, nullable=False),
        sa.Column("number", sa.Integer, nullable=False),
        sa.Column("epoch", sa.BigInteger, nullable=False),
        sa.Column("cause", sa.Text, nullable=False),
        sa.Column("workflow_id", sa.Text, nullable=False),
        sa.Column("run_id", sa.Text, nullable=False, unique=True),
        sa.Column("node", sa.Text, nullable=False),
        sa.Column("status", sa.Text, nullable=False),
        sa.Column("revision", sa.Integer, nullable=False),
        sa.Column("previous_revision", sa.Integer, nullable=False),
        sa.Column("progress", sa.Text),
        sa.Column("failure", sa.Text),
        sa.Column("plan", sa.Text),
        sa.Column("started_at", UtcDateTime, nullable=False),
        sa.Column("finished_at", UtcDateTime),
        sa.Column("trace", sa.Text, nullable=False, server_default=sa.text("''")),
        sa.Column("request", sa.Text),
        sa.UniqueConstraint("app", "number"),
    )
    op.create_table(
        "events",
        sa.Column("id", sa.BigInteger().with_variant(sa.Integer, "sqlite"), primary_key=True),
        sa.Column("app", sa.Text, nullable=False, index=True),
        sa.Column("event", sa.Text, nullable=False),
        sqlite_autoincrement=True,
    )


def _create_revision_tables() -> None:
    op.create_table(
        "sources",
        _app_key(),
        sa.Column("commit", sa.Text, primary_key=True),
        sa.Column("source", sa.Text, nullable=False),
        sa.Column("fetched_at", UtcDateTime, nullable=False),
    )
    op.create_table(
        "analyses",
        _app_key(),
        sa.Column("tree", sa.Text, primary_key=True),
        sa.Column("analysis", sa.Text, nullable=False),
    )
    op.create_table(
        "revisions",
        _app_key(),
        sa.Column("number", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("revision", sa.Text, nullable=False),
    )
    op.create_table(
        "build_logs",
        _app_key(),
        sa.Column("component", sa.Text, primary_key=True),
        sa.Column("image", sa.Text, nullable=False),
        sa.Column("lines", sa.Text, nullable=False),
        sa.Column("written_at", UtcDateTime, nullable=False),
    )


def _create_instance_tables() -> None:
    op.create_table(
        "instances",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("epoch", sa.BigInteger, nullable=False),
        sa.Column("spec", sa.Text, nullable=False),
        sa.Column("instance", sa.Text),
        sa.Column("intended_at", UtcDateTime, nullable=False),
    )
    op.create_table(
        "provider_states",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("state", sa.Text, nullable=False),
        sa.Column("seen_at", UtcDateTime, nullable=False),
    )


def _create_ledger_tables() -> None:
    op.create_table(
        "leases",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("provider_id", sa.Text, nullable=False, index=True),
        sa.Column("app", sa.Text, nullable=False, index=True),
        sa.Column("component", sa.Text, nullable=False),
        sa.Column("instance", sa.Text, nullable=False),
        sa.Column("cpu_millis", sa.BigInteger, nullable=False),
        sa.Column("memory_bytes", sa.BigInteger, nullable=False),
        sa.Column("storage_bytes", sa.BigInteger, nullable=False),
        sa.Column("gpu_millis", sa.BigInteger, nullable=False),
        sa.Column("state", sa.Text, nullable=False),
        sa.Column("epoch", sa.BigInteger, nullable=False),
        sa.Column("expires_at", UtcDateTime),
    )
    op.create_table(
        "ports",
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("port", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("transport", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, nullable=False, index=True),
        sa.Column("key", sa.Text, nullable=False),
        sa.UniqueConstraint("provider_id", "app", "key"),
    )


def _create_traffic_tables() -> None:
    op.create_table(
        "services",
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("name", sa.Text, primary_key=True),
        _app_reference(),
        sa.Column("service", sa.Text, nullable=False),
    )
    op.create_table(
        "endpoints",
        sa.Column("instance", sa.Text, primary_key=True),
        sa.Column("provider_id", sa.Text, primary_key=True),
        _app_reference(),
        sa.Column("component", sa.Text, nullable=False),
        sa.Column("endpoint", sa.Text, nullable=False),
    )
    op.create_table(
        "routes",
        sa.Column("id", sa.Text, primary_key=True),
        _app_reference(),
        sa.Column("route", sa.Text, nullable=False),
    )
    version = op.create_table(
        "traffic_version", sa.Column("version", sa.BigInteger, primary_key=True, autoincrement=False)
    )
    op.execute(version.insert().values(version=0))


def _create_domain_tables() -> None:
    op.create_table(
        "domains",
        sa.Column("host", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("domain", sa.Text, nullable=False),
    )
    op.create_table("certificates", _host_key(), sa.Column("certificate", sa.Text, nullable=False))
    op.create_table(
        "challenges",
        _host_key(),
        sa.Column("token", sa.Text, primary_key=True),
        sa.Column("challenge", sa.Text, nullable=False),
    )


def _app_key() -> sa.Column[str]:
    return sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True)


def _app_reference() -> sa.Column[str]:
    return sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True)


def _host_key() -> sa.Column[str]:
    return sa.Column("host", sa.Text, sa.ForeignKey("domains.host", ondelete="CASCADE"), primary_key=True)
