"""The database schema. Each change needs a migration in `migrations/versions`; a contract test compares the two."""

from typing import Any

from sqlalchemy import (
    BigInteger,
    Boolean,
    Column,
    Double,
    ForeignKey,
    Index,
    Integer,
    LargeBinary,
    MetaData,
    Table,
    Text,
    UniqueConstraint,
    false,
    text,
)

from iarnet.models.access import ExtraPermission
from iarnet.models.alert import AlertRecord, DeliveryStatus, Notification, Receiver, Silence
from iarnet.models.alert_rule import AlertRule
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppEvent, AppOverrides, JobHistory, Revision
from iarnet.models.app_log import RetainedLine
from iarnet.models.app_traffic import AppMesh, BorrowedTraffic
from iarnet.models.autoscaler import AutoscalerState, ScalingPolicy
from iarnet.models.backup import Backup, Restore
from iarnet.models.backup_schedule import BackupSchedule
from iarnet.models.backup_target import BackupTarget
from iarnet.models.control import ControlEntry
from iarnet.models.credential import CredentialScope
from iarnet.models.deployment import DeploymentFailure, DeploymentProgress
from iarnet.models.devices import DeviceGrant, DeviceNeeds
from iarnet.models.domains import AcmeChallenge, Certificate, Domain
from iarnet.models.environment import Environment, PreviewPolicy
from iarnet.models.explanation import PlacementRecord
from iarnet.models.firewall import FirewallRule, FirewallState
from iarnet.models.group import GroupEntry
from iarnet.models.host import HOST_METRICS
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.job import JobState
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.move import Move
from iarnet.models.network import AdvertisedProvider, Peer
from iarnet.models.node_process import NodeProcess, NodeRecord
from iarnet.models.peer_feed import PeerChange
from iarnet.models.plan import Plan
from iarnet.models.pool import Pool
from iarnet.models.preemption import Preemption
from iarnet.models.problem import Problem
from iarnet.models.provider import ProviderRegistration, ProviderState
from iarnet.models.quota import Quota
from iarnet.models.resource_binding import ResourceBinding
from iarnet.models.rollout import Rollout
from iarnet.models.service_registry import ServiceConfig, ServiceRegistration
from iarnet.models.sharing import PeerLease
from iarnet.models.source import GitSource, SourceSnapshot
from iarnet.models.task import Task, TaskLogLine
from iarnet.models.task_files import FileSet
from iarnet.models.task_template import TaskTemplate
from iarnet.models.task_volumes import VolumeCopy
from iarnet.models.traffic import Endpoint, Route, Service
from iarnet.models.upload import Upload
from iarnet.models.usage import METRICS, UsageReport
from iarnet.models.user import TokenScope
from iarnet.models.volume_helper import VolumeHelper
from iarnet.models.webhook import Delivery, PushTrigger
from iarnet.models.workflow_io import ChangeRequest
from iarnet.models.written_files import SavedFiles
from iarnet.store.columns import JsonDocument, UtcDateTime

metadata = MetaData(
    naming_convention={
        "pk": "pk_%(table_name)s",
        "uq": "uq_%(table_name)s_%(column_0_N_name)s",
        "fk": "fk_%(table_name)s_%(column_0_N_name)s",
        "ix": "ix_%(table_name)s_%(column_0_N_name)s",
    }
)


def _app_key() -> Column[str]:
    """Return a key column whose rows are deleted with their app."""
    return Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True)


def _host_key() -> Column[str]:
    return Column("host", Text, ForeignKey("domains.host", ondelete="CASCADE"), primary_key=True)


def _usage_history(
    name: str, subject: Column[str], *series: Column[Any], metrics: tuple[str, ...] = METRICS
) -> Table:
    """Return a table with a row for each step of each series; a metric's mean is its sum divided by its weight."""
    defaults = dict.fromkeys(("gpu_millis", "gpu_memory_bytes", "storage_bytes"), text("0"))
    return Table(
        name,
        metadata,
        subject,
        Column("step_s", Integer, primary_key=True, autoincrement=False),
        Column("start_s", BigInteger, primary_key=True, autoincrement=False),
        *series,
        *(
            Column(f"{metric}_{part}", Double, nullable=False, server_default=defaults.get(metric))
            for metric in metrics
            for part in ("sum", "weight")
        ),
        Index(f"ix_{name}_step_s_start_s", "step_s", "start_s"),
    )


projects = Table(
    "projects",
    metadata,
    Column("name", Text, primary_key=True),
    Column("description", Text, nullable=False),
    Column("created_at", UtcDateTime, nullable=False),
)

# An empty `project` stands for all projects.
role_bindings = Table(
    "role_bindings",
    metadata,
    Column("subject_kind", Text, primary_key=True),
    Column("subject", Text, primary_key=True),
    Column("project", Text, primary_key=True, index=True),
    Column("role", Text, nullable=False),
    Column("permissions", JsonDocument(tuple[ExtraPermission, ...], cache_size=64), nullable=False),
)

# A row outlives its app, as volumes and secrets do. When a name's deployments expire or it leaves its project, the
# row keeps their last number and epoch. `claimed_at` is when it came from another project to its current one.
app_names = Table(
    "app_names",
    metadata,
    Column("name", Text, primary_key=True),
    Column("project", Text, ForeignKey("projects.name"), index=True),
    Column("claimed_at", UtcDateTime),
    Column("last_number", Integer, nullable=False, server_default=text("0")),
    Column("last_epoch", BigInteger, nullable=False, server_default=text("0")),
)


def _usage_records(name: str, *items: Any, indexes: list[tuple[str, ...]]) -> Table:
    """Return a table of usage records. They have no foreign keys, because they outlive what they name."""
    subject = ("project", "kind", "workload", "title", "instance", "provider_id", "direction", "peer_id", "peer_name")
    integers = ("cpu_millis", "memory_bytes", "storage_bytes", "gpu_millis", "start_ms", "end_ms")
    return Table(
        name,
        metadata,
        *(Column(column, Text, nullable=False) for column in subject),
        *(Column(column, BigInteger, nullable=False) for column in integers),
        *(Column(column, Double, nullable=False) for column in ("core_price", "memory_price", "gpu_price")),
        *items,
        *(Index(f"ix_{name}_{'_'.join(columns)}", *columns) for columns in indexes),
    )


apps = Table(
    "apps",
    metadata,
    Column("name", Text, primary_key=True),
    Column("title", Text, nullable=False),
    Column("git", JsonDocument(GitSource), nullable=False),
    Column("status", Text, nullable=False),
    Column("settings", JsonDocument(AppOverrides), nullable=False),
    Column("commit", Text),
    Column("revision", Integer, nullable=False),
    Column("epoch", BigInteger, nullable=False),
    Column("created_at", UtcDateTime, nullable=False),
    Column("updated_at", UtcDateTime, nullable=False),
    Column("description", Text, nullable=False, server_default=text("''")),
    Column(
        "completed_jobs",
        JsonDocument(dict[str, JobHistory]),
        nullable=False,
        server_default=text("'{}'"),
    ),
    Column("declared", JsonDocument(dict[str, str]), nullable=False, server_default=text("'{}'")),
    Column("problems", JsonDocument(tuple[Problem, ...]), nullable=False, server_default=text("'[]'")),
)

# No foreign key: deployments and events outlive their app, so that numbers and epochs are never reused.
deployments = Table(
    "deployments",
    metadata,
    Column("id", Text, primary_key=True),
    Column("app", Text, nullable=False),
    Column("number", Integer, nullable=False),
    Column("epoch", BigInteger, nullable=False),
    Column("cause", Text, nullable=False),
    Column("workflow_id", Text, nullable=False),
    Column("run_id", Text, nullable=False, unique=True),
    Column("node", Text, nullable=False),
    Column("status", Text, nullable=False),
    Column("revision", Integer, nullable=False),
    Column("previous_revision", Integer, nullable=False),
    Column("progress", JsonDocument(DeploymentProgress)),
    Column("failure", JsonDocument(DeploymentFailure)),
    Column("plan", JsonDocument(Plan)),
    Column("started_at", UtcDateTime, nullable=False),
    Column("finished_at", UtcDateTime),
    Column("trace", Text, nullable=False, server_default=text("''")),
    Column("request", JsonDocument(ChangeRequest)),
    Column("actor", Text, nullable=False, server_default=text("'unknown'")),
    UniqueConstraint("app", "number"),
    Index("ix_deployments_status_started_at", "status", "started_at"),
)

events = Table(
    "events",
    metadata,
    Column("id", BigInteger().with_variant(Integer, "sqlite"), primary_key=True),
    Column("app", Text, nullable=False, index=True),
    Column("event", JsonDocument(AppEvent), nullable=False),
    Column("actor", Text, nullable=False, server_default=text("'unknown'")),
    Column("idempotency_key", Text, index=True, unique=True),
    sqlite_autoincrement=True,
)

sources = Table(
    "sources",
    metadata,
    _app_key(),
    Column("commit", Text, primary_key=True),
    Column("source", JsonDocument(SourceSnapshot), nullable=False),
    Column("fetched_at", UtcDateTime, nullable=False),
    Column("is_edit", Boolean, nullable=False, server_default=false()),
)

edit_branches = Table("edit_branches", metadata, _app_key(), Column("head", Text, nullable=False))

analyses = Table(
    "analyses",
    metadata,
    _app_key(),
    Column("tree", Text, primary_key=True),
    Column("analysis", JsonDocument(Analysis, cache_size=2), nullable=False),
)

revisions = Table(
    "revisions",
    metadata,
    _app_key(),
    Column("number", Integer, primary_key=True, autoincrement=False),
    Column("revision", JsonDocument(Revision, cache_size=2), nullable=False),
)

build_logs = Table(
    "build_logs",
    metadata,
    _app_key(),
    Column("component", Text, primary_key=True),
    Column("image", Text, nullable=False),
    Column("lines", JsonDocument(tuple[str, ...]), nullable=False),
    Column("written_at", UtcDateTime, nullable=False),
)

# `lines` comes last, so that SQLite can read the other columns without it.
app_logs = Table(
    "app_logs",
    metadata,
    Column("id", BigInteger().with_variant(Integer, "sqlite"), primary_key=True),
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), nullable=False),
    Column("component", Text, nullable=False),
    Column("instance", Text, nullable=False),
    Column("replica", Integer, nullable=False),
    Column("last_time", UtcDateTime, nullable=False),
    Column("written_at", UtcDateTime, nullable=False),
    Column("size_bytes", Integer, nullable=False),
    Column("lines", JsonDocument(tuple[RetainedLine, ...]), nullable=False),
    Index("ix_app_logs_app_instance", "app", "instance"),
    sqlite_autoincrement=True,
)

# `until_s` is the end of the last observation that was added, in Unix time.
app_availability = Table(
    "app_availability",
    metadata,
    _app_key(),
    Column("step_s", Integer, primary_key=True, autoincrement=False),
    Column("start_s", BigInteger, primary_key=True, autoincrement=False),
    *(Column(name, Double, nullable=False) for name in ("up_s", "down_s", "stopped_s", "until_s")),
    *(Column(name, BigInteger, nullable=False) for name in ("requests", "failed_requests")),
    Index("ix_app_availability_step_s_start_s", "step_s", "start_s"),
)

# Keyed by name and provider: while an instance migrates, the same name exists on two providers.
instances = Table(
    "instances",
    metadata,
    Column("name", Text, primary_key=True),
    Column("provider_id", Text, primary_key=True),
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
    Column("epoch", BigInteger, nullable=False),
    Column("spec", JsonDocument(InstanceSpec), nullable=False),
    Column("instance", JsonDocument(Instance)),
    Column("intended_at", UtcDateTime, nullable=False),
    Column("restarts", Integer, nullable=False, server_default=text("0")),
    # Kept apart from `instance`, which has no start time while it waits for a restart.
    Column("last_started_at", UtcDateTime),
)

usage_reports = Table(
    "usage_reports",
    metadata,
    Column("kind", Text, primary_key=True),
    Column("source", Text, primary_key=True),
    Column("time", UtcDateTime, nullable=False),
    Column("report", JsonDocument(UsageReport), nullable=False),
)

# A replica's resources have an empty `gateway`. A component's traffic has the replica -1, and a row for each node.
app_usage = _usage_history(
    "app_usage",
    _app_key(),
    Column("component", Text, primary_key=True),
    Column("replica", Integer, primary_key=True, autoincrement=False),
    Column("gateway", Text, primary_key=True),
)

provider_usage = _usage_history(
    "provider_usage", Column("provider_id", Text, primary_key=True), Column("series", Text, primary_key=True)
)

host_usage = _usage_history("host_usage", Column("node", Text, primary_key=True), metrics=HOST_METRICS)

# No foreign key: volumes outlive their app unless its data is deleted.
volumes = Table(
    "volumes",
    metadata,
    Column("app", Text, primary_key=True),
    Column("key", Text, primary_key=True),
    Column("provider_id", Text, primary_key=True),
    Column("epoch", BigInteger, nullable=False),
    Column("is_unconfirmed", Boolean, nullable=False, server_default=false()),
)

# No foreign key: like volumes, saved files outlive their app.
saved_files = Table(
    "saved_files",
    metadata,
    Column("id", Text, primary_key=True),
    Column("app", Text, nullable=False, index=True),
    Column("record", JsonDocument(SavedFiles), nullable=False),
)

saved_file_chunks = Table(
    "saved_file_chunks",
    metadata,
    Column("saved_files_id", Text, ForeignKey("saved_files.id", ondelete="CASCADE"), primary_key=True),
    Column("position", Integer, primary_key=True, autoincrement=False),
    Column("data", LargeBinary, nullable=False),
)

# No foreign key: a record stays until its copy is deleted, which may be long after its volume.
volume_copies = Table(
    "volume_copies",
    metadata,
    Column("key", Text, primary_key=True),
    Column("record", JsonDocument(VolumeCopy), nullable=False),
)

volume_helpers = Table(
    "volume_helpers",
    metadata,
    Column("name", Text, primary_key=True),
    Column("helper", JsonDocument(VolumeHelper), nullable=False),
)

moves = Table(
    "moves",
    metadata,
    Column("id", Text, primary_key=True),
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
    Column("started_at", UtcDateTime, nullable=False),
    Column("is_open", Boolean, nullable=False, index=True),
    Column("move", JsonDocument(Move), nullable=False),
)

rollouts = Table(
    "rollouts",
    metadata,
    Column("id", Text, primary_key=True),
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
    Column("started_at", UtcDateTime, nullable=False),
    Column("is_open", Boolean, nullable=False, index=True),
    Column("rollout", JsonDocument(Rollout), nullable=False),
)

# A backup outlives its application, so `app` is no foreign key.
backups = Table(
    "backups",
    metadata,
    Column("id", Text, primary_key=True),
    Column("app", Text, nullable=False, index=True),
    Column("project", Text, nullable=False),
    Column("target", Text, nullable=False),
    Column("status", Text, nullable=False, index=True),
    Column("created_at", UtcDateTime, nullable=False),
    Column("backup", JsonDocument(Backup), nullable=False),
)

restores = Table(
    "restores",
    metadata,
    Column("id", Text, primary_key=True),
    Column("backup_id", Text, ForeignKey("backups.id", ondelete="CASCADE"), nullable=False, index=True),
    Column("app", Text, nullable=False),
    Column("is_open", Boolean, nullable=False, index=True),
    Column("created_at", UtcDateTime, nullable=False),
    Column("restore", JsonDocument(Restore), nullable=False),
)

backup_targets = Table(
    "backup_targets",
    metadata,
    Column("project", Text, primary_key=True),
    Column("name", Text, primary_key=True),
    Column("target", JsonDocument(BackupTarget), nullable=False),
)

# `holder` is the run that has claimed the latest due time.
backup_schedules = Table(
    "backup_schedules",
    metadata,
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
    Column("schedule", JsonDocument(BackupSchedule), nullable=False),
)

autoscalers = Table(
    "autoscalers",
    metadata,
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
    Column("component", Text, primary_key=True),
    Column("policy", JsonDocument(ScalingPolicy), nullable=False),
    Column("state", JsonDocument(AutoscalerState), nullable=False),
    Column("version", BigInteger, nullable=False),
)

# A row counts only while `epoch` is that of its application.
paused_instances = Table(
    "paused_instances",
    metadata,
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
    Column("name", Text, primary_key=True),
    Column("epoch", BigInteger, nullable=False),
)

registrations = Table(
    "provider_registrations",
    metadata,
    Column("id", Text, primary_key=True),
    Column("registration", JsonDocument(ProviderRegistration), nullable=False),
)

scheduler_policies = Table(
    "scheduler_policies",
    metadata,
    Column("node", Text, primary_key=True),
    Column("policy", Text, nullable=False),
)

last_placements = Table(
    "last_placements",
    metadata,
    Column("provider_id", Text, primary_key=True),
    Column("placed_at", UtcDateTime, nullable=False),
)

provider_states = Table(
    "provider_states",
    metadata,
    Column("id", Text, primary_key=True),
    Column("state", JsonDocument(ProviderState, cache_size=16), nullable=False),
    Column("seen_at", UtcDateTime, nullable=False),
    # A default applies to the insert of an upsert, but not to its update.
    Column("created_at", UtcDateTime, default=lambda context: context.get_current_parameters()["seen_at"]),
)

# No foreign key: the state of a peer's provider is deleted while the peer is down, as it is during maintenance.
provider_cordons = Table("provider_cordons", metadata, Column("provider_id", Text, primary_key=True))

leases = Table(
    "leases",
    metadata,
    Column("id", Text, primary_key=True),
    Column("provider_id", Text, nullable=False, index=True),
    Column("app", Text, nullable=False, index=True),
    Column("component", Text, nullable=False),
    Column("instance", Text, nullable=False),
    Column("cpu_millis", BigInteger, nullable=False),
    Column("memory_bytes", BigInteger, nullable=False),
    Column("storage_bytes", BigInteger, nullable=False),
    Column("gpu_millis", BigInteger, nullable=False),
    Column("state", Text, nullable=False),
    Column("epoch", BigInteger, nullable=False),
    Column("expires_at", UtcDateTime),
    Column("parent", Text),
    Column("device_needs", JsonDocument(DeviceNeeds)),
    Column("devices", JsonDocument(tuple[DeviceGrant, ...])),
    Column("priority", Integer),
    Column("preemptible", Boolean),
    Column("granted_at", UtcDateTime),
    Column("preemption", JsonDocument(Preemption)),
    Column("is_claim", Boolean),
    Column("bandwidth_bps", BigInteger, nullable=False, server_default="0"),
    Column("project", Text, nullable=False, index=True, server_default="default"),
    Column("cpu_limit_millis", BigInteger, nullable=False, server_default="0"),
    Column("memory_headroom_bytes", BigInteger, nullable=False, server_default="0"),
)

# One row per lease. `end_ms` is its expiry, and `start_ms` is in the future while its allocation pays for it.
open_usage_records = _usage_records(
    "open_usage_records",
    Column("lease_id", Text, primary_key=True),
    Column("app", Text, nullable=False),
    Column("parent", Text),
    indexes=[("project",), ("provider_id",)],
)

# `number` orders the records of one borrower, and is null unless the record is of its work.
usage_records = _usage_records(
    "usage_records",
    Column("id", BigInteger().with_variant(Integer, "sqlite"), primary_key=True),
    Column("number", BigInteger),
    indexes=[("end_ms",), ("peer_id", "number"), ("peer_id", "instance")],
)

# Copies from owners. `borrower_id` is the node that fetched them, because several nodes may share a database.
owner_usage_records = _usage_records(
    "owner_usage_records",
    Column("id", BigInteger().with_variant(Integer, "sqlite"), primary_key=True),
    Column("borrower_id", Text, nullable=False),
    Column("number", BigInteger),
    Column("fetched_ms", BigInteger, nullable=False),
    UniqueConstraint("peer_id", "borrower_id", "number"),
    indexes=[("end_ms",)],
)

# The cost of a project's rows in `usage_records`, as a fraction such as `7/3600`. SQLite has no exact decimals.
monthly_spend = Table(
    "monthly_spend",
    metadata,
    Column("project", Text, primary_key=True),
    Column("month_ms", BigInteger, primary_key=True, autoincrement=False),
    Column("amount", Text, nullable=False),
)

# Each process is a `writer` with rows of its own. `sequence` numbers the batch that it last added to the row.
token_usage = Table(
    "token_usage",
    metadata,
    Column("id", BigInteger().with_variant(Integer, "sqlite"), primary_key=True),
    Column("hour_ms", BigInteger, nullable=False, index=True),
    *(Column(name, Text, nullable=False) for name in ("project", "model", "owner", "member", "writer")),
    *(
        Column(name, BigInteger, nullable=False)
        for name in ("sequence", "requests", "estimated_requests", "prompt_tokens", "completion_tokens")
    ),
)

lent_record_numbers = Table(
    "lent_record_numbers",
    metadata,
    Column("peer_id", Text, primary_key=True),
    Column("number", BigInteger, nullable=False),
)

quotas = Table(
    "quotas",
    metadata,
    Column("project", Text, ForeignKey("projects.name", ondelete="CASCADE"), primary_key=True),
    Column("quota", JsonDocument(Quota), nullable=False),
    Column("exceeded_since", UtcDateTime),
)

peer_leases = Table(
    "peer_leases",
    metadata,
    Column("id", Text, primary_key=True),
    Column("origin_id", Text, nullable=False),
    Column("provider_id", Text, nullable=False),
    Column("lease", JsonDocument(PeerLease), nullable=False),
    Column("renewed_at", UtcDateTime, nullable=False),
)

# No foreign key: an entry describes another node's app, or outlives this node's.
app_controls = Table(
    "app_controls",
    metadata,
    Column("app", Text, primary_key=True),
    Column("origin_id", Text, primary_key=True),
    Column("entry", JsonDocument(ControlEntry), nullable=False),
)

ports = Table(
    "ports",
    metadata,
    Column("provider_id", Text, primary_key=True),
    Column("port", Integer, primary_key=True, autoincrement=False),
    Column("transport", Text, primary_key=True),
    Column("app", Text, nullable=False, index=True),
    Column("key", Text, nullable=False),
    UniqueConstraint("provider_id", "app", "key"),
)

services = Table(
    "services",
    metadata,
    Column("provider_id", Text, primary_key=True),
    Column("name", Text, primary_key=True),
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
    Column("service", JsonDocument(Service, cache_size=1000), nullable=False),
)

# Keyed like instances, and for the same reason.
endpoints = Table(
    "endpoints",
    metadata,
    Column("instance", Text, primary_key=True),
    Column("provider_id", Text, primary_key=True),
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
    Column("component", Text, nullable=False),
    Column("endpoint", JsonDocument(Endpoint, cache_size=1000), nullable=False),
)

routes = Table(
    "routes",
    metadata,
    Column("id", Text, primary_key=True),
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
    Column("route", JsonDocument(Route), nullable=False),
)

managed_resources = Table(
    "managed_resources",
    metadata,
    Column("name", Text, primary_key=True),
    Column("project", Text, nullable=False, index=True),
    Column("resource", JsonDocument(ManagedResource), nullable=False),
)

resource_bindings = Table(
    "resource_bindings",
    metadata,
    _app_key(),
    Column("resource", Text, ForeignKey("managed_resources.name"), primary_key=True, index=True),
    Column("binding", JsonDocument(ResourceBinding), nullable=False),
)

# A model may be another node's, so `resource` refers to no row.
model_bindings = Table(
    "model_bindings",
    metadata,
    _app_key(),
    Column("resource", Text, primary_key=True),
    Column("binding", JsonDocument(ResourceBinding), nullable=False),
)

environments = Table(
    "environments",
    metadata,
    _app_key(),
    Column("base", Text, index=True),
    Column("parent", Text, index=True),
    Column("environment", JsonDocument(Environment), nullable=False),
)

preview_policies = Table(
    "preview_policies",
    metadata,
    _app_key(),
    Column("parent", Text, ForeignKey("apps.name", ondelete="CASCADE"), nullable=False),
    Column("policy", JsonDocument(PreviewPolicy), nullable=False),
    Column("polled_heads", JsonDocument(dict[str, str])),
)

firewall_rules = Table(
    "firewall_rules",
    metadata,
    _app_key(),
    Column("id", Text, primary_key=True),
    Column("source_app", Text, ForeignKey("apps.name", ondelete="CASCADE"), index=True),
    Column("rule", JsonDocument(FirewallRule), nullable=False),
)

firewall_states = Table(
    "firewall_states",
    metadata,
    _app_key(),
    Column("provider_id", Text, primary_key=True),
    Column("state", JsonDocument(FirewallState), nullable=False),
)

app_meshes = Table(
    "app_meshes",
    metadata,
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
    Column("mesh", JsonDocument(AppMesh), nullable=False),
)

borrowed_traffic = Table(
    "borrowed_traffic",
    metadata,
    Column("name", Text, primary_key=True),
    Column("provider_id", Text, nullable=False),
    Column("traffic", JsonDocument(BorrowedTraffic), nullable=False),
)

domains = Table(
    "domains",
    metadata,
    Column("host", Text, primary_key=True),
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), index=True),  # null for the console's
    Column("domain", JsonDocument(Domain), nullable=False),
)

certificates = Table(
    "certificates",
    metadata,
    _host_key(),
    Column("certificate", JsonDocument(Certificate), nullable=False),
)

challenges = Table(
    "challenges",
    metadata,
    _host_key(),
    Column("token", Text, primary_key=True),
    Column("challenge", JsonDocument(AcmeChallenge), nullable=False),
)

# The newest change notices, with consecutive IDs. Triggers write it, on SQLite only: PostgreSQL has NOTIFY.
change_log = Table(
    "change_log",
    metadata,
    Column("id", Integer, primary_key=True),
    Column("kind", Text, nullable=False),
    Column("name", Text, nullable=False),
)

# A single row, inserted by the migration.
traffic_version = Table(
    "traffic_version",
    metadata,
    Column("version", BigInteger, primary_key=True, autoincrement=False),
)

# A single row, inserted on first start.
installation = Table(
    "installation",
    metadata,
    Column("only", Integer, primary_key=True, autoincrement=False),
    Column("owner", Text, nullable=False),
    Column("restored_at", UtcDateTime),
    Column("sealed_identity", LargeBinary),
)

node_processes = Table(
    "node_processes",
    metadata,
    Column("id", Text, primary_key=True),
    Column("process", JsonDocument(NodeProcess), nullable=False),
)

leader_lease = Table(
    "leader_lease",
    metadata,
    Column("only", Integer, primary_key=True, autoincrement=False),
    Column("holder", Text, nullable=False),
    Column("epoch", Integer, nullable=False),
    Column("node", JsonDocument(NodeRecord), nullable=False),
)

secrets = Table(
    "secrets",
    metadata,
    Column("name", Text, primary_key=True),
    Column("sealed", LargeBinary, nullable=False),
    Column("written_at", UtcDateTime, nullable=False),
    Column("scope", JsonDocument(CredentialScope)),
)

# In the following tables, `node` is the name of the observing node: several nodes may share a database.
peers = Table(
    "peers",
    metadata,
    Column("node", Text, primary_key=True),
    Column("id", Text, primary_key=True),
    Column("status", Text, nullable=False),
    Column("confirmed", Boolean, nullable=False),
    Column("peer", JsonDocument(Peer), nullable=False),
)

peer_feeds = Table(
    "peer_feeds",
    metadata,
    Column("node", Text, primary_key=True),
    Column("head", BigInteger, nullable=False),
)

peer_changes = Table(
    "peer_changes",
    metadata,
    Column("node", Text, primary_key=True),
    Column("number", BigInteger, primary_key=True, autoincrement=False),
    Column("change", JsonDocument(PeerChange), nullable=False),
)

peer_addresses = Table(
    "peer_addresses",
    metadata,
    Column("node", Text, primary_key=True),
    Column("address", Text, primary_key=True),
    Column("peer_id", Text, nullable=False),
)

# Keyed by position, because a provider's ID is a peer's text: it may repeat, or contain characters that keys cannot.
discovered_providers = Table(
    "discovered_providers",
    metadata,
    Column("node", Text, primary_key=True),
    Column("peer_id", Text, primary_key=True),
    Column("position", Integer, primary_key=True, autoincrement=False),
    Column("provider", JsonDocument(AdvertisedProvider), nullable=False),
)

# `notice` is above zero while the task's workflow has to be told of a change. It counts such changes.
tasks = Table(
    "tasks",
    metadata,
    Column("number", BigInteger().with_variant(Integer, "sqlite"), primary_key=True),
    Column("id", Text, nullable=False, unique=True),
    Column("state", Text, nullable=False, index=True),
    Column("notice", Integer, nullable=False, index=True),
    Column("finished_at", UtcDateTime),
    Column("task", JsonDocument(Task, cache_size=256), nullable=False),
    Column("kind", Text, nullable=False, server_default="task"),
    Column("project", Text, nullable=False, index=True, server_default="default"),
    sqlite_autoincrement=True,
)

# A row exists until its dependency has finished.
task_dependencies = Table(
    "task_dependencies",
    metadata,
    Column("task_id", Text, ForeignKey("tasks.id", ondelete="CASCADE"), primary_key=True),
    Column("dependency_id", Text, primary_key=True, index=True),
)

job_states = Table(
    "job_states",
    metadata,
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), primary_key=True),
    Column("name", Text, primary_key=True),
    Column("state", JsonDocument(JobState), nullable=False),
)

job_runs = Table(
    "job_runs",
    metadata,
    Column("task_id", Text, ForeignKey("tasks.id", ondelete="CASCADE"), primary_key=True),
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), nullable=False, index=True),
    Column("name", Text, nullable=False),
    Column("command", JsonDocument(tuple[str, ...]), nullable=False),
)

placement_decisions = Table(
    "placement_decisions",
    metadata,
    Column("number", BigInteger().with_variant(Integer, "sqlite"), primary_key=True),
    Column("task_id", Text, ForeignKey("tasks.id", ondelete="CASCADE"), nullable=False, index=True),
    Column("attempt", Integer, nullable=False),
    Column("kind", Text, nullable=False),
    Column("record", JsonDocument(PlacementRecord), nullable=False),
    sqlite_autoincrement=True,
)

task_templates = Table(
    "task_templates",
    metadata,
    Column("name", Text, primary_key=True),
    Column("template", JsonDocument(TaskTemplate), nullable=False),
)

pools = Table(
    "pools",
    metadata,
    Column("name", Text, primary_key=True),
    Column("pool", JsonDocument(Pool), nullable=False),
)

# Every read of the providers' states reads these rows.
# IDs are never reused, so a request cannot replace another one's intent after its own was sealed.
audit_queue = Table(
    "audit_queue",
    metadata,
    Column("id", BigInteger().with_variant(Integer, "sqlite"), primary_key=True),
    Column("entry", Text, nullable=False),
    Column("hold_until", UtcDateTime),
    sqlite_autoincrement=True,
)

# Plain types, so that a damaged row can be read and reported. `time_us` is in Unix microseconds.
audit_records = Table(
    "audit_records",
    metadata,
    Column("sequence", BigInteger().with_variant(Integer, "sqlite"), primary_key=True, autoincrement=False),
    Column("time_us", BigInteger, nullable=False),
    *(
        Column(name, Text, nullable=False)
        for name in ("actor", "source", "project", "action", "target_kind", "target")
    ),
    *(Column(name, Text, nullable=False) for name in ("outcome", "details", "previous_hash", "hash", "signature")),
    Index(None, "project", "sequence"),
    Index(None, "actor", "source", "action"),
)

swarm_groups = Table(
    "swarm_groups",
    metadata,
    Column("id", Text, primary_key=True),
    Column("entry", JsonDocument(GroupEntry, cache_size=128), nullable=False),
)

task_logs = Table(
    "task_logs",
    metadata,
    Column("task_id", Text, ForeignKey("tasks.id", ondelete="CASCADE"), primary_key=True),
    Column("end_offset", BigInteger, primary_key=True, autoincrement=False),
    Column("line", JsonDocument(TaskLogLine), nullable=False),
)

service_registrations = Table(
    "service_registrations",
    metadata,
    Column("project", Text, primary_key=True),
    Column("name", Text, primary_key=True),
    Column("registration", JsonDocument(ServiceRegistration, cache_size=2000), nullable=False),
)


def _create_service_columns() -> list[Column[str]]:
    """Return a service's key, and references to the application or the resource behind it, if any."""
    return [
        Column("project", Text, primary_key=True),
        Column("name", Text, primary_key=True),
        Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), index=True),
        Column("resource", Text, ForeignKey("managed_resources.name", ondelete="CASCADE"), index=True),
    ]


service_configs = Table(
    "service_configs",
    metadata,
    *_create_service_columns(),
    Column("version", Integer, primary_key=True, autoincrement=False),
    Column("config", JsonDocument(ServiceConfig), nullable=False),
)

service_keys = Table("service_keys", metadata, *_create_service_columns(), Column("salt", Text, nullable=False))

push_triggers = Table(
    "push_triggers", metadata, _app_key(), Column("settings", JsonDocument(PushTrigger), nullable=False)
)

push_deliveries = Table(
    "push_deliveries",
    metadata,
    _app_key(),
    Column("id", Text, primary_key=True),
    Column("is_open", Boolean, nullable=False, index=True),
    Column("received_at", UtcDateTime, nullable=False),
    Column("checked_at", UtcDateTime),
    Column("delivery", JsonDocument(Delivery), nullable=False),
)

# In the tables of alerts, `project` is empty for what belongs to the node.
alert_rules = Table(
    "alert_rules",
    metadata,
    Column("project", Text, primary_key=True),
    Column("name", Text, primary_key=True),
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), index=True),
    Column("rule", JsonDocument(AlertRule), nullable=False),
)

alert_silences = Table(
    "alert_silences",
    metadata,
    Column("id", Text, primary_key=True),
    Column("project", Text, nullable=False),
    Column("app", Text, ForeignKey("apps.name", ondelete="CASCADE"), index=True),
    Column("ends_at", UtcDateTime, nullable=False),
    Column("silence", JsonDocument(Silence), nullable=False),
)

# `app` is no foreign key, because the alerts of a deleted application are resolved before they are deleted.
alerts = Table(
    "alerts",
    metadata,
    Column("id", Text, primary_key=True),
    Column("project", Text, nullable=False),
    Column("app", Text, nullable=False),
    Column("is_open", Boolean, nullable=False, index=True),
    Column("changed_at", UtcDateTime, nullable=False),
    Column("record", JsonDocument(AlertRecord), nullable=False),
)

# One row: the last event that the rules have seen.
alert_cursor = Table(
    "alert_cursor",
    metadata,
    Column("id", Integer, primary_key=True, autoincrement=False),
    Column("version", BigInteger, nullable=False),
    Column("event_id", BigInteger, nullable=False),
)

alert_receivers = Table(
    "alert_receivers",
    metadata,
    Column("id", Text, primary_key=True),
    Column("project", Text, nullable=False),
    Column("name", Text, nullable=False),
    Column("receiver", JsonDocument(Receiver), nullable=False),
    Column("status", JsonDocument(DeliveryStatus), nullable=False),
    Column("tried_id", BigInteger, nullable=False),
    Column("holder", Text),
    Column("held_until", UtcDateTime),
    UniqueConstraint("project", "name"),
)

alert_notifications = Table(
    "alert_notifications",
    metadata,
    Column("id", BigInteger().with_variant(Integer, "sqlite"), primary_key=True),
    Column("receiver_id", Text, ForeignKey("alert_receivers.id", ondelete="CASCADE"), nullable=False, index=True),
    Column("notification", JsonDocument(Notification), nullable=False),
    sqlite_autoincrement=True,
)

# A local user has no issuer and no subject.
users = Table(
    "users",
    metadata,
    Column("name", Text, primary_key=True),
    Column("issuer", Text),
    Column("subject", Text),
    Column("password_hash", Text),
    Column("groups", JsonDocument(tuple[str, ...]), nullable=False),
    Column("disabled", Boolean, nullable=False),
    Column("created_at", UtcDateTime, nullable=False),
    Column("signed_in_at", UtcDateTime),
    UniqueConstraint("issuer", "subject"),
)

# Sessions, which have a `family_hash`, and API tokens, which have a `scope`.
credentials = Table(
    "credentials",
    metadata,
    Column("id", Text, primary_key=True),
    Column("user", Text, ForeignKey("users.name", ondelete="CASCADE"), index=True),
    Column("kind", Text, nullable=False),
    Column("secret_hash", Text, nullable=False),
    Column("family_hash", Text),
    Column("description", Text, nullable=False),
    Column("scope", JsonDocument(TokenScope)),
    Column("created_at", UtcDateTime, nullable=False),
    Column("expires_at", UtcDateTime, nullable=False),
)

signing_keys = Table(
    "signing_keys", metadata, Column("id", Text, primary_key=True), Column("retired_at", UtcDateTime)
)

# `size_bytes` is that of the list of files.
uploads = Table(
    "uploads",
    metadata,
    Column("project", Text, ForeignKey("projects.name", ondelete="CASCADE"), primary_key=True),
    Column("commit", Text, primary_key=True),
    Column("size_bytes", BigInteger, nullable=False),
    Column("created_at", UtcDateTime, nullable=False),
    Column("upload", JsonDocument(Upload), nullable=False),
)

upload_chunks = Table(
    "upload_chunks",
    metadata,
    Column("project", Text, ForeignKey("projects.name", ondelete="CASCADE"), primary_key=True),
    Column("blob", Text, primary_key=True),
    Column("position", Integer, primary_key=True, autoincrement=False),
    Column("is_last", Boolean, nullable=False),
    Column("data", LargeBinary, nullable=False),
)

file_sets = Table(
    "file_sets",
    metadata,
    Column("id", Text, primary_key=True),
    Column("archive", Text, nullable=False),
    Column("expires_at", UtcDateTime, nullable=False),
    Column("file_set", JsonDocument(FileSet), nullable=False),
)

# A task refers to outputs before they exist, so `file_set_id` is no foreign key.
file_set_references = Table(
    "file_set_references",
    metadata,
    Column("task_id", Text, ForeignKey("tasks.id", ondelete="CASCADE"), primary_key=True),
    Column("file_set_id", Text, primary_key=True, index=True),
)

idempotency_keys = Table(
    "idempotency_keys",
    metadata,
    Column("id", Text, primary_key=True),
    Column("record", LargeBinary, nullable=False),
    Column("expires_at", UtcDateTime, nullable=False, index=True),
)
