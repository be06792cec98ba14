"""The `ApplicationStatus` of the compatibility API, for all applications from a constant number of queries."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from functools import partial
from typing import Literal

from pydantic import ConfigDict, Field
from pydantic.alias_generators import to_camel

from api.context import ApiContext
from api.views.usage import AppUsage, iterate_app_usage
from api.views.volumes import read_volume_sizes
from iarnet.models.app import App, AppEvent, AppStatus
from iarnet.models.base import Timestamp, Value
from iarnet.models.instance import InstanceRecord
from iarnet.models.project import ProjectFilter
from iarnet.models.provider import ProviderState
from iarnet.models.quantity import format_uptime

RunStatus = Literal["running", "stopped", "error", "warning"]
Health = Literal["healthy", "unhealthy", "unknown"]

_HEALTH: dict[RunStatus, Health] = {
    "running": "healthy",
    "warning": "unhealthy",
    "error": "unhealthy",
    "stopped": "unknown",
}
_ERROR_EVENTS = (
    "instance.crash-loop",
    "instance.restart-failed",
    "instance.storage-stopped",
    "instance.unavailable",
    "instance.oom-killed",
    "instance.exited",
)
_WARNING_EVENTS = ("app.degraded", "instance.killed", "instance.restarted", "volume.lost")


class _CamelCaseValue(Value):
    model_config = ConfigDict(alias_generator=to_camel)


class StatusMetrics(_CamelCaseValue):
    """Requests to an application's published components in the last minute."""

    requests_per_second: float | None = None
    response_time: float | None = Field(default=None, description="mean, in milliseconds")
    error_rate: float | None = Field(default=None, description="percent")


class StatusHealthCheck(_CamelCaseValue):
    """Whether an instance runs on a reachable provider and passes its health check."""

    name: str
    status: Literal["pass", "fail"]
    message: str | None = None
    last_check: Timestamp


class StatusLogEntry(_CamelCaseValue):
    """An entry of the application's event log. `source` is a component."""

    timestamp: Timestamp
    level: Literal["info", "warn", "error"]
    message: str
    source: str | None = None


class ApplicationStatus(_CamelCaseValue):
    """The status and usage of an application. A value that is not measured is absent.

    `warning` means that it runs, but that an instance is down or the last change failed. `state` is its status under
    `/api/v1`, which also shows a change in progress.
    """

    id: str = Field(examples=["shop"])
    name: str
    status: RunStatus
    state: AppStatus
    uptime: str = Field(description="of the oldest running instance; empty if none runs", examples=["3d4h"])
    uptime_seconds: float | None = None
    instances: int = Field(description="running instances")
    restarts: int
    running_on: list[str] = Field(description="providers")
    cpu: float | None = Field(default=None, description="percent of the instances' limits")
    memory: float | None = Field(default=None, description="percent of the instances' limits")
    network: float | None = Field(default=None, description="bytes per second, received and sent")
    storage: float | None = Field(default=None, description="percent of the storage of its volumes' providers")
    storage_bytes: int | None = Field(default=None, description="the size of its volumes, up to 10 minutes ago")
    metrics: StatusMetrics
    health: Health
    health_checks: list[StatusHealthCheck]
    logs: list[StatusLogEntry]
    last_updated: Timestamp


async def load_app_statuses(
    context: ApiContext, *, events_per_app: int, projects: ProjectFilter = None
) -> list[ApplicationStatus]:
    """Load the status of all applications, sorted by name, each with its latest events."""
    store, now = context.store, context.clock()
    volumes = await _load_volumes(context, now)
    providers = {state.info.id: state for state in await store.providers.list_states()}
    suspended = {(e.instance, e.provider_id) for e in await store.traffic.list_endpoints() if e.state == "suspended"}
    events = await store.events.list_latest(events_per_app) if events_per_app else {}
    resources = {each.name for each in await store.resources.list_resources(projects)}
    statuses = []
    async for app, records, usage in iterate_app_usage(store, now, projects):
        if app.name in resources:
            continue
        # A job is not expected to keep running, and a stopped application has nothing to check.
        checked = [record for record in records if record.should_run and app.status != "stopped"]
        checks = [_check_instance(record, providers, suspended, now) for record in checked]
        storage = _sum_storage(volumes.get(app.name, ()), providers)
        statuses.append(_build_status(app, usage, checks, events.get(app.name, ()), now).model_copy(update=storage))
    return statuses


def derive_run_status(state: AppStatus, checks: Sequence[StatusHealthCheck]) -> RunStatus:
    """Return the status that an application's state and the checks of its instances amount to."""
    passing = sum(check.status == "pass" for check in checks)
    if state in ("failed", "degraded") or (state == "running" and passing < len(checks)):
        return "warning" if passing else "error"
    return "running" if passing or state == "running" else "stopped"


async def _load_volumes(context: ApiContext, now: datetime) -> dict[str, list[tuple[str, int | None]]]:
    """Return the provider and the size in bytes, if it is known, of each application's volumes."""
    records = await context.store.volumes.list()
    sizes = await context.volume_sizes.get(partial(read_volume_sizes, context), now) if records else {}
    volumes: dict[str, list[tuple[str, int | None]]] = {}
    for each in records:
        volumes.setdefault(each.app, []).append((each.provider_id, sizes.get((each.app, each.key, each.provider_id))))
    return volumes


def _sum_storage(
    volumes: Sequence[tuple[str, int | None]], providers: Mapping[str, ProviderState]
) -> dict[str, float]:
    """Return the fields `storage_bytes` and `storage`, as far as they are known. A partial sum would mislead."""
    sizes = [size for _, size in volumes if size is not None]
    if len(sizes) < len(volumes):
        return {}
    used = sum(sizes)
    totals = [providers[id].capacity.total.storage_bytes if id in providers else 0 for id in dict(volumes)]
    if not all(totals):
        return {"storage_bytes": used}
    # Significant digits, because a volume is often a tiny part of a disk.
    return {"storage_bytes": used, "storage": float(f"{100 * used / sum(totals):.3g}") if used else 0.0}


def _check_instance(
    record: InstanceRecord, providers: Mapping[str, ProviderState], suspended: set[tuple[str, str]], now: datetime
) -> StatusHealthCheck:
    instance = record.instance
    provider = providers.get(instance.provider_id)
    problem = None
    if provider is None or provider.status == "unreachable":
        problem = f"The provider {instance.provider_id} is unreachable."
    elif instance.state == "exited" and instance.exit_code is not None:
        problem = f"The instance {instance.exit_description}."
    elif instance.state != "running":
        problem = f"The instance is not running ({instance.state})."
    elif (instance.name, instance.provider_id) in suspended:
        problem = "The instance receives no traffic until it passes its health check."
    return StatusHealthCheck(
        name=instance.name,
        status="fail" if problem else "pass",
        message=problem,
        last_check=provider.seen_at if provider else now,
    )


def _build_status(
    app: App, usage: AppUsage, checks: list[StatusHealthCheck], events: Iterable[AppEvent], now: datetime
) -> ApplicationStatus:
    running = [instance for instance in usage.instances if instance.state == "running"]
    uptime_s = max((i.uptime_s for i in running if i.uptime_s is not None), default=None)
    status, total = derive_run_status(app.status, checks), usage.total
    rates = [rate for rate in (total.received_bytes_per_s, total.sent_bytes_per_s) if rate is not None]
    return ApplicationStatus(
        id=app.name,
        name=app.title or app.name,
        status=status,
        state=app.status,
        uptime="" if uptime_s is None else format_uptime(uptime_s),
        uptime_seconds=uptime_s,
        instances=len(running),
        restarts=sum(instance.restarts for instance in usage.instances),
        running_on=sorted({instance.provider_id for instance in running}),
        cpu=_to_percent((i.usage.cpu_millis, i.cpu_limit_millis) for i in running),
        memory=_to_percent((i.usage.memory_bytes, i.memory_limit_bytes) for i in running),
        network=round(sum(rates), 1) if rates else None,
        metrics=StatusMetrics(
            requests_per_second=total.requests_per_s,
            response_time=None if total.mean_s is None else total.mean_s * 1000,
            error_rate=None if total.error_share is None else total.error_share * 100,
        ),
        health=_HEALTH[status],
        health_checks=checks,
        logs=[_to_log_entry(event) for event in events],
        last_updated=now,
    )


def _to_percent(amounts: Iterable[tuple[float | None, int | None]]) -> float | None:
    """Return usage as a percentage of the limits, among the instances of which both are known."""
    known = [(used, limit) for used, limit in amounts if used is not None and limit]
    return round(100 * sum(used for used, _ in known) / sum(limit for _, limit in known), 1) if known else None


def _to_log_entry(event: AppEvent) -> StatusLogEntry:
    is_error = event.kind in _ERROR_EVENTS or event.kind.endswith("failed")
    return StatusLogEntry(
        timestamp=event.time,
        level="error" if is_error else "warn" if event.kind in _WARNING_EVENTS else "info",
        message=event.message,
        source=event.component or None,
    )
