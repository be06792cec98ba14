"""Read models of usage: current values and history. They are read from the store, never from a provider."""

import asyncio
from collections.abc import AsyncIterator, Iterable, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Literal

from pydantic import Field

from iarnet.models.app import App
from iarnet.models.base import Timestamp, Value
from iarnet.models.host import HOST_METRICS
from iarnet.models.instance import InstanceRecord, InstanceState
from iarnet.models.project import ProjectFilter
from iarnet.models.task import Task, TaskId, TaskResources
from iarnet.models.usage import METRICS, RANGES, Usage, UsagePoint, UsageRange, UsageReport, sum_metrics, sum_usage
from iarnet.models.workload import WorkloadType
from iarnet.monitoring.lost_providers import load_reported_records
from iarnet.store.base import Store

UsageGrouping = Literal["component", "replica"]

_APPS_BETWEEN_YIELDS = 50
_Values = list[float | None] | None


class InstanceUsage(Value):
    """The current usage of an instance.

    `uptime_s` counts from its last start and is null unless it runs. `restarts` counts the starts after its first
    that the node has observed; an instance that a deployment replaces starts again at 0.
    """

    name: str
    component: str
    replica: int
    provider_id: str
    state: InstanceState
    uptime_s: float | None
    restarts: int
    cpu_limit_millis: int
    memory_limit_bytes: int | None
    usage: Usage


class ComponentUsage(Value):
    """The current usage of a component's instances together, and the requests that the gateway passes to them."""

    name: str
    usage: Usage


class AppUsage(Value):
    """The current usage of an application. The requests in `total` are those to its published components."""

    app: str = Field(examples=["shop"])
    total: Usage
    components: list[ComponentUsage]
    instances: list[InstanceUsage]


class AppUsageList(Value):
    """The current usage of all applications."""

    apps: list[AppUsage]


class TaskUsage(Value):
    """The current usage of a running task, and the `resources` that it has reserved."""

    id: TaskId
    name: str | None
    type: WorkloadType
    provider_id: str
    uptime_s: float
    resources: TaskResources
    usage: Usage


class TaskUsageList(Value):
    """The current usage of the running tasks, newest first."""

    tasks: list[TaskUsage]


class ProviderUsage(Value):
    """The current usage of a provider. `measured_at` is null if there is no recent measurement.

    `machine` includes other workloads, and is not measured for a cluster or a peer. `applications` is the part that
    this node's instances use.
    """

    provider_id: str = Field(examples=["local"])
    measured_at: Timestamp | None = None
    machine: Usage = Usage()
    applications: Usage = Usage()


class UsageSeries(Value):
    """The history of a component, one of its replicas, or a provider's `machine` or `applications`.

    Each metric (see `Usage`) has one value for each of the history's `times`, with null for a gap. The metric itself
    is null if it was never measured in the range.
    """

    name: str = Field(examples=["web"])
    replica: int | None = None
    cpu_millis: _Values = None
    memory_bytes: _Values = None
    gpu_millis: _Values = None
    gpu_memory_bytes: _Values = None
    storage_bytes: _Values = None
    received_bytes_per_s: _Values = None
    sent_bytes_per_s: _Values = None
    requests_per_s: _Values = None
    error_share: _Values = None
    mean_s: _Values = None
    p95_s: _Values = None


class UsageHistory(Value):
    """Mean usage in consecutive steps of `step_s` seconds. `times` are their starts, in Unix time."""

    step_s: int
    times: list[int]
    series: list[UsageSeries]


class HostUsageHistory(Value):
    """The host's mean usage in consecutive steps of `step_s` seconds. `times` are their starts, in Unix time.

    Each metric has one value for each time, with null for a gap. Memory and disk are the bytes in use.
    """

    step_s: int = Field(examples=[15])
    times: list[int]
    cpu_percent: list[float | None]
    memory_bytes: list[float | None]
    disk_bytes: list[float | None]
    received_bytes_per_s: list[float | None]
    sent_bytes_per_s: list[float | None]


@dataclass(frozen=True)
class CurrentUsage:
    """The recent reports, by instance name and provider, and by application and component."""

    instances: dict[tuple[str, str], Usage]
    traffic: dict[str, dict[str, Usage]]
    published: set[tuple[str, str]]


async def load_current_usage(store: Store, now: datetime, app: str | None = None) -> CurrentUsage:
    """Load the reports that are still current, and the published components of one or all applications."""
    reports = [report for report in await store.usage.list_reports() if report.is_current(now)]
    traffic: dict[str, dict[str, Usage]] = {}
    for reading in (reading for report in reports for reading in report.traffic):
        components = traffic.setdefault(reading.app, {})
        other = components.get(reading.component)
        components[reading.component] = sum_usage([other, reading.usage]) if other else reading.usage
    return CurrentUsage(
        instances={(each.name, report.source): each.usage for report in reports for each in report.instances},
        traffic=traffic,
        published={(s.app, s.component) for s in await store.traffic.list_services(app) if s.host_port},
    )


async def iterate_app_usage(
    store: Store, now: datetime, projects: ProjectFilter
) -> AsyncIterator[tuple[App, list[InstanceRecord], AppUsage]]:
    """Yield each application with its instances and current usage, from a constant number of queries."""
    records: dict[str, list[InstanceRecord]] = {}
    for record in await load_reported_records(store):
        records.setdefault(record.instance.app, []).append(record)
    current = await load_current_usage(store, now)
    for number, app in enumerate(await store.apps.list(projects)):
        own = records.get(app.name, [])
        yield app, own, build_app_usage(app.name, own, current, now)
        if number % _APPS_BETWEEN_YIELDS == 0:
            await asyncio.sleep(0)  # lets health probes and other requests run


def build_app_usage(app: str, records: Iterable[InstanceRecord], current: CurrentUsage, now: datetime) -> AppUsage:
    """Build an application's current usage from the records of its instances."""
    instances = [_build_instance_usage(each, current, now) for each in records if each.instance.state != "removed"]
    parts: dict[str, list[Usage]] = {}
    for instance in instances:
        parts.setdefault(instance.component, []).append(instance.usage)
    traffic = {name: usage for name, usage in current.traffic.get(app, {}).items() if name in parts}
    # Calls between components would count each user request several times.
    public = [usage for name, usage in traffic.items() if (app, name) in current.published]
    return AppUsage(
        app=app,
        total=sum_usage([*(instance.usage for instance in instances), *public]),
        components=[
            ComponentUsage(name=name, usage=sum_usage([*usages, *([traffic[name]] if name in traffic else [])]))
            for name, usages in sorted(parts.items())
        ],
        instances=instances,
    )


def build_task_usage(tasks: Iterable[Task], current: CurrentUsage, now: datetime) -> list[TaskUsage]:
    """Build the current usage of the tasks that have started. It is unknown until their provider's next report."""
    return [
        TaskUsage(
            id=task.id,
            name=task.spec.name,
            type=task.spec.type,
            provider_id=attempt.provider_id,
            uptime_s=max(0.0, (now - attempt.started_at).total_seconds()),
            resources=task.spec.resources,
            usage=current.instances.get((attempt.instance, attempt.provider_id), Usage()),
        )
        for task in tasks
        if (attempt := task.active_attempt) and attempt.started_at
    ]


def build_provider_usage(provider_id: str, reports: Iterable[UsageReport], now: datetime) -> ProviderUsage:
    """Build a provider's current usage from the latest reports of all sources."""
    for report in reports:
        if (report.kind, report.source) == ("provider", provider_id) and report.is_current(now):
            return ProviderUsage(
                provider_id=provider_id,
                measured_at=report.time,
                machine=report.machine,
                applications=report.applications,
            )
    return ProviderUsage(provider_id=provider_id)


def list_step_starts(span: UsageRange, now: datetime) -> range:
    """Return the starts of a range's steps in Unix time. The last step contains `now`."""
    span_s, step_s = RANGES[span]
    end_s = (int(now.timestamp()) // step_s + 1) * step_s
    return range(end_s - span_s, end_s, step_s)


def build_history(points: Iterable[UsagePoint], starts: range, by: UsageGrouping = "component") -> UsageHistory:
    """Arrange points on a common time axis. By replica, a component's traffic is a series without a replica."""
    groups: dict[tuple[str, int | None], dict[int, list[dict[str, float]]]] = {}
    for point in points:
        key = (point.series, point.replica if by == "replica" else None)
        groups.setdefault(key, {}).setdefault(point.start_s, []).append(point.values)
    series = [
        _build_series(name, replica, [sum_metrics(groups[name, replica].get(start, ())) for start in starts])
        for name, replica in sorted(groups, key=lambda key: (key[0], key[1] is not None, key[1] or 0))
    ]
    return UsageHistory(step_s=starts.step, times=list(starts), series=series)


def build_host_history(points: Iterable[UsagePoint], starts: range) -> HostUsageHistory:
    """Arrange the points of a host on a time axis."""
    steps = {point.start_s: point.values for point in points}
    metrics = {metric: [_round(steps.get(start, {}).get(metric)) for start in starts] for metric in HOST_METRICS}
    return HostUsageHistory(step_s=starts.step, times=list(starts), **metrics)


def _build_instance_usage(record: InstanceRecord, current: CurrentUsage, now: datetime) -> InstanceUsage:
    instance = record.instance
    is_running = instance.state == "running"
    return InstanceUsage(
        **instance.model_dump(include={"name", "component", "replica", "provider_id", "state"}),
        uptime_s=max(0.0, (now - instance.started_at).total_seconds())
        if is_running and instance.started_at
        else None,
        restarts=record.restarts,
        cpu_limit_millis=record.cpu_limit_millis,
        memory_limit_bytes=record.memory_limit_bytes or None,
        usage=(is_running and current.instances.get((instance.name, instance.provider_id))) or Usage(),
    )


def _build_series(name: str, replica: int | None, steps: Sequence[dict[str, float]]) -> UsageSeries:
    measured = [metric for metric in METRICS if any(metric in step for step in steps)]
    return UsageSeries(name=name, replica=replica, **{m: [_round(step.get(m)) for step in steps] for m in measured})


def _round(value: float | None) -> float | None:
    """Keep five significant digits, which halves the size of a response."""
    return None if value is None else float(f"{value:.5g}")
