"""Create the schema of version 0.1. This script is frozen: change the schema in a new migration.

SQLite drops a table's triggers when a batch migration recreates the table; such a migration must create them again.
"""

from collections.abc import Iterator
from datetime import UTC, datetime
from typing import NamedTuple

import sqlalchemy as sa
from alembic import op

from iarnet.store.columns import UtcDateTime

revision = "1000"
down_revision = None

_TIME = sa.DateTime(timezone=True)
# SQLite generates values only for a key of type INTEGER.
_SERIAL = sa.BigInteger().with_variant(sa.Integer, "sqlite")
_CHANGE_LOG_LENGTH = 5000


class _Source(NamedTuple):
    """A table whose writes are announced to the processes that watch the database (decision 0139).

    Attributes:
        subjects: The kind and the name of each subject, as SQL expressions over `{row}`.
        operations: The writes that count.
        condition: Restricts them, as an SQL expression over `{row}`.
        update_condition: Restricts updates, as an SQL expression over `OLD` and `NEW`.
        is_optional: The subject's name may be NULL, and then nothing is announced.
    """

    table: str
    subjects: tuple[tuple[str, str], ...] = (("'app'", "{row}.app"),)
    operations: tuple[str, ...] = ("INSERT", "UPDATE", "DELETE")
    condition: str = ""
    update_condition: str = ""
    is_optional: bool = False


def _subject(kind: str, column: str = "") -> tuple[tuple[str, str], ...]:
    return ((f"'{kind}'", f"{{row}}.{column}" if column else "''"),)


_SOURCES = (
    _Source("apps", _subject("app", "name")),
    *map(_Source, ("deployments", "sources", "analyses", "revisions", "build_logs", "instances", "volumes")),
    *map(_Source, ("app_controls", "ports", "services", "endpoints", "routes", "firewall_rules", "firewall_states")),
    *map(_Source, ("push_triggers", "push_deliveries", "environments", "preview_policies")),
    *map(_Source, ("saved_files", "model_bindings")),
    *(_Source(table, operations=("INSERT", "UPDATE")) for table in ("moves", "rollouts", "job_states")),
    _Source("autoscalers", operations=("INSERT", "UPDATE OF policy", "DELETE")),
    _Source("events", (("CASE {row}.app WHEN '' THEN 'peer' ELSE 'app' END", "{row}.app"),), ("INSERT",)),
    # The console's domain has no application.
    _Source("domains", is_optional=True),
    _Source(
        "certificates",
        (("'app'", "(SELECT app FROM domains WHERE host = {row}.host)"),),
        ("INSERT", "UPDATE"),
        is_optional=True,
    ),
    *(_Source(table, _subject("provider", "id")) for table in ("provider_registrations", "provider_states")),
    *(_Source(table, _subject("provider")) for table in ("discovered_providers", "scheduler_policies")),
    _Source("leases", _subject("provider", "provider_id")),
    _Source("provider_cordons", _subject("provider", "provider_id"), ("INSERT", "DELETE")),
    _Source("pools", _subject("pool", "name")),
    # Measurements and renewals rewrite these rows all the time.
    _Source(
        "peers", _subject("peer", "id"), update_condition="OLD.status <> NEW.status OR OLD.confirmed <> NEW.confirmed"
    ),
    _Source("peer_leases", _subject("peer", "origin_id"), update_condition="OLD.lease <> NEW.lease"),
    _Source("peer_changes", _subject("peer"), ("INSERT",)),
    _Source("peer_addresses", _subject("peer", "peer_id")),
    _Source("swarm_groups", _subject("group", "id")),
    _Source("tasks", _subject("task", "id"), ("INSERT", "UPDATE OF task", "DELETE")),
    _Source("task_templates", _subject("task_template", "name")),
    _Source("projects", _subject("project", "name")),
    *(_Source(table, _subject("project", "project")) for table in ("role_bindings", "quotas")),
    # These have no name, because every client of the console receives them.
    _Source("users", _subject("user")),
    _Source("credentials", _subject("user"), ("INSERT", "DELETE"), condition="{row}.kind = 'api-token'"),
    _Source("managed_resources", _subject("resource", "name")),
    _Source("resource_bindings", _subject("app", "app") + _subject("resource", "resource")),
    _Source("backup_targets", _subject("backup_target", "project")),
    *(_Source(table, _subject("backup", "app")) for table in ("backups", "backup_schedules", "restores")),
    *(_Source(table, _subject("alert", "project")) for table in ("alerts", "alert_rules")),
    *(_Source(table, _subject("alert", "project")) for table in ("alert_silences", "alert_receivers")),
)


def upgrade() -> None:
    """Create the tables, their first rows and the triggers."""
    _create_tables()
    op.execute("INSERT INTO traffic_version (version) VALUES (0)")
    projects = sa.table("projects", sa.column("name"), sa.column("description"), sa.column("created_at", UtcDateTime))
    op.bulk_insert(projects, [{"name": "default", "description": "", "created_at": datetime.now(UTC)}])
    connection = op.get_bind()
    for statement in _list_sqlite_triggers() if connection.dialect.name == "sqlite" else _list_postgresql_triggers():
        connection.exec_driver_sql(statement)


def _list_sqlite_triggers() -> Iterator[str]:
    yield (
        "CREATE TRIGGER prune_change_log AFTER INSERT ON change_log"
        f" BEGIN DELETE FROM change_log WHERE id <= NEW.id - {_CHANGE_LOG_LENGTH}; END"
    )
    for source in _SOURCES:
        values = ", ".join(f"({kind}, {name})" for kind, name in source.subjects)
        condition = f"{source.subjects[0][1]} IS NOT NULL" if source.is_optional else source.condition
        action = f"BEGIN INSERT INTO change_log (kind, name) VALUES {values}; END"
        for operation in source.operations:
            yield _format_trigger(source, operation, condition, action)


def _list_postgresql_triggers() -> Iterator[str]:
    for source in _SOURCES:
        body = ""
        for kind, name in source.subjects:
            # A payload of 8,000 bytes would fail the write.
            notify = f"PERFORM pg_notify('iarnet_changes', {kind} || ' ' || left({name}, 255));"
            # The condition of a trigger cannot have a subquery.
            body += f" IF {name} IS NOT NULL THEN {notify} END IF;" if source.is_optional else f" {notify}"
        yield (
            f"CREATE FUNCTION announce_{source.table}() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN"
            f" IF TG_OP = 'DELETE' THEN{body.format(row='OLD')} ELSE{body.format(row='NEW')} END IF;"
            " RETURN NULL; END $$"
        )
        for operation in source.operations:
            yield _format_trigger(source, operation, source.condition, f"EXECUTE FUNCTION announce_{source.table}()")


def _format_trigger(source: _Source, operation: str, condition: str, action: str) -> str:
    event = operation.split()[0].lower()
    if event == "update" and source.update_condition:
        condition = source.update_condition
    when = f" WHEN ({condition})" if condition else ""
    statement = f"CREATE TRIGGER announce_{source.table}_{event} AFTER {operation} ON {source.table} FOR EACH ROW"
    return f"{statement}{when} {action}".format(row="OLD" if event == "delete" else "NEW")


def _create_tables() -> None:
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
        sa.Column("created_at", _TIME, nullable=False),
        sa.Column("updated_at", _TIME, nullable=False),
        sa.Column("description", sa.Text, nullable=False, server_default=""),
        sa.Column("completed_jobs", sa.Text, nullable=False, server_default="{}"),
        sa.Column("declared", sa.Text, nullable=False, server_default="{}"),
        sa.Column("problems", sa.Text, nullable=False, server_default="[]"),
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
        sa.Column("written_at", _TIME, nullable=False),
        sa.Column("scope", sa.Text),
    )
    op.create_table(
        "installation",
        sa.Column("only", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("owner", sa.Text, nullable=False),
        sa.Column("restored_at", _TIME),
        sa.Column("sealed_identity", sa.LargeBinary),
    )
    op.create_table(
        "deployments",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, nullable=False),
        sa.Column("number", sa.Integer, nullable=False),
        sa.Column("epoch", sa.BigInteger, nullable=False),
        sa.Column("cause", sa.Text, nullable=False),
        sa.Column("workflow_id", sa.Text, nullable=False),
        sa.Column("run_id", sa.Text, nullable=False),
        sa.Column("node", sa.Text, nullable=False),
        sa.Column("status", sa.Text, nullable=False),
        sa.Column("revision", sa.Integer, nullable=False),
        sa.Column("previous_revision", sa.Integer, nullable=False),
        sa.Column("progress", sa.Text),
        sa.Column("failure", sa.Text),
        sa.Column("plan", sa.Text),
        sa.Column("started_at", _TIME, nullable=False),
        sa.Column("finished_at", _TIME),
        sa.Column("trace", sa.Text, nullable=False, server_default=""),
        sa.Column("request", sa.Text),
        sa.Column("actor", sa.Text, nullable=False, server_default="unknown"),
        sa.Index("ix_deployments_status_started_at", "status", "started_at"),
        sa.UniqueConstraint("app", "number"),
        sa.UniqueConstraint("run_id"),
    )
    op.create_table(
        "events",
        sa.Column("id", _SERIAL, primary_key=True),
        sa.Column("app", sa.Text, nullable=False, index=True),
        sa.Column("event", sa.Text, nullable=False),
        sa.Column("actor", sa.Text, nullable=False, server_default="unknown"),
        sa.Column("idempotency_key", sa.Text),
        sa.Index("ix_events_idempotency_key", "idempotency_key", unique=True),
        sqlite_autoincrement=True,
    )
    op.create_table(
        "sources",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("commit", sa.Text, primary_key=True),
        sa.Column("source", sa.Text, nullable=False),
        sa.Column("fetched_at", _TIME, nullable=False),
        sa.Column("is_edit", sa.Boolean, nullable=False, server_default=sa.false()),
    )
    op.create_table(
        "analyses",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("tree", sa.Text, primary_key=True),
        sa.Column("analysis", sa.Text, nullable=False),
    )
    op.create_table(
        "revisions",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("number", sa.Integer, primary_key=True),
        sa.Column("revision", sa.Text, nullable=False),
    )
    op.create_table(
        "build_logs",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("component", sa.Text, primary_key=True),
        sa.Column("image", sa.Text, nullable=False),
        sa.Column("lines", sa.Text, nullable=False),
        sa.Column("written_at", _TIME, nullable=False),
    )
    op.create_table(
        "instances",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("epoch", sa.BigInteger, nullable=False),
        sa.Column("spec", sa.Text, nullable=False),
        sa.Column("instance", sa.Text),
        sa.Column("intended_at", _TIME, nullable=False),
        sa.Column("restarts", sa.Integer, nullable=False, server_default=sa.text("0")),
        sa.Column("last_started_at", _TIME),
    )
    op.create_table(
        "provider_states",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("state", sa.Text, nullable=False),
        sa.Column("seen_at", _TIME, nullable=False),
        sa.Column("created_at", _TIME),
    )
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
        sa.Column("expires_at", _TIME),
        sa.Column("parent", sa.Text),
        sa.Column("device_needs", sa.Text),
        sa.Column("devices", sa.Text),
        sa.Column("priority", sa.Integer),
        sa.Column("preemptible", sa.Boolean),
        sa.Column("granted_at", _TIME),
        sa.Column("preemption", sa.Text),
        sa.Column("is_claim", sa.Boolean),
        sa.Column("bandwidth_bps", sa.BigInteger, nullable=False, server_default="0"),
        sa.Column("project", sa.Text, nullable=False, server_default="default", index=True),
        sa.Column("memory_headroom_bytes", sa.BigInteger, nullable=False, server_default="0"),
        sa.Column("cpu_limit_millis", sa.BigInteger, nullable=False, server_default="0"),
    )
    op.create_table(
        "ports",
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("port", sa.Integer, primary_key=True),
        sa.Column("transport", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, nullable=False, index=True),
        sa.Column("key", sa.Text, nullable=False),
        sa.UniqueConstraint("provider_id", "app", "key"),
    )
    op.create_table(
        "services",
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("service", sa.Text, nullable=False),
    )
    op.create_table(
        "endpoints",
        sa.Column("instance", sa.Text, primary_key=True),
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("component", sa.Text, nullable=False),
        sa.Column("endpoint", sa.Text, nullable=False),
    )
    op.create_table(
        "routes",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("route", sa.Text, nullable=False),
    )
    op.create_table(
        "traffic_version",
        sa.Column("version", sa.BigInteger, primary_key=True, autoincrement=False),
    )
    op.create_table(
        "domains",
        sa.Column("host", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), index=True),
        sa.Column("domain", sa.Text, nullable=False),
    )
    op.create_table(
        "certificates",
        sa.Column("host", sa.Text, sa.ForeignKey("domains.host", ondelete="CASCADE"), primary_key=True),
        sa.Column("certificate", sa.Text, nullable=False),
    )
    op.create_table(
        "challenges",
        sa.Column("host", sa.Text, sa.ForeignKey("domains.host", ondelete="CASCADE"), primary_key=True),
        sa.Column("token", sa.Text, primary_key=True),
        sa.Column("challenge", sa.Text, nullable=False),
    )
    op.create_table(
        "volumes",
        sa.Column("app", sa.Text, primary_key=True),
        sa.Column("key", sa.Text, primary_key=True),
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("epoch", sa.BigInteger, nullable=False),
        sa.Column("is_unconfirmed", sa.Boolean, nullable=False, server_default=sa.false()),
    )
    op.create_table(
        "peers",
        sa.Column("node", sa.Text, primary_key=True),
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("status", sa.Text, nullable=False),
        sa.Column("confirmed", sa.Boolean, nullable=False),
        sa.Column("peer", sa.Text, nullable=False),
    )
    op.create_table(
        "peer_feeds",
        sa.Column("node", sa.Text, primary_key=True),
        sa.Column("head", sa.BigInteger, nullable=False),
    )
    op.create_table(
        "peer_changes",
        sa.Column("node", sa.Text, primary_key=True),
        sa.Column("number", sa.BigInteger, primary_key=True),
        sa.Column("change", sa.Text, nullable=False),
    )
    op.create_table(
        "peer_addresses",
        sa.Column("node", sa.Text, primary_key=True),
        sa.Column("address", sa.Text, primary_key=True),
        sa.Column("peer_id", sa.Text, nullable=False),
    )
    op.create_table(
        "discovered_providers",
        sa.Column("node", sa.Text, primary_key=True),
        sa.Column("peer_id", sa.Text, primary_key=True),
        sa.Column("position", sa.Integer, primary_key=True),
        sa.Column("provider", sa.Text, nullable=False),
    )
    op.create_table(
        "peer_leases",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("origin_id", sa.Text, nullable=False),
        sa.Column("provider_id", sa.Text, nullable=False),
        sa.Column("lease", sa.Text, nullable=False),
        sa.Column("renewed_at", _TIME, nullable=False),
    )
    op.create_table(
        "app_meshes",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("mesh", sa.Text, nullable=False),
    )
    op.create_table(
        "borrowed_traffic",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("provider_id", sa.Text, nullable=False),
        sa.Column("traffic", sa.Text, nullable=False),
    )
    op.create_table(
        "app_controls",
        sa.Column("app", sa.Text, primary_key=True),
        sa.Column("origin_id", sa.Text, primary_key=True),
        sa.Column("entry", sa.Text, nullable=False),
    )
    op.create_table(
        "change_log",
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("kind", sa.Text, nullable=False),
        sa.Column("name", sa.Text, nullable=False),
    )
    op.create_table(
        "edit_branches",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("head", sa.Text, nullable=False),
    )
    op.create_table(
        "usage_reports",
        sa.Column("kind", sa.Text, primary_key=True),
        sa.Column("source", sa.Text, primary_key=True),
        sa.Column("time", _TIME, nullable=False),
        sa.Column("report", sa.Text, nullable=False),
    )
    op.create_table(
        "app_usage",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("step_s", sa.Integer, primary_key=True),
        sa.Column("start_s", sa.BigInteger, primary_key=True),
        sa.Column("component", sa.Text, primary_key=True),
        sa.Column("replica", sa.Integer, primary_key=True),
        sa.Column("gateway", sa.Text, primary_key=True),
        sa.Column("cpu_millis_sum", sa.Double, nullable=False),
        sa.Column("cpu_millis_weight", sa.Double, nullable=False),
        sa.Column("memory_bytes_sum", sa.Double, nullable=False),
        sa.Column("memory_bytes_weight", sa.Double, nullable=False),
        sa.Column("received_bytes_per_s_sum", sa.Double, nullable=False),
        sa.Column("received_bytes_per_s_weight", sa.Double, nullable=False),
        sa.Column("sent_bytes_per_s_sum", sa.Double, nullable=False),
        sa.Column("sent_bytes_per_s_weight", sa.Double, nullable=False),
        sa.Column("requests_per_s_sum", sa.Double, nullable=False),
        sa.Column("requests_per_s_weight", sa.Double, nullable=False),
        sa.Column("error_share_sum", sa.Double, nullable=False),
        sa.Column("error_share_weight", sa.Double, nullable=False),
        sa.Column("mean_s_sum", sa.Double, nullable=False),
        sa.Column("mean_s_weight", sa.Double, nullable=False),
        sa.Column("p95_s_sum", sa.Double, nullable=False),
        sa.Column("p95_s_weight", sa.Double, nullable=False),
        sa.Column("gpu_millis_sum", sa.Double, nullable=False, server_default=sa.text("0")),
        sa.Column("gpu_millis_weight", sa.Double, nullable=False, server_default=sa.text("0")),
        sa.Column("gpu_memory_bytes_sum", sa.Double, nullable=False, server_default=sa.text("0")),
        sa.Column("gpu_memory_bytes_weight", sa.Double, nullable=False, server_default=sa.text("0")),
        sa.Column("storage_bytes_sum", sa.Double, nullable=False, server_default=sa.text("0")),
        sa.Column("storage_bytes_weight", sa.Double, nullable=False, server_default=sa.text("0")),
        sa.Index("ix_app_usage_step_s_start_s", "step_s", "start_s"),
    )
    op.create_table(
        "provider_usage",
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("step_s", sa.Integer, primary_key=True),
        sa.Column("start_s", sa.BigInteger, primary_key=True),
        sa.Column("series", sa.Text, primary_key=True),
        sa.Column("cpu_millis_sum", sa.Double, nullable=False),
        sa.Column("cpu_millis_weight", sa.Double, nullable=False),
        sa.Column("memory_bytes_sum", sa.Double, nullable=False),
        sa.Column("memory_bytes_weight", sa.Double, nullable=False),
        sa.Column("received_bytes_per_s_sum", sa.Double, nullable=False),
        sa.Column("received_bytes_per_s_weight", sa.Double, nullable=False),
        sa.Column("sent_bytes_per_s_sum", sa.Double, nullable=False),
        sa.Column("sent_bytes_per_s_weight", sa.Double, nullable=False),
        sa.Column("requests_per_s_sum", sa.Double, nullable=False),
        sa.Column("requests_per_s_weight", sa.Double, nullable=False),
        sa.Column("error_share_sum", sa.Double, nullable=False),
        sa.Column("error_share_weight", sa.Double, nullable=False),
        sa.Column("mean_s_sum", sa.Double, nullable=False),
        sa.Column("mean_s_weight", sa.Double, nullable=False),
        sa.Column("p95_s_sum", sa.Double, nullable=False),
        sa.Column("p95_s_weight", sa.Double, nullable=False),
        sa.Column("gpu_millis_sum", sa.Double, nullable=False, server_default=sa.text("0")),
        sa.Column("gpu_millis_weight", sa.Double, nullable=False, server_default=sa.text("0")),
        sa.Column("gpu_memory_bytes_sum", sa.Double, nullable=False, server_default=sa.text("0")),
        sa.Column("gpu_memory_bytes_weight", sa.Double, nullable=False, server_default=sa.text("0")),
        sa.Column("storage_bytes_sum", sa.Double, nullable=False, server_default=sa.text("0")),
        sa.Column("storage_bytes_weight", sa.Double, nullable=False, server_default=sa.text("0")),
        sa.Index("ix_provider_usage_step_s_start_s", "step_s", "start_s"),
    )
    op.create_table(
        "tasks",
        sa.Column("number", _SERIAL, primary_key=True),
        sa.Column("id", sa.Text, nullable=False),
        sa.Column("state", sa.Text, nullable=False, index=True),
        sa.Column("notice", sa.Integer, nullable=False, index=True),
        sa.Column("finished_at", _TIME),
        sa.Column("task", sa.Text, nullable=False),
        sa.Column("kind", sa.Text, nullable=False, server_default="task"),
        sa.Column("project", sa.Text, nullable=False, server_default="default", index=True),
        sa.UniqueConstraint("id"),
        sqlite_autoincrement=True,
    )
    op.create_table(
        "task_dependencies",
        sa.Column("task_id", sa.Text, sa.ForeignKey("tasks.id", ondelete="CASCADE"), primary_key=True),
        sa.Column("dependency_id", sa.Text, primary_key=True, index=True),
    )
    op.create_table(
        "task_logs",
        sa.Column("task_id", sa.Text, sa.ForeignKey("tasks.id", ondelete="CASCADE"), primary_key=True),
        sa.Column("end_offset", sa.BigInteger, primary_key=True),
        sa.Column("line", sa.Text, nullable=False),
    )
    op.create_table(
        "task_templates",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("template", sa.Text, nullable=False),
    )
    op.create_table(
        "file_set_references",
        sa.Column("task_id", sa.Text, sa.ForeignKey("tasks.id", ondelete="CASCADE"), primary_key=True),
        sa.Column("file_set_id", sa.Text, primary_key=True, index=True),
    )
    op.create_table(
        "host_usage",
        sa.Column("node", sa.Text, primary_key=True),
        sa.Column("step_s", sa.Integer, primary_key=True),
        sa.Column("start_s", sa.BigInteger, primary_key=True),
        sa.Column("cpu_percent_sum", sa.Double, nullable=False),
        sa.Column("cpu_percent_weight", sa.Double, nullable=False),
        sa.Column("memory_bytes_sum", sa.Double, nullable=False),
        sa.Column("memory_bytes_weight", sa.Double, nullable=False),
        sa.Column("disk_bytes_sum", sa.Double, nullable=False),
        sa.Column("disk_bytes_weight", sa.Double, nullable=False),
        sa.Column("received_bytes_per_s_sum", sa.Double, nullable=False),
        sa.Column("received_bytes_per_s_weight", sa.Double, nullable=False),
        sa.Column("sent_bytes_per_s_sum", sa.Double, nullable=False),
        sa.Column("sent_bytes_per_s_weight", sa.Double, nullable=False),
        sa.Index("ix_host_usage_step_s_start_s", "step_s", "start_s"),
    )
    op.create_table(
        "pools",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("pool", sa.Text, nullable=False),
    )
    op.create_table(
        "scheduler_policies",
        sa.Column("node", sa.Text, primary_key=True),
        sa.Column("policy", sa.Text, nullable=False),
    )
    op.create_table(
        "last_placements",
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("placed_at", _TIME, nullable=False),
    )
    op.create_table(
        "swarm_groups",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("entry", sa.Text, nullable=False),
    )
    op.create_table(
        "placement_decisions",
        sa.Column("number", _SERIAL, primary_key=True),
        sa.Column("task_id", sa.Text, sa.ForeignKey("tasks.id", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("attempt", sa.Integer, nullable=False),
        sa.Column("kind", sa.Text, nullable=False),
        sa.Column("record", sa.Text, nullable=False),
        sqlite_autoincrement=True,
    )
    op.create_table(
        "projects",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("description", sa.Text, nullable=False),
        sa.Column("created_at", _TIME, nullable=False),
    )
    op.create_table(
        "role_bindings",
        sa.Column("subject_kind", sa.Text, primary_key=True),
        sa.Column("subject", sa.Text, primary_key=True),
        sa.Column("project", sa.Text, primary_key=True, index=True),
        sa.Column("role", sa.Text, nullable=False),
        sa.Column("permissions", sa.Text, nullable=False),
    )
    op.create_table(
        "app_names",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("project", sa.Text, sa.ForeignKey("projects.name"), index=True),
        sa.Column("claimed_at", _TIME),
        sa.Column("last_number", sa.Integer, nullable=False, server_default=sa.text("0")),
        sa.Column("last_epoch", sa.BigInteger, nullable=False, server_default=sa.text("0")),
    )
    op.create_table(
        "open_usage_records",
        sa.Column("project", sa.Text, nullable=False, index=True),
        sa.Column("kind", sa.Text, nullable=False),
        sa.Column("workload", sa.Text, nullable=False),
        sa.Column("title", sa.Text, nullable=False),
        sa.Column("instance", sa.Text, nullable=False),
        sa.Column("provider_id", sa.Text, nullable=False, index=True),
        sa.Column("direction", sa.Text, nullable=False),
        sa.Column("peer_id", sa.Text, nullable=False),
        sa.Column("peer_name", sa.Text, nullable=False),
        sa.Column("cpu_millis", sa.BigInteger, nullable=False),
        sa.Column("memory_bytes", sa.BigInteger, nullable=False),
        sa.Column("storage_bytes", sa.BigInteger, nullable=False),
        sa.Column("gpu_millis", sa.BigInteger, nullable=False),
        sa.Column("start_ms", sa.BigInteger, nullable=False),
        sa.Column("end_ms", sa.BigInteger, nullable=False),
        sa.Column("core_price", sa.Double, nullable=False),
        sa.Column("memory_price", sa.Double, nullable=False),
        sa.Column("gpu_price", sa.Double, nullable=False),
        sa.Column("lease_id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, nullable=False),
        sa.Column("parent", sa.Text),
    )
    op.create_table(
        "usage_records",
        sa.Column("project", sa.Text, nullable=False),
        sa.Column("kind", sa.Text, nullable=False),
        sa.Column("workload", sa.Text, nullable=False),
        sa.Column("title", sa.Text, nullable=False),
        sa.Column("instance", sa.Text, nullable=False),
        sa.Column("provider_id", sa.Text, nullable=False),
        sa.Column("direction", sa.Text, nullable=False),
        sa.Column("peer_id", sa.Text, nullable=False),
        sa.Column("peer_name", sa.Text, nullable=False),
        sa.Column("cpu_millis", sa.BigInteger, nullable=False),
        sa.Column("memory_bytes", sa.BigInteger, nullable=False),
        sa.Column("storage_bytes", sa.BigInteger, nullable=False),
        sa.Column("gpu_millis", sa.BigInteger, nullable=False),
        sa.Column("start_ms", sa.BigInteger, nullable=False),
        sa.Column("end_ms", sa.BigInteger, nullable=False, index=True),
        sa.Column("core_price", sa.Double, nullable=False),
        sa.Column("memory_price", sa.Double, nullable=False),
        sa.Column("gpu_price", sa.Double, nullable=False),
        sa.Column("id", _SERIAL, primary_key=True),
        sa.Column("number", sa.BigInteger),
        sa.Index("ix_usage_records_peer_id_instance", "peer_id", "instance"),
        sa.Index("ix_usage_records_peer_id_number", "peer_id", "number"),
    )
    op.create_table(
        "owner_usage_records",
        sa.Column("project", sa.Text, nullable=False),
        sa.Column("kind", sa.Text, nullable=False),
        sa.Column("workload", sa.Text, nullable=False),
        sa.Column("title", sa.Text, nullable=False),
        sa.Column("instance", sa.Text, nullable=False),
        sa.Column("provider_id", sa.Text, nullable=False),
        sa.Column("direction", sa.Text, nullable=False),
        sa.Column("peer_id", sa.Text, nullable=False),
        sa.Column("peer_name", sa.Text, nullable=False),
        sa.Column("cpu_millis", sa.BigInteger, nullable=False),
        sa.Column("memory_bytes", sa.BigInteger, nullable=False),
        sa.Column("storage_bytes", sa.BigInteger, nullable=False),
        sa.Column("gpu_millis", sa.BigInteger, nullable=False),
        sa.Column("start_ms", sa.BigInteger, nullable=False),
        sa.Column("end_ms", sa.BigInteger, nullable=False, index=True),
        sa.Column("core_price", sa.Double, nullable=False),
        sa.Column("memory_price", sa.Double, nullable=False),
        sa.Column("gpu_price", sa.Double, nullable=False),
        sa.Column("id", _SERIAL, primary_key=True),
        sa.Column("borrower_id", sa.Text, nullable=False),
        sa.Column("number", sa.BigInteger),
        sa.Column("fetched_ms", sa.BigInteger, nullable=False),
        sa.UniqueConstraint("peer_id", "borrower_id", "number"),
    )
    op.create_table(
        "monthly_spend",
        sa.Column("project", sa.Text, primary_key=True),
        sa.Column("month_ms", sa.BigInteger, primary_key=True),
        sa.Column("amount", sa.Text, nullable=False),
    )
    op.create_table(
        "lent_record_numbers",
        sa.Column("peer_id", sa.Text, primary_key=True),
        sa.Column("number", sa.BigInteger, nullable=False),
    )
    op.create_table(
        "quotas",
        sa.Column("project", sa.Text, sa.ForeignKey("projects.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("quota", sa.Text, nullable=False),
        sa.Column("exceeded_since", _TIME),
    )
    op.create_table(
        "audit_queue",
        sa.Column("id", _SERIAL, primary_key=True),
        sa.Column("entry", sa.Text, nullable=False),
        sa.Column("hold_until", _TIME),
        sqlite_autoincrement=True,
    )
    op.create_table(
        "audit_records",
        sa.Column("sequence", _SERIAL, primary_key=True, autoincrement=False),
        sa.Column("time_us", sa.BigInteger, nullable=False),
        sa.Column("actor", sa.Text, nullable=False),
        sa.Column("source", sa.Text, nullable=False),
        sa.Column("project", sa.Text, nullable=False),
        sa.Column("action", sa.Text, nullable=False),
        sa.Column("target_kind", sa.Text, nullable=False),
        sa.Column("target", sa.Text, nullable=False),
        sa.Column("outcome", sa.Text, nullable=False),
        sa.Column("details", sa.Text, nullable=False),
        sa.Column("previous_hash", sa.Text, nullable=False),
        sa.Column("hash", sa.Text, nullable=False),
        sa.Column("signature", sa.Text, nullable=False),
        sa.Index("ix_audit_records_actor_source_action", "actor", "source", "action"),
        sa.Index("ix_audit_records_project_sequence", "project", "sequence"),
    )
    op.create_table(
        "users",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("issuer", sa.Text),
        sa.Column("subject", sa.Text),
        sa.Column("password_hash", sa.Text),
        sa.Column("groups", sa.Text, nullable=False),
        sa.Column("disabled", sa.Boolean, nullable=False),
        sa.Column("created_at", _TIME, nullable=False),
        sa.Column("signed_in_at", _TIME),
        sa.UniqueConstraint("issuer", "subject"),
    )
    op.create_table(
        "signing_keys",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("retired_at", _TIME),
    )
    op.create_table(
        "firewall_rules",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("source_app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), index=True),
        sa.Column("rule", sa.Text, nullable=False),
    )
    op.create_table(
        "firewall_states",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("provider_id", sa.Text, primary_key=True),
        sa.Column("state", sa.Text, nullable=False),
    )
    op.create_table(
        "managed_resources",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("project", sa.Text, nullable=False, index=True),
        sa.Column("resource", sa.Text, nullable=False),
    )
    op.create_table(
        "resource_bindings",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("resource", sa.Text, sa.ForeignKey("managed_resources.name"), primary_key=True, index=True),
        sa.Column("binding", sa.Text, nullable=False),
    )
    op.create_table(
        "volume_helpers",
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("helper", sa.Text, nullable=False),
    )
    op.create_table(
        "moves",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("started_at", _TIME, nullable=False),
        sa.Column("is_open", sa.Boolean, nullable=False, index=True),
        sa.Column("move", sa.Text, nullable=False),
    )
    op.create_table(
        "service_registrations",
        sa.Column("project", sa.Text, primary_key=True),
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("registration", sa.Text, nullable=False),
    )
    op.create_table(
        "service_configs",
        sa.Column("project", sa.Text, primary_key=True),
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), index=True),
        sa.Column("resource", sa.Text, sa.ForeignKey("managed_resources.name", ondelete="CASCADE"), index=True),
        sa.Column("version", sa.Integer, primary_key=True),
        sa.Column("config", sa.Text, nullable=False),
    )
    op.create_table(
        "service_keys",
        sa.Column("project", sa.Text, primary_key=True),
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), index=True),
        sa.Column("resource", sa.Text, sa.ForeignKey("managed_resources.name", ondelete="CASCADE"), index=True),
        sa.Column("salt", sa.Text, nullable=False),
    )
    op.create_table(
        "backups",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, nullable=False, index=True),
        sa.Column("project", sa.Text, nullable=False),
        sa.Column("target", sa.Text, nullable=False),
        sa.Column("status", sa.Text, nullable=False, index=True),
        sa.Column("created_at", _TIME, nullable=False),
        sa.Column("backup", sa.Text, nullable=False),
    )
    op.create_table(
        "restores",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("backup_id", sa.Text, sa.ForeignKey("backups.id", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("app", sa.Text, nullable=False),
        sa.Column("is_open", sa.Boolean, nullable=False, index=True),
        sa.Column("created_at", _TIME, nullable=False),
        sa.Column("restore", sa.Text, nullable=False),
    )
    op.create_table(
        "backup_targets",
        sa.Column("project", sa.Text, primary_key=True),
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("target", sa.Text, nullable=False),
    )
    op.create_table(
        "backup_schedules",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("schedule", sa.Text, nullable=False),
    )
    op.create_table(
        "paused_instances",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("epoch", sa.BigInteger, nullable=False),
    )
    op.create_table(
        "provider_cordons",
        sa.Column("provider_id", sa.Text, primary_key=True),
    )
    op.create_table(
        "app_logs",
        sa.Column("id", _SERIAL, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), nullable=False),
        sa.Column("component", sa.Text, nullable=False),
        sa.Column("instance", sa.Text, nullable=False),
        sa.Column("replica", sa.Integer, nullable=False),
        sa.Column("last_time", _TIME, nullable=False),
        sa.Column("written_at", _TIME, nullable=False),
        sa.Column("size_bytes", sa.Integer, nullable=False),
        sa.Column("lines", sa.Text, nullable=False),
        sa.Index("ix_app_logs_app_instance", "app", "instance"),
        sqlite_autoincrement=True,
    )
    op.create_table(
        "app_availability",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("step_s", sa.Integer, primary_key=True),
        sa.Column("start_s", sa.BigInteger, primary_key=True),
        sa.Column("up_s", sa.Double, nullable=False),
        sa.Column("down_s", sa.Double, nullable=False),
        sa.Column("stopped_s", sa.Double, nullable=False),
        sa.Column("until_s", sa.Double, nullable=False),
        sa.Column("requests", sa.BigInteger, nullable=False),
        sa.Column("failed_requests", sa.BigInteger, nullable=False),
        sa.Index("ix_app_availability_step_s_start_s", "step_s", "start_s"),
    )
    op.create_table(
        "rollouts",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("started_at", _TIME, nullable=False),
        sa.Column("is_open", sa.Boolean, nullable=False, index=True),
        sa.Column("rollout", sa.Text, nullable=False),
    )
    op.create_table(
        "push_triggers",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("settings", sa.Text, nullable=False),
    )
    op.create_table(
        "push_deliveries",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("is_open", sa.Boolean, nullable=False, index=True),
        sa.Column("received_at", _TIME, nullable=False),
        sa.Column("checked_at", _TIME),
        sa.Column("delivery", sa.Text, nullable=False),
    )
    op.create_table(
        "environments",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("base", sa.Text, index=True),
        sa.Column("parent", sa.Text, index=True),
        sa.Column("environment", sa.Text, nullable=False),
    )
    op.create_table(
        "preview_policies",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("parent", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), nullable=False),
        sa.Column("policy", sa.Text, nullable=False),
        sa.Column("polled_heads", sa.Text),
    )
    op.create_table(
        "autoscalers",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("component", sa.Text, primary_key=True),
        sa.Column("policy", sa.Text, nullable=False),
        sa.Column("state", sa.Text, nullable=False),
        sa.Column("version", sa.BigInteger, nullable=False),
    )
    op.create_table(
        "alert_rules",
        sa.Column("project", sa.Text, primary_key=True),
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), index=True),
        sa.Column("rule", sa.Text, nullable=False),
    )
    op.create_table(
        "alert_silences",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("project", sa.Text, nullable=False),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), index=True),
        sa.Column("ends_at", _TIME, nullable=False),
        sa.Column("silence", sa.Text, nullable=False),
    )
    op.create_table(
        "alerts",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("project", sa.Text, nullable=False),
        sa.Column("app", sa.Text, nullable=False),
        sa.Column("is_open", sa.Boolean, nullable=False, index=True),
        sa.Column("changed_at", _TIME, nullable=False),
        sa.Column("record", sa.Text, nullable=False),
    )
    op.create_table(
        "alert_cursor",
        sa.Column("id", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("version", sa.BigInteger, nullable=False),
        sa.Column("event_id", sa.BigInteger, nullable=False),
    )
    op.create_table(
        "alert_receivers",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("project", sa.Text, nullable=False),
        sa.Column("name", sa.Text, nullable=False),
        sa.Column("receiver", sa.Text, nullable=False),
        sa.Column("status", sa.Text, nullable=False),
        sa.Column("tried_id", sa.BigInteger, nullable=False),
        sa.Column("holder", sa.Text),
        sa.Column("held_until", _TIME),
        sa.UniqueConstraint("project", "name"),
    )
    op.create_table(
        "alert_notifications",
        sa.Column("id", _SERIAL, primary_key=True),
        sa.Column(
            "receiver_id",
            sa.Text,
            sa.ForeignKey("alert_receivers.id", ondelete="CASCADE"),
            nullable=False,
            index=True,
        ),
        sa.Column("notification", sa.Text, nullable=False),
        sqlite_autoincrement=True,
    )
    op.create_table(
        "job_states",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("name", sa.Text, primary_key=True),
        sa.Column("state", sa.Text, nullable=False),
    )
    op.create_table(
        "job_runs",
        sa.Column("task_id", sa.Text, sa.ForeignKey("tasks.id", ondelete="CASCADE"), primary_key=True),
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
        sa.Column("name", sa.Text, nullable=False),
        sa.Column("command", sa.Text, nullable=False),
    )
    op.create_table(
        "idempotency_keys",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("record", sa.LargeBinary, nullable=False),
        sa.Column("expires_at", _TIME, nullable=False, index=True),
    )
    op.create_table(
        "saved_files",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("app", sa.Text, nullable=False, index=True),
        sa.Column("record", sa.Text, nullable=False),
    )
    op.create_table(
        "saved_file_chunks",
        sa.Column("saved_files_id", sa.Text, sa.ForeignKey("saved_files.id", ondelete="CASCADE"), primary_key=True),
        sa.Column("position", sa.Integer, primary_key=True),
        sa.Column("data", sa.LargeBinary, nullable=False),
    )
    op.create_table(
        "uploads",
        sa.Column("project", sa.Text, sa.ForeignKey("projects.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("commit", sa.Text, primary_key=True),
        sa.Column("size_bytes", sa.BigInteger, nullable=False),
        sa.Column("created_at", _TIME, nullable=False),
        sa.Column("upload", sa.Text, nullable=False),
    )
    op.create_table(
        "upload_chunks",
        sa.Column("project", sa.Text, sa.ForeignKey("projects.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("blob", sa.Text, primary_key=True),
        sa.Column("position", sa.Integer, primary_key=True),
        sa.Column("is_last", sa.Boolean, nullable=False),
        sa.Column("data", sa.LargeBinary, nullable=False),
    )
    op.create_table(
        "volume_copies",
        sa.Column("key", sa.Text, primary_key=True),
        sa.Column("record", sa.Text, nullable=False),
    )
    op.create_table(
        "file_sets",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("archive", sa.Text, nullable=False),
        sa.Column("expires_at", _TIME, nullable=False),
        sa.Column("file_set", sa.Text, nullable=False),
    )
    op.create_table(
        "credentials",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("user", sa.Text, sa.ForeignKey("users.name", ondelete="CASCADE"), index=True),
        sa.Column("kind", sa.Text, nullable=False),
        sa.Column("secret_hash", sa.Text, nullable=False),
        sa.Column("family_hash", sa.Text),
        sa.Column("description", sa.Text, nullable=False),
        sa.Column("scope", sa.Text),
        sa.Column("created_at", _TIME, nullable=False),
        sa.Column("expires_at", _TIME, nullable=False),
    )
    op.create_table(
        "token_usage",
        sa.Column("id", _SERIAL, primary_key=True),
        sa.Column("hour_ms", sa.BigInteger, nullable=False, index=True),
        sa.Column("project", sa.Text, nullable=False),
        sa.Column("model", sa.Text, nullable=False),
        sa.Column("owner", sa.Text, nullable=False),
        sa.Column("member", sa.Text, nullable=False),
        sa.Column("writer", sa.Text, nullable=False),
        sa.Column("sequence", sa.BigInteger, nullable=False),
        sa.Column("requests", sa.BigInteger, nullable=False),
        sa.Column("estimated_requests", sa.BigInteger, nullable=False),
        sa.Column("prompt_tokens", sa.BigInteger, nullable=False),
        sa.Column("completion_tokens", sa.BigInteger, nullable=False),
    )
    op.create_table(
        "model_bindings",
        sa.Column("app", sa.Text, sa.ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
        sa.Column("resource", sa.Text, primary_key=True),
        sa.Column("binding", sa.Text, nullable=False),
    )
    op.create_table(
        "node_processes",
        sa.Column("id", sa.Text, primary_key=True),
        sa.Column("process", sa.Text, nullable=False),
    )
    op.create_table(
        "leader_lease",
        sa.Column("only", sa.Integer, primary_key=True, autoincrement=False),
        sa.Column("holder", sa.Text, nullable=False),
        sa.Column("epoch", sa.Integer, nullable=False),
        sa.Column("node", sa.Text, nullable=False),
    )
