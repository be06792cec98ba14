"""Read models of applications: desired state, running instances and addresses."""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace
from typing import Literal, NamedTuple

from pydantic import Field

from api.context import ApiContext
from api.runs.status import WorkflowRunMonitor
from iarnet.analysis_service.cache import find_analysis
from iarnet.models.analysis import Analysis, AnalysisWarning
from iarnet.models.app import App, AppStatus, Revision
from iarnet.models.base import Timestamp, Value
from iarnet.models.component import Component, ComponentKind, Port
from iarnet.models.deployment import ComponentProgress, Deployment
from iarnet.models.edge import Edge
from iarnet.models.instance import Instance
from iarnet.models.listen_address import join_host_port
from iarnet.models.provider import ProviderState
from iarnet.models.resources import Resources
from iarnet.models.source import GitSource
from iarnet.models.traffic import RecentTraffic, Service
from iarnet.models.variables import get_app_variables
from iarnet.monitoring.published_ports import load_entry_providers, select_published_services
from iarnet.monitoring.waiting_components import load_waiting_components
from iarnet.planning.failover import WaitingComponent
from iarnet.store.base import Store

ComponentState = Literal["idle", "changing", "running", "degraded", "completed", "stopped", "failed"]
_IN_PROGRESS_PHASES = {"waiting", "building", "pulling", "starting", "removing"}


class ComponentView(Value):
    """Status of a component.

    `state` compares running instances with `replicas`; `phase` and `detail` describe a deployment in progress.
    For a `degraded` component, `detail` may instead name the unreachable provider that it waits for.
    `on_all_interfaces` lists the `addresses` that are not limited to one address of the host. `traffic` is null if
    the gateway has proxied no traffic to it.
    """

    name: str
    kind: ComponentKind
    language: str | None = None
    framework: str | None = None
    state: ComponentState
    phase: str = ""
    detail: str = ""
    replicas: int
    provider_id: str = ""
    image: str = ""
    resources: Resources
    addresses: tuple[str, ...] = ()
    on_all_interfaces: tuple[str, ...] = ()
    instances: tuple[Instance, ...] = ()
    traffic: RecentTraffic | None = None


class AppTraffic(Value):
    """Traffic to an application's published components in the last minute.

    `error_share` is between 0 and 1. It and `mean_s` are null if there were no requests.
    """

    requests_per_s: float
    mean_s: float | None
    error_share: float | None


class AppView(Value):
    """Status of an application.

    `status` describes what is running; `deployment` has the outcome of the last change. `addresses` maps each
    component that publishes a port to its URL, such as `http://host:port`.
    """

    name: str = Field(examples=["shop"])
    title: str = ""
    git: GitSource
    status: AppStatus
    commit: str | None = None
    revision: int = 0
    components: tuple[ComponentView, ...] = ()
    edges: tuple[Edge, ...] = ()
    addresses: dict[str, str] = Field(default={}, examples=[{"web": "http://localhost:32768"}])
    deployment: Deployment | None = None
    warnings: tuple[AnalysisWarning, ...] = ()
    traffic: AppTraffic | None = None
    created_at: Timestamp
    updated_at: Timestamp


@dataclass(frozen=True, kw_only=True)
class AppRecords:
    """The stored records of one application.

    `extra_components` have instances but are not in `revision`, because a deployment is in progress or has failed.
    """

    app: App
    revision: Revision | None
    extra_components: tuple[Component, ...] = ()
    analysis: Analysis | None
    deployment: Deployment | None
    instances: list[Instance]
    services: list[Service]
    hosts: dict[str, str]
    entry_providers: dict[str, str] = field(default_factory=dict)
    waiting: tuple[WaitingComponent, ...] = ()


async def load_app_view(context: ApiContext, name: str) -> AppView:
    """Load an application's view, with the live progress of a running deployment. Raises `NotFound`."""
    store = context.store
    found = await load_app_records(
        store, await store.apps.get(name), map_provider_hosts(await store.providers.list_states())
    )
    if found.deployment:
        found = replace(
            found,
            deployment=await WorkflowRunMonitor(client=context.temporal, store=store).with_live_progress(
                found.deployment
            ),
        )
    return build_app_view(found)


async def load_app_views(store: Store) -> list[AppView]:
    """Load the views of all applications."""
    provider_hosts = map_provider_hosts(await store.providers.list_states())
    return [build_app_view(await load_app_records(store, app, provider_hosts)) for app in await store.apps.list()]


async def load_app_records(store: Store, app: App, provider_hosts: dict[str, str]) -> AppRecords:
    """Load an application's records from the store."""
    deployments = await store.deployments.list(app.name, limit=1)
    revision = await load_current_revision(store, app)
    instances = [i for i in await store.instances.list(app=app.name) if i.state != "removed"]
    services = await store.traffic.list_services(app.name)
    return AppRecords(
        app=app,
        revision=revision,
        extra_components=await _load_extra_components(store, revision, instances) if revision else (),
        analysis=await find_latest_analysis(store, app),
        deployment=deployments[0] if deployments else None,
        instances=instances,
        services=services,
        entry_providers=await load_entry_providers(store, app.name, services),
        hosts=provider_hosts,
        waiting=tuple(await load_waiting_components(store, app.name, app.revision))
        if app.status == "degraded"
        else (),
    )


async def _load_extra_components(
    store: Store, revision: Revision, instances: Iterable[Instance]
) -> tuple[Component, ...]:
    declared = {component.name for component in revision.components}
    revision_numbers = {i.component: i.revision for i in instances if i.component not in declared}
    revisions = {name: await store.revisions.get(revision.app, number) for name, number in revision_numbers.items()}
    return tuple(found for name, each in revisions.items() if each and (found := each.get_component(name)))


async def load_current_revision(store: Store, app: App) -> Revision | None:
    """Return the running revision, or the latest if none is running."""
    if app.revision:
        return await store.revisions.get(app.name, app.revision)
    return next(iter(await store.revisions.list(app.name, limit=1)), None)


async def find_latest_analysis(store: Store, app: App) -> Analysis | None:
    """Return the analysis of the latest import with the stored variables, or else without any, or None."""
    if (source := await store.revisions.get_source(app.name)) is None:
        return None
    variables = get_app_variables(app.settings)
    analysis = await find_analysis(store, source, variables)
    return await find_analysis(store, source, {}) if variables and analysis is None else analysis


def map_provider_hosts(states: Iterable[ProviderState]) -> dict[str, str]:
    """Map provider IDs to hostnames."""
    return {s.info.id: s.info.host for s in states}


def build_app_view(records: AppRecords) -> AppView:
    """Build an application's view from its records."""
    source = records.revision or records.analysis
    own = tuple(_build_component_view(records, c) for c in source.components) if source else ()
    others = {c.name: c for c in (*_skipped_components(records), *records.extra_components)}
    components = (*own, *(_build_component_view(records, c) for c in others.values()))
    return AppView(
        **records.app.model_dump(include={"name", "title", "commit", "revision", "created_at", "updated_at"}),
        status=_status(records.app, own),
        git=records.app.git,
        components=components,
        edges=source.edges if source else (),
        addresses={c.name: c.addresses[0] for c in components if c.addresses},
        deployment=records.deployment,
        warnings=records.analysis.warnings if records.analysis else (),
    )


def _skipped_components(records: AppRecords) -> list[Component]:
    """Return the components that a partial deployment skipped and that have never run."""
    if not (records.revision and records.analysis):
        return []
    return [c for c in records.analysis.components if records.revision.skipped_components.get(c.name) == ""]


def _status(app: App, components: Iterable[ComponentView]) -> AppStatus:
    """Report `running` after a failed deployment if the previous revision is intact."""
    runs = app.revision and all(c.state in ("running", "completed") for c in components if c.replicas)
    return "running" if app.status == "failed" and runs else app.status


def _build_component_view(records: AppRecords, component: Component) -> ComponentView:
    own = tuple(i for i in records.instances if i.component == component.name)
    progress = _progress(records.deployment, component.name)
    revision = records.revision
    published = [a for i in own for a in _direct_addresses(i, component, records.hosts)]
    published += _gateway_addresses(records, own)
    waiting = next((each.description for each in records.waiting if each.component == component.name), "")
    return ComponentView(
        **component.model_dump(include={"name", "kind", "language", "framework", "replicas"}),
        state="degraded" if waiting else _state(records.app, component, own, progress),
        phase=progress.phase if progress else "",
        detail=waiting or ((progress.output or progress.detail) if progress else ""),
        provider_id=own[0].provider_id if own else "",
        image=(revision.images.get(component.name) if revision else None) or component.image or "",
        resources=component.resources,
        addresses=tuple(each.url for each in published),
        on_all_interfaces=tuple(each.url for each in published if each.on_all_interfaces),
        instances=own,
    )


def _progress(deployment: Deployment | None, component: str) -> ComponentProgress | None:
    """Return a component's progress in the latest deployment, if that is running or failed without rollback."""
    if deployment is None or deployment.progress is None or deployment.status not in ("running", "failed"):
        return None
    return next((c for c in deployment.progress.components if c.component == component), None)


def _state(
    app: App, component: Component, own: tuple[Instance, ...], progress: ComponentProgress | None
) -> ComponentState:
    if progress and progress.phase in _IN_PROGRESS_PHASES and app.status in ("deploying", "stopping", "deleting"):
        return "changing"
    if not own and progress and progress.phase == "failed":
        return "failed"
    if not own:
        return "stopped" if app.revision or app.status == "stopped" else "idle"
    if component.kind == "job" and all(i.state == "exited" and i.exit_code == 0 for i in own):
        return "completed"
    running = sum(i.state == "running" for i in own)
    if running >= component.replicas:
        return "running"
    return "degraded" if running else "failed"


class _PublishedUrl(NamedTuple):
    url: str
    on_all_interfaces: bool


def _direct_addresses(instance: Instance, component: Component, hosts: dict[str, str]) -> list[_PublishedUrl]:
    """Return the URLs of ports that the instance publishes without the gateway."""
    return [
        _build_url(hosts.get(instance.provider_id), p.host_ip, p.host_port, _protocol(component.ports, p.port))
        for p in instance.ports
        if p.host_port and instance.state == "running"
    ]


def _gateway_addresses(records: AppRecords, own: tuple[Instance, ...]) -> list[_PublishedUrl]:
    """Return the URLs that the gateway publishes for running instances, those of the entry provider first."""
    running = {(i.component, i.provider_id) for i in own if i.state == "running"}
    entries = {(component, records.entry_providers.get(component)) for component, _ in running}
    return [
        _build_url(s.public_host or records.hosts.get(s.provider_id), s.host_ip, s.host_port, s.protocol)
        for s in select_published_services(records.services, own, records.entry_providers)
        if s.host_port and (s.component, s.provider_id) in running | entries
    ]


def _protocol(ports: tuple[Port, ...], number: int) -> str:
    return next((p.protocol for p in ports if p.port == number), "tcp")


def _build_url(provider_host: str | None, host_ip: str | None, port: int, protocol: str) -> _PublishedUrl:
    address = join_host_port(host_ip or provider_host or "localhost", port)
    return _PublishedUrl(f"{'ws' if protocol == 'websocket' else protocol}://{address}", host_ip is None)
