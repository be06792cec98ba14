"""Models of the unversioned compatibility API, and conversions to them.

CPU is in cores. Memory is in MiB for components and in GiB for capacities.
"""

import re
from datetime import datetime
from typing import Annotated, Any, Literal

from pydantic import Field

from api.views.apps import AppTraffic, AppView, ComponentState, ComponentView
from api.views.logs import LogEntry
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppStatus
from iarnet.models.base import STRICT_NUMBER, Value
from iarnet.models.provider import ProviderState
from iarnet.models.resources import GIB, MIB, Resources
from iarnet.scheduling.placement.capacity import select_distinct_machines

CompatStatus = Literal["idle", "running", "stopped", "error", "deploying"]
_APP_STATUSES: dict[AppStatus, CompatStatus] = {
    "idle": "idle",
    "importing": "idle",
    "deploying": "deploying",
    "running": "running",
    "degraded": "error",
    "stopping": "deploying",
    "stopped": "stopped",
    "failed": "error",
    "deleting": "deploying",
    "unknown": "error",
}
_COMPONENT_STATUSES: dict[ComponentState, CompatStatus] = {
    "idle": "idle",
    "changing": "deploying",
    "running": "running",
    "degraded": "error",
    "completed": "stopped",
    "stopped": "stopped",
    "failed": "error",
}
_LOG_LEVEL = re.compile(r"\b(?:(error|fatal|critical|panic)|(warn(?:ing)?))\b", re.IGNORECASE)


class CompatCapacity(Value):
    """Total capacity of all active providers."""

    cpu: float = Field(description="cores", examples=[8.0])
    memory: float = Field(description="GiB", examples=[16.0])
    gpu: float = Field(description="devices", examples=[2.0])
    storage: float = Field(description="GiB", examples=[500.0])


class CompatProviderCapacity(Value):
    """Total capacity of one provider."""

    cpu: float = Field(description="cores", examples=[4.0])
    memory: float = Field(description="GiB", examples=[8.0])
    gpu: float = Field(description="devices", examples=[1.0])


class CompatProvider(Value):
    """A provider with its status and capacity."""

    id: str = Field(examples=["local-docker"])
    name: str = Field(examples=["Local Docker"])
    type: str = Field(examples=["docker"])
    host: str = Field(examples=["localhost"])
    port: int = Field(examples=[2376])
    status: str = Field(examples=["active"])
    capacity: CompatProviderCapacity


class CompatProviderList(Value):
    """List of providers."""

    providers: list[CompatProvider]


class CompatProviderBody(Value):
    """Provider to register. Credentials in the type-specific `config` are encrypted and never returned."""

    name: str = Field(min_length=1, max_length=100, examples=["K8s Cluster"])
    type: str = Field(max_length=20, examples=["k8s"])
    host: str = Field(pattern=r"^[A-Za-z0-9._:@\[\]-]*$", max_length=255, examples=["k8s.example.com"])
    port: Annotated[int, Field(ge=0, le=65535, examples=[6443]), STRICT_NUMBER]
    config: dict[str, str] = Field(default={}, examples=[{"kubeconfig": "...", "namespace": "default"}])


class CompatApp(Value):
    """Summary of an application."""

    id: str = Field(examples=["web-app"])
    name: str = Field(examples=["Web App"])
    git_url: str = Field(examples=["https://github.com/user/webapp.git"])
    status: CompatStatus
    components_count: int = Field(examples=[3])
    created_at: datetime


class CompatAppList(Value):
    """List of applications."""

    applications: list[CompatApp]


class CompatAppBody(Value):
    """Application to create from a Git repository."""

    name: str = Field(min_length=1, max_length=100, examples=["My Web App"])
    git_url: str = Field(min_length=1, max_length=2048, examples=["https://github.com/user/webapp.git"])
    branch: str = Field(default="", max_length=255, examples=["main"])


class CompatAppCreated(CompatApp):
    """A created application and its import run."""

    workflow_id: str
    run_id: str
    url: str
    follow: str


class CompatRequirements(Value):
    """Resource requirements of a component."""

    cpu: float = Field(description="cores", examples=[1.0])
    memory: float = Field(description="MiB", examples=[512])
    gpu: float = Field(description="devices", examples=[0])


class CompatEdge(Value):
    """A dependency: `from` depends on `to`."""

    from_: str = Field(alias="from", examples=["frontend"])
    to: str = Field(examples=["backend"])
    type: str = Field(examples=["http"])


class CompatAnalyzedComponent(Value):
    """A component detected by the analysis."""

    id: str = Field(examples=["frontend"])
    name: str = Field(examples=["Frontend"])
    type: str = Field(examples=["web"])
    language: str | None = Field(examples=["javascript"])
    framework: str | None = Field(examples=["react"])
    requirements: CompatRequirements


class CompatDag(Value):
    """Edges of the dependency graph."""

    edges: list[CompatEdge]


class CompatDagWithComponents(CompatDag):
    """Dependency graph with its components."""

    components: list[CompatAnalyzedComponent]


class CompatAnalysis(Value):
    """Result of an analysis."""

    components: list[CompatAnalyzedComponent]
    dag: CompatDag


class CompatComponentSummary(Value):
    """Type, status and provider of a component."""

    type: str
    status: CompatStatus
    provider_id: str


class CompatMetrics(Value):
    """Traffic to published components in the last minute. Unknown values are null."""

    requestsPerSecond: float | None = Field(default=None, examples=[12.5])
    responseTime: float | None = Field(default=None, description="mean, ms", examples=[8.2])
    errorRate: float | None = Field(default=None, description="%", examples=[0.5])


class CompatAppDetails(Value):
    """Details of an application. `local_path` is the deployed directory within the repository."""

    id: str
    name: str
    git_url: str
    local_path: str
    status: CompatStatus
    components: dict[str, CompatComponentSummary]
    dag: CompatDagWithComponents
    metrics: CompatMetrics


class CompatComponent(Value):
    """A component with its first container and its resources."""

    id: str
    name: str
    type: str
    status: CompatStatus
    provider_id: str
    container_id: str
    resources: CompatRequirements


class CompatComponentList(Value):
    """List of components."""

    components: list[CompatComponent]


class CompatLogLine(Value):
    """A log line."""

    timestamp: datetime | None
    level: Literal["info", "warn", "error"] = Field(description="Parsed from the line; defaults to info.")
    message: str = Field(examples=["listening on 8080"])
    source: str


class CompatLogList(Value):
    """List of log lines."""

    logs: list[CompatLogLine]


def to_compat_capacity(states: list[ProviderState]) -> CompatCapacity:
    """Sum the capacity of all active providers."""
    total = sum((s.capacity.total for s in select_distinct_machines(states)), Resources())
    return CompatCapacity(
        cpu=total.cpu_millis / 1000,
        memory=round(total.memory_bytes / GIB, 3),
        gpu=total.gpu_millis / 1000,
        storage=round(total.storage_bytes / GIB, 3),
    )


def to_compat_provider(state: ProviderState) -> CompatProvider:
    """Convert a provider's state to its compatibility model."""
    total, info = state.capacity.total, state.info
    provider_capacity = CompatProviderCapacity(
        cpu=total.cpu_millis / 1000, memory=round(total.memory_bytes / GIB, 3), gpu=total.gpu_millis / 1000
    )
    return CompatProvider(
        id=info.id,
        name=info.name,
        type=info.type,
        host=info.host,
        port=info.port,
        status=state.status,
        capacity=provider_capacity,
    )


def to_compat_app(view: AppView) -> CompatApp:
    """Convert an application view to its compatibility summary."""
    return CompatApp(
        id=view.name,
        name=view.title or view.name,
        git_url=view.git.url,
        status=_APP_STATUSES[view.status],
        components_count=len(view.components),
        created_at=view.created_at,
    )


def to_compat_app_details(view: AppView) -> CompatAppDetails:
    """Convert an application view to its compatibility details."""
    return CompatAppDetails(
        id=view.name,
        name=view.title or view.name,
        git_url=view.git.url,
        local_path=view.git.subdir or ".",
        status=_APP_STATUSES[view.status],
        components={
            c.name: CompatComponentSummary(
                type=c.kind, status=_COMPONENT_STATUSES[c.state], provider_id=c.provider_id
            )
            for c in view.components
        },
        dag=CompatDagWithComponents(
            components=[_to_analyzed_component(c) for c in view.components],
            edges=[CompatEdge.model_validate({"from": e.from_, "to": e.to, "type": e.type}) for e in view.edges],
        ),
        metrics=_to_metrics(view.traffic),
    )


def _to_metrics(traffic: AppTraffic | None) -> CompatMetrics:
    """Convert traffic statistics to milliseconds and percent."""
    if traffic is None:
        return CompatMetrics()
    return CompatMetrics(
        requestsPerSecond=round(traffic.requests_per_s, 2),
        responseTime=None if traffic.mean_s is None else round(traffic.mean_s * 1000, 2),
        errorRate=None if traffic.error_share is None else round(traffic.error_share * 100, 2),
    )


def to_compat_component(view: ComponentView) -> CompatComponent:
    """Convert a component view to its compatibility model."""
    return CompatComponent(
        id=view.name,
        name=_display_name(view.name),
        type=view.kind,
        status=_COMPONENT_STATUSES[view.state],
        provider_id=view.provider_id,
        container_id=view.instances[0].id if view.instances else "",
        resources=_to_requirements(view.resources),
    )


def _to_analyzed_component(view: Any) -> CompatAnalyzedComponent:
    """Convert a component or a component view to an analyzed component."""
    return CompatAnalyzedComponent(
        id=view.name,
        name=_display_name(view.name),
        type=view.kind,
        language=view.language,
        framework=view.framework,
        requirements=_to_requirements(view.resources),
    )


def to_compat_analysis(result: Analysis) -> CompatAnalysis:
    """Convert an analysis to its compatibility model."""
    edges = [CompatEdge.model_validate({"from": e.from_, "to": e.to, "type": e.type}) for e in result.edges]
    return CompatAnalysis(
        components=[_to_analyzed_component(c) for c in result.components], dag=CompatDag(edges=edges)
    )


def _to_requirements(amount: Resources) -> CompatRequirements:
    """Convert resources to cores, MiB and devices."""
    return CompatRequirements(
        cpu=amount.cpu_millis / 1000, memory=round(amount.memory_bytes / MIB, 3), gpu=amount.gpu_millis / 1000
    )


def to_compat_log_line(line: LogEntry) -> CompatLogLine:
    """Convert a log entry, parsing the level from its text."""
    found = _LOG_LEVEL.search(line.text[:200])
    level: Literal["info", "warn", "error"] = "info" if found is None else "error" if found[1] else "warn"
    return CompatLogLine(timestamp=line.time, level=level, message=line.text, source=line.instance)


def _display_name(name: str) -> str:
    """Return a display name: `order-api` -> `Order Api`."""
    return name.replace("-", " ").title()
