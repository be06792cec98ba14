"""The current values of the metrics that alert rules refer to, from the store and from the host."""

from collections import Counter
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from typing import NamedTuple

from iarnet.models.alert import AlertTarget, ReceiverRecord
from iarnet.models.alert_rule import USAGE_METRICS, AnomalyCondition
from iarnet.models.app import App, AppEvent
from iarnet.models.domains import Domain
from iarnet.models.host import HostInfo, HostUsage
from iarnet.models.instance import InstanceRecord
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.provider import ProviderState
from iarnet.models.quantity import format_size
from iarnet.models.resource_type import RESOURCE_COMPONENT
from iarnet.models.usage import Usage, sum_component_storage, sum_usage
from iarnet.models.workload import is_task_app
from iarnet.monitoring.alerts.anomalies import DAY_S, HOUR_S, RECENT_STEP_S, Baseline, build_series, compute_baselines
from iarnet.monitoring.alerts.evaluation import Observation, Sample
from iarnet.monitoring.alerts.rules import RuleSet
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.runtime.controllers import ControllerStatus, NoticeCache
from iarnet.store.base import Clock, Store

MeasureHost = Callable[[], Awaitable[tuple[HostInfo, HostUsage]]]

_FAILURE_EVENTS = ("instance.restarted", "instance.restart-failed")
_PEER_VALUES = {"dead": 1, "suspect": None}
# Renewal begins at two thirds of the lifetime.
_RENEWAL_OVERDUE_SHARE = 0.75
_BASELINE_LIFETIME = timedelta(minutes=10)
_HISTORIES_PER_EVALUATION = 20

_Component = tuple[str, str]
"""The names of an application and of one of its components."""
_Baselines = dict[tuple[str, str], tuple[Baseline, ...]]
"""An application's baselines by component and metric."""


class _Workloads(NamedTuple):
    """The stored state of the applications and managed resources.

    Attributes:
        busy: The applications whose instances may be stopped on purpose.
        suspended: The instance and provider of each suspended endpoint.
    """

    apps: dict[str, App]
    busy: set[str]
    restoring: set[str]
    records: list[InstanceRecord]
    suspended: set[tuple[str, str]]
    resources: Sequence[ManagedResource]
    domains: dict[str, Domain]


class Observer:
    """Collects what one evaluation needs. It caches the baselines of anomaly rules.

    Attributes:
        on_notices: Lets it keep the state of the applications between their changes.
    """

    def __init__(
        self,
        store: Store,
        node: str,
        clock: Clock,
        *,
        measure_host: MeasureHost,
        list_controllers: Callable[[], Sequence[ControllerStatus]] = tuple,
    ) -> None:
        self._store = store
        self._node = node
        self._clock = clock
        self._measure_host = measure_host
        self._list_controllers = list_controllers
        self._baselines: dict[str, tuple[datetime, _Baselines]] = {}
        self._workloads = NoticeCache(self._read_workloads, {"app", "backup", "resource"})
        self.on_notices = self._workloads.on_notices

    async def observe(
        self, rules: RuleSet, events: Sequence[AppEvent], receivers: Sequence[ReceiverRecord]
    ) -> Observation:
        """Return the current samples together with `events`, which must have been read before."""
        now = self._clock()
        # The notice of an event may not have arrived yet.
        apps, busy, restoring, records, suspended, resources, domains = await self._workloads.get(reload=bool(events))
        providers = await self._store.providers.list_states()
        samples = [
            *_sample_replicas(apps, records, events, busy=busy, suspended=suspended, providers=providers),
            *await self._add_baselines(rules, await self._sample_usage(apps, records, now), now),
            *_sample_members(apps, resources, restoring, now),
            *await self._sample_certificates(apps, domains, now),
            *map(_sample_receiver, receivers),
            *(_sample_provider(each) for each in providers if not each.is_advertised),
            *await self._sample_peers(),
            *await self._sample_processes(),
            *await self._sample_host(),
            *(_sample_controller(each, self._node) for each in self._list_controllers()),
        ]
        projects = {name: app.project for name, app in apps.items()}
        return Observation(time=now, projects=projects, samples=samples, events=events)

    async def _read_workloads(self) -> _Workloads:
        store = self._store
        # A change that begins or ends while the instances are read must not look like an outage.
        before, was_busy = await self._read_apps()
        records = await store.instances.list_records()
        endpoints = await store.traffic.list_endpoints()
        apps, busy = await self._read_apps()
        busy |= was_busy | {name for name, app in apps.items() if before.get(name) != app}
        records = [each for each in records if each.instance.app in apps and each.should_run]
        suspended = {(each.instance, each.provider_id) for each in endpoints if each.state == "suspended"}
        restores = await store.backups.list_restores(is_open=True) if busy else []
        restoring = {each.app for each in restores if each.status == "running" and not each.verify_only}
        resources = await store.resources.list_resources()
        domains = {each.host: each for each in await store.domains.list() if each.app in apps}
        return _Workloads(apps, busy, restoring, records, suspended, resources, domains)

    async def _read_apps(self) -> tuple[dict[str, App], set[str]]:
        """Return the applications, and the names of those whose instances may be stopped on purpose."""
        apps = {app.name: app for app in await self._store.apps.list() if not is_task_app(app.name)}
        busy = {name for name, app in apps.items() if app.status in CHANGING_STATUSES}
        busy |= {each.app for each in await self._store.backups.list_backups(status="running")}
        busy |= {r.app for r in await self._store.backups.list_restores(is_open=True) if r.status == "running"}
        return apps, busy

    async def _sample_usage(
        self, apps: Mapping[str, App], records: Sequence[InstanceRecord], now: datetime
    ) -> list[Sample]:
        limits = {each.instance.name: each.memory_limit_bytes for each in records}
        parts: dict[_Component, list[Usage]] = {}
        memory_percents: dict[_Component, float] = {}
        reports = await self._store.usage.list_reports()
        for report in (each for each in reports if each.is_current(now)):
            for traffic in report.traffic:
                parts.setdefault((traffic.app, traffic.component), []).append(traffic.usage)
            for reading in (each for each in report.instances if each.name in limits):
                key, used = (reading.app, reading.component), reading.usage.memory_bytes
                parts.setdefault(key, []).append(reading.usage)
                if used is not None and (limit := limits[reading.name]):
                    memory_percents[key] = max(memory_percents.get(key, 0), min(100 * used / limit, 100))
        samples = [*_sample_storage(apps, records, sum_component_storage(reports, now))]
        for (app, component), usages in ((key, value) for key, value in parts.items() if key[0] in apps):
            target, total = _build_target(apps[app], component), sum_usage(usages)
            values = {metric: getattr(total, metric) for metric in USAGE_METRICS}
            samples += [Sample(metric, target, value) for metric, value in values.items() if value is not None]
            if (percent := memory_percents.get((app, component))) is not None:
                samples.append(Sample("memory_percent", target, percent))
        return samples

    async def _add_baselines(self, rules: RuleSet, samples: Sequence[Sample], now: datetime) -> list[Sample]:
        """Return the samples with their baselines. A few applications' histories are read again each time."""
        needed = {
            each.target.app
            for each in samples
            if any(isinstance(rule.condition, AnomalyCondition) for rule in rules.select(each.target, each.metric))
        }
        cache = self._baselines = {
            app: entry for app, entry in self._baselines.items() if now - entry[0] < 3 * _BASELINE_LIFETIME
        }
        outdated = [app for app in needed if app not in cache or now - cache[app][0] > _BASELINE_LIFETIME]
        for app in sorted(outdated, key=lambda app: app in cache)[:_HISTORIES_PER_EVALUATION]:
            cache[app] = now, await self._load_baselines(app, int(now.timestamp()))
        return [
            each._replace(baselines=cache[each.target.app][1].get((each.target.component, each.metric), ()))
            if each.target.app in cache
            else each
            for each in samples
        ]

    async def _load_baselines(self, app: str, now_s: int) -> _Baselines:
        usage = self._store.usage
        recent = build_series(await usage.list_app_history(app, RECENT_STEP_S, now_s - DAY_S))
        hourly = build_series(await usage.list_app_history(app, HOUR_S, now_s - 8 * DAY_S))
        return {key: compute_baselines(key[1], series, hourly.get(key, {}), now_s) for key, series in recent.items()}

    async def _sample_certificates(
        self, apps: Mapping[str, App], domains: Mapping[str, Domain], now: datetime
    ) -> list[Sample]:
        samples = []
        for certificate in await self._store.domains.list_certificates() if domains else ():
            if not (domain := domains.get(certificate.host)) or domain.certificate == "none":
                continue
            start, end = certificate.not_before, certificate.not_after
            if domain.certificate != "uploaded" and now < start + (end - start) * _RENEWAL_OVERDUE_SHARE:
                continue  # a short-lived certificate is always about to expire
            summary = f"the certificate {'expires' if end > now else 'expired'} on {end:%Y-%m-%d %H:%M} UTC"
            target = _build_target(apps[domain.app], domain.component, domain.host)
            samples.append(Sample("certificate_days_left", target, (end - now) / timedelta(days=1), summary))
        return samples

    async def _sample_peers(self) -> list[Sample]:
        samples = []
        for peer in (each for each in await self._store.peers.list_peers(self._node) if each.verified):
            name = "".join(c if c.isprintable() else "?" for c in f"{peer.info.name[:63]} ({peer.info.id[:8]})")
            target, value = AlertTarget(subject=name, node=self._node), _PEER_VALUES.get(peer.status, 0)
            samples.append(Sample("peer_down", target, value, f"the peer is {peer.status}"))
        return samples

    async def _sample_processes(self) -> list[Sample]:
        """Return a sample for each name, which a process keeps when it is created again with a new data directory."""
        table = await self._store.processes.read()
        # The only process of a node on SQLite has no internal listener, and sends no heartbeats.
        names = {(each.name, each.role) for each in table.processes if each.address}
        lost = {name for name, _ in names - {(each.name, each.role) for each in table.running}}
        return [
            Sample(
                "process_down",
                AlertTarget(subject=name),
                int(name in lost),
                f"the process {'is lost' if name in lost else 'runs'}",
            )
            for name in sorted({name for name, _ in names})
        ]

    async def _sample_host(self) -> list[Sample]:
        info, usage = await self._measure_host()
        node, disks = AlertTarget(node=self._node), info.disks or ()
        return [
            *(Sample("disk_percent", AlertTarget(node=self._node, subject=d.path), d.percent) for d in disks),
            *([Sample("host_cpu_percent", node, usage.cpu.percent)] if usage.cpu else ()),
            *([Sample("host_memory_percent", node, usage.memory.percent)] if usage.memory else ()),
        ]


def _sample_replicas(
    apps: Mapping[str, App],
    records: Sequence[InstanceRecord],
    events: Sequence[AppEvent],
    *,
    busy: set[str],
    suspended: set[tuple[str, str]],
    providers: Sequence[ProviderState],
) -> Iterator[Sample]:
    """Yield the number of replicas of each component that are down, or have been since the previous evaluation.

    Healing often takes less time than lies between two evaluations, so its events count as well.
    """
    unreachable = {each.info.id for each in providers if each.status == "unreachable"}
    failures = {e.instance: e.message for e in events if e.kind in _FAILURE_EVENTS and not e.data.get("planned")}
    replicas: dict[_Component, dict[int, bool]] = {}
    failed: dict[_Component, dict[int, str]] = {}
    for instance in (each.instance for each in records):
        key = (instance.app, instance.component)
        # Stateless components move to another provider. The application is degraded if some have to wait for theirs.
        is_lost = instance.provider_id in unreachable and apps[instance.app].status != "running"
        is_up = instance.state == "running" and (instance.name, instance.provider_id) not in suspended and not is_lost
        slots = replicas.setdefault(key, {})
        slots[instance.replica] = slots.get(instance.replica, False) or is_up
        if instance.name in failures:
            failed.setdefault(key, {})[instance.replica] = failures[instance.name]
        if instance.storage_stop:
            failed.setdefault(key, {})[instance.replica] = " ".join(instance.explain_storage_stop())
    for key, slots in replicas.items():
        app, messages = apps[key[0]], failed.get(key, {})
        is_judged = app.name not in busy and app.revision and app.status not in ("idle", "stopped")
        down = {replica for replica, is_up in slots.items() if is_judged and not is_up} | messages.keys()
        summary = "; ".join((f"{len(down)} of {len(slots)} replicas down", *[*messages.values()][:1]))
        value = None if app.name in busy and not down else len(down)
        yield Sample("down_replicas", _build_target(app, key[1]), value, summary)


def _sample_members(
    apps: Mapping[str, App], resources: Sequence[ManagedResource], restoring: set[str], now: datetime
) -> Iterator[Sample]:
    """Yield the state of replicated resources. A stale report says nothing, and a change stops members on purpose."""
    for resource in resources:
        if not (resource.replication and (app := apps.get(resource.name))):
            continue
        report, target = resource.replication.mark_if_stale(now), _build_target(app, RESOURCE_COMPONENT)
        missing = ", ".join(f"{each.name} is {each.state}" for each in report.missing)
        samples = [
            Sample("writes_refused", target, int(not report.accepts_writes), f"writes are refused: {report.reason}"),
            Sample(
                "missing_members", target, None if app.status in CHANGING_STATUSES else len(report.missing), missing
            ),
            *(Sample("replication_lag_bytes", _build_target(app, m.name), m.lag_bytes) for m in report.members),
        ]
        yield from (
            each._replace(value=None) if report.is_stale or app.name in restoring else each for each in samples
        )


def _sample_storage(
    apps: Mapping[str, App], records: Sequence[InstanceRecord], used: Mapping[_Component, int]
) -> Iterator[Sample]:
    """Yield the storage of each component that has a request, relative to that of all its replicas."""
    requests: Counter[_Component] = Counter()
    for record in (each for each in records if each.resources.storage_bytes):
        requests[record.instance.app, record.instance.component] += record.resources.storage_bytes
    for key, request in requests.items():
        if key in used:
            summary = f"it uses {format_size(used[key])} of storage, and has requested {format_size(request)}"
            yield Sample("storage_percent", _build_target(apps[key[0]], key[1]), 100 * used[key] / request, summary)


def _sample_receiver(record: ReceiverRecord) -> Sample:
    receiver, status = record.receiver, record.status
    target = AlertTarget(project=receiver.project, subject=receiver.name)
    return Sample("receiver_failures", target, status.failures, status.error)


def _sample_controller(status: ControllerStatus, node: str) -> Sample:
    summary = f"the controller {'keeps failing' if status.is_failing else 'works'}"
    return Sample("controller_failing", AlertTarget(node=node, subject=status.name), int(status.is_failing), summary)


def _sample_provider(state: ProviderState) -> Sample:
    target, is_down = AlertTarget(subject=state.info.id), state.status == "unreachable"
    return Sample("provider_down", target, int(is_down), f"the provider is {state.status}")


def _build_target(app: App, component: str, subject: str = "") -> AlertTarget:
    return AlertTarget(project=app.project, app=app.name, component=component, subject=subject)
