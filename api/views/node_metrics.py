"""The state of applications, providers, the queue, peers and the host as Prometheus metrics.

Names and units follow https://prometheus.io/docs/practices/naming/. `docs/how-to/monitor-with-prometheus.md` lists
them.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, get_args

from prometheus_client import generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.registry import Collector

from api.views.apps import AppView
from iarnet.models.app import AppStatus
from iarnet.models.deployment import DeploymentStatus
from iarnet.models.host import HostUsage
from iarnet.models.instance import InstanceRecord
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.network import Peer, PeerStatus
from iarnet.models.node_process import ProcessStatus, ProcessTable
from iarnet.models.provider import ProviderState
from iarnet.models.replication import MemberRole
from iarnet.models.resources import Resources
from iarnet.models.task import Task, TaskKind
from iarnet.models.token_usage import ModelUsage
from iarnet.runtime.controllers import ControllerStatus
from iarnet.scheduling.placement.capacity import free_resources

_Sample = tuple[Sequence[str], float]
# The field of `Resources`, its name in metrics, and the number of its units in the base unit.
_RESOURCES = (
    ("cpu_millis", "cpu_cores", 1000),
    ("memory_bytes", "memory_bytes", 1),
    ("storage_bytes", "storage_bytes", 1),
    ("gpu_millis", "gpus", 1000),
)


def render_families(families: Iterable[Metric]) -> str:
    """Render metric families in the text exposition format."""
    return generate_latest(_Families(list(families))).decode()


def build_store_family(*, up: bool) -> Metric:
    """Return the metric that tells whether a scrape includes the metrics from the store."""
    return _gauge("store_up", "Whether the store responded to this scrape.", (), [((), up)])


def build_controller_families(statuses: Sequence[ControllerStatus]) -> Iterator[Metric]:
    """Yield the metrics of this process's background work."""
    failing, errors = (((s.name,), s.is_failing) for s in statuses), (((s.name,), s.errors) for s in statuses)
    yield _gauge("controller_failing", "Whether a controller keeps failing.", ("controller",), failing)
    yield _counter("controller_errors", "Failed passes of a controller.", ("controller",), errors)


def build_process_families(table: ProcessTable) -> Iterator[Metric]:
    """Yield the metrics of the processes of a node that can have several."""
    counts = Counter(map(table.get_status, table.processes))
    rows = (((status,), counts[status]) for status in get_args(ProcessStatus))
    yield _gauge("processes", "Processes of the node.", ("status",), rows)
    yield _gauge("leader_epoch", "Increases whenever a process becomes the leader.", (), [((), table.lease.epoch)])


def build_model_families(usage: Sequence[ModelUsage]) -> Iterator[Metric]:
    """Yield the counters of the requests and tokens of models."""
    labels = ("model", "owner", "project", "member")
    rows = [([getattr(each, name) or "" for name in labels], each) for each in usage]
    requests = ((values, each.requests) for values, each in rows)
    yield _counter("model_requests", "Answered requests to models in this month.", labels, requests)
    tokens = (
        ([*values, kind], count)
        for values, each in rows
        for kind, count in (("prompt", each.prompt_tokens), ("completion", each.completion_tokens))
    )
    yield _counter("model_tokens", "Tokens of those requests.", (*labels, "kind"), tokens)


def build_app_families(apps: Sequence[AppView], records: Iterable[InstanceRecord]) -> Iterator[Metric]:
    """Yield the metrics of applications, their components and instances. Other `records` are ignored."""
    statuses = Counter(app.status for app in apps)
    yield _gauge("apps", "Applications and resources.", ("status",), _count(statuses, get_args(AppStatus)))
    yield _gauge(
        "app_status",
        "1 for the current status of an application.",
        ("app", "project", "status"),
        (((app.name, app.project, app.status), 1) for app in apps),
    )
    # Jobs, completed components and stopped applications are not meant to have running instances.
    serving = [
        (a.name, c)
        for a in apps
        if a.revision and a.status != "stopped"
        for c in a.components
        if c.kind != "job" and c.state != "completed"
    ]
    yield _gauge(
        "component_desired_replicas",
        "Instances that a component should have.",
        ("app", "component"),
        (((app, c.name), c.replicas) for app, c in serving),
    )
    yield _gauge(
        "component_running_replicas",
        "Running instances of a component.",
        ("app", "component"),
        (((app, c.name), sum(i.state == "running" for i in c.instances)) for app, c in serving),
    )
    names = {app.name for app in apps}
    own = [(record.instance, record.restarts) for record in records if record.instance.app in names]
    states = Counter((i.app, i.component, i.provider_id, i.state) for i, _ in own)
    yield _gauge("instances", "Instances by state.", ("app", "component", "provider", "state"), states.items())
    # Prometheus reserves the label `instance` for the scrape target.
    yield _counter(
        "instance_restarts",
        "Restarts of an instance.",
        ("app", "component", "provider", "name"),
        (((i.app, i.component, i.provider_id, i.name), restarts) for i, restarts in own),
    )


def build_deployment_families(apps: Sequence[AppView]) -> Iterator[Metric]:
    """Yield the metrics of each application's changes."""
    latest = [app.deployment for app in apps if app.deployment]
    yield _counter("deployments", "Changes that have begun.", ("app",), (((d.app,), d.number) for d in latest))
    yield _gauge(
        "last_deployment_status",
        "1 for the status of the latest change, and 0 for the others.",
        ("app", "status"),
        (((d.app, status), d.status == status) for d in latest for status in get_args(DeploymentStatus)),
    )
    yield _gauge(
        "last_deployment_start_timestamp_seconds",
        "When the latest change began.",
        ("app",),
        (((d.app,), d.started_at.timestamp()) for d in latest),
    )
    yield _gauge(
        "last_deployment_duration_seconds",
        "Duration of the latest change, once it has ended.",
        ("app",),
        (((d.app,), (d.finished_at - d.started_at).total_seconds()) for d in latest if d.finished_at),
    )


def build_replication_families(resources: Iterable[ManagedResource], now: datetime) -> Iterator[Metric]:
    """Yield the metrics of replicated databases. A stale report has only the time of its check."""
    reports = [(each.name, each.replication.mark_if_stale(now)) for each in resources if each.replication]
    times = (((name,), report.checked_at.timestamp()) for name, report in reports)
    yield _gauge("database_checked_timestamp_seconds", "When its members were last checked.", ("resource",), times)
    reports = [(name, report) for name, report in reports if not report.is_stale]
    writable = (((name,), report.accepts_writes) for name, report in reports)
    yield _gauge("database_writable", "Whether a replicated database accepts writes.", ("resource",), writable)
    labels = ("resource", "member")
    members = [((name, each.name), each) for name, report in reports for each in report.members]
    up = ((values, each.state == "running") for values, each in members)
    yield _gauge("database_member_up", "Whether a member accepts connections.", labels, up)
    roles = (((*values, role), each.role == role) for values, each in members for role in get_args(MemberRole))
    yield _gauge("database_member_role", "1 for the current role of a member.", (*labels, "role"), roles)
    lags = ((values, each.lag_bytes) for values, each in members if each.lag_bytes is not None)
    yield _gauge("database_member_lag_bytes", "Write-ahead log that a member has not stored yet.", labels, lags)


def build_provider_families(states: Sequence[ProviderState]) -> Iterator[Metric]:
    """Yield the metrics of providers. Capacity is omitted where it is unknown, or the provider is unreachable."""
    yield _gauge(
        "provider_up",
        "Whether a provider is reachable.",
        ("provider", "type", "origin"),
        (((s.info.id, s.info.type, s.info.origin), s.status != "unreachable") for s in states),
    )
    cordons = (((s.info.id,), s.is_cordoned) for s in states)
    yield _gauge("provider_cordoned", "Whether a provider takes no new work.", ("provider",), cordons)
    reachable = [state for state in states if state.status != "unreachable"]
    for field, name, scale in _RESOURCES:
        yield _gauge(
            f"provider_{name}",
            "Capacity for applications and tasks: its total, what is used, what is reserved, and what is free to "
            "reserve.",
            ("provider", "kind"),
            (
                ((state.info.id, kind), getattr(resources, field) / scale)
                for state in reachable
                if field not in state.capacity.unknown
                for kind, resources in _list_capacity(state).items()
            ),
        )


def build_device_families(states: Sequence[ProviderState]) -> Iterator[Metric]:
    """Yield the metrics of the devices of reachable providers. A value that is not measured is omitted."""
    reachable = (state for state in states if state.status != "unreachable")
    devices = [((state.info.id, each.id), each) for state in reachable for each in state.capacity.devices]
    labels = ("provider", "device")
    yield _gauge("device_healthy", "Whether a device is usable.", labels, ((k, d.is_healthy) for k, d in devices))
    yield _gauge(
        "gpu_utilization_ratio",
        "The fraction of recent time in which a GPU was busy.",
        labels,
        ((key, each.utilization) for key, each in devices if each.utilization is not None),
    )
    yield _gauge(
        "gpu_memory_bytes",
        "The memory of a GPU.",
        (*labels, "kind"),
        (
            ((*key, kind), size)
            for key, each in devices
            for kind, size in (("total", each.memory_bytes or None), ("used", each.used_memory_bytes))
            if size is not None
        ),
    )


def build_storage_family(sizes: Mapping[tuple[str, str], int], apps: Sequence[AppView]) -> Metric:
    """Return the storage that the components of these applications occupy, from `sizes` by both names."""
    names = {app.name for app in apps}
    samples = ((key, size) for key, size in sizes.items() if key[0] in names)
    return _gauge("component_storage_bytes", "Volumes, writable layers and logs.", ("app", "component"), samples)


def build_queue_families(queued: Sequence[Task], now: datetime) -> Iterator[Metric]:
    """Yield the metrics of the tasks, claims and allocations that wait for capacity."""
    kinds = Counter(task.kind for task in queued)
    yield _gauge("queue_length", "Entries that wait for capacity.", ("kind",), _count(kinds, get_args(TaskKind)))
    # A retry or a claim waits again from the end of its last attempt.
    since = (max([t.submitted_at, *(a.finished_at for a in t.attempts[-1:] if a.finished_at)]) for t in queued)
    age_s = max(((now - time).total_seconds() for time in since), default=0)
    yield _gauge(
        "queue_oldest_age_seconds", "Age of the oldest waiting entry; 0 if there is none.", (), [((), age_s)]
    )


def build_gossip_families(peers: Sequence[Peer]) -> Iterator[Metric]:
    """Yield the metrics of the peer table. Only members get series of their own, because anyone can be a peer."""
    statuses = Counter(peer.status for peer in peers)
    yield _gauge("gossip_peers", "Known peers.", ("status",), _count(statuses, get_args(PeerStatus)))
    yield _gauge("gossip_links", "Open links to members.", (), [((), sum(peer.is_connected for peer in peers))])
    members = [((p.info.name, p.info.id), p) for p in peers if p.verified and p.status not in ("left", "revoked")]
    labels = ("peer", "peer_id")
    yield _gauge(
        "gossip_peer_up",
        "Whether a member is alive or only suspect.",
        labels,
        ((key, peer.status != "dead") for key, peer in members),
    )
    yield _gauge(
        "gossip_peer_rtt_seconds",
        "The last measured round-trip time to a member.",
        labels,
        ((key, peer.rtt_s) for key, peer in members if peer.rtt_s is not None),
    )


def build_host_families(usage: HostUsage) -> Iterator[Metric]:
    """Yield the space on the disk of the data directory, unless its measurement is disabled."""
    disk = {"total": usage.disk.total_bytes, "available": usage.disk.available_bytes} if usage.disk else {}
    samples = (((kind,), size) for kind, size in disk.items())
    yield _gauge("data_disk_bytes", "Space on the file system of the data directory.", ("kind",), samples)


@dataclass(frozen=True)
class _Families(Collector):
    families: Sequence[Metric]

    def collect(self) -> Iterable[Metric]:
        return self.families


def _list_capacity(state: ProviderState) -> dict[str, Resources]:
    capacity = state.capacity
    return {"total": capacity.total, "used": capacity.used, "reserved": state.reserved, "free": free_resources(state)}


def _count(counts: Mapping[Any, int], keys: Iterable[str]) -> list[_Sample]:
    return [((key,), counts.get(key, 0)) for key in keys]


def _gauge(name: str, description: str, labels: Sequence[str], samples: Iterable[_Sample]) -> Metric:
    family = GaugeMetricFamily(f"iarnet_{name}", description, labels=labels)
    for values, value in samples:
        family.add_metric(values, float(value))
    return family


def _counter(name: str, description: str, labels: Sequence[str], samples: Iterable[_Sample]) -> Metric:
    family = CounterMetricFamily(f"iarnet_{name}", description, labels=labels)
    for values, value in samples:
        family.add_metric(values, value)
    return family
