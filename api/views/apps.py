"""Read models of applications: desired state, running instances and addresses."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Literal, NamedTuple

from pydantic import Field

from api.context import ApiContext
from api.runs.status import WorkflowRunMonitor
from api.views.replication import explain_replication, load_replication_report
from iarnet.analysis.service.cache import find_analysis
from iarnet.models.analysis import Analysis, AnalysisWarning
from iarnet.models.app import App, AppStatus, Revision
from iarnet.models.app_details import AppDetails
from iarnet.models.base import Timestamp, Value
from iarnet.models.component import Component, ComponentKind, Port
from iarnet.models.deployment import ComponentProgress, Deployment
from iarnet.models.edge import Edge
from iarnet.models.instance import Instance
from iarnet.models.listen_address import join_host_port
from iarnet.models.problem import Problem
from iarnet.models.provider import LOCAL_PROVIDER_ID, ProviderInfo, ProviderState
from iarnet.models.replication import ReplicationReport
from iarnet.models.resource_type import RESOURCE_COMPONENT
from iarnet.models.resources import Resources
from iarnet.models.source import GitSource
from iarnet.models.traffic import RecentTraffic, Service
from iarnet.models.usage import sum_component_storage
from iarnet.models.variables import get_analysis_variables
from iarnet.monitoring.failure_points import load_failure_points, load_ingress_failure_points
from iarnet.monitoring.lost_providers import (
    explain_lost_providers,
    explain_unspread,
    mark_unknown,
    select_lost_providers,
)
from iarnet.monitoring.waiting_components import select_waiting_components
from iarnet.planning.drift import CHANGING_STATUSES
from iarnet.planning.failover import WaitingComponent
from iarnet.planning.instance_problems import list_app_problems
from iarnet.planning.key_continuity import with_kept_key_warnings
from iarnet.planning.model_availability import explain_unavailable_models
from iarnet.planning.plan_notes import drop_resolved_warnings
from iarnet.planning.source_rewrites import replace_rewrite_warnings
from iarnet.runtime.local_health import is_overloaded
from iarnet.store.base import Store
from iarnet.traffic.published_ports import select_published_services

ComponentState = Literal["idle", "changing", "running", "degraded", "completed", "stopped", "failed"]
AppType = Literal["web", "api", "worker", "database"]
# In order of precedence: what users reach directly characterizes an application best.
_APP_TYPES: dict[ComponentKind, AppType] = {
    "web": "web",
    "static": "web",
    "api": "api",
    "worker": "worker",
    "job": "worker",
    "database": "database",
    "cache": "database",
    "queue": "database",
}
_IN_PROGRESS_PHASES = {"waiting", "building", "pulling", "starting", "removing"}


class ComponentView(Value):
    """Status of a component.

    `state` compares running instances with `replicas`; `phase` and `detail` describe a deployment in progress.
    For a `degraded` component, `detail` may instead name the unreachable provider that it waits for.
    `on_all_interfaces` lists the `addresses` that are not limited to one address of the host. `traffic` is null if
    the gateway has proxied no traffic to it. `storage_bytes` is the size of the volumes, writable layers and logs of
    its running instances; it is null in lists, and until it has been measured.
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
    storage_bytes: int | None = None


class AppTraffic(Value):
    """Traffic to an application's published components in the last minute.

    `error_share` is between 0 and 1. It and `mean_s` are null if there were no requests.
    """

    requests_per_s: float
    mean_s: float | None
    error_share: float | None


class AppView(Value):
    """Status of an application.

    `status` describes what is running, and is `degraded` while a replica is missing; `deployment` has the outcome of
    the last change. Unreachable providers contribute no running instances and no addresses. `addresses` maps each
    component that publishes a port to its URL, such as `http://host:port`. `type` is that of the main component, and
    null until the repository has been analyzed. `last_deployed_at` is the end of the last successful deployment.
    `problems` are faults that were observed while it runs; `warnings` come from the analysis of its repository.
    `single_points_of_failure` is empty in lists, and for an application without `high_availability`.
    `replication` has the members of a replicated resource, and is null in lists. While that refuses writes or lacks a
    member, `status` is `degraded`.
    `is_node_overloaded` means that the answering node waits for CPU time, so that changes are slow.
    `controller` names the node that controls the application, and is empty if that is the answering node. While it
    does not answer, `status` is `unknown`, and `problems` has the reason.
    """

    name: str = Field(examples=["shop"])
    project: str = Field(examples=["default"])
    controller: str = Field(default="", examples=[""])
    title: str = ""
    description: str = ""
    type: AppType | None = None
    git: GitSource
    status: AppStatus
    commit: str | None = None
    revision: int = 0
    components: tuple[ComponentView, ...] = ()
    edges: tuple[Edge, ...] = ()
    addresses: dict[str, str] = Field(default={}, examples=[{"web": "http://localhost:32768"}])
    deployment: Deployment | None = None
    last_deployed_at: Timestamp | None = None
    problems: tuple[Problem, ...] = ()
    single_points_of_failure: tuple[Problem, ...] = ()
    warnings: tuple[AnalysisWarning, ...] = ()
    traffic: AppTraffic | None = None
    replication: ReplicationReport | None = None
    is_node_overloaded: bool = False
    created_at: Timestamp
    updated_at: Timestamp


@dataclass(frozen=True, kw_only=True)
class AppRecords:
    """The stored records of one application.

    `extra_components` have instances but are not in `revision`, because a deployment is in progress or has failed.
    On an unreachable provider, `instances` are `unknown`, and `services` are left out.
    """

    app: App
    revision: Revision | None
    extra_components: tuple[Component, ...] = ()
    analysis: Analysis | None
    deployment: Deployment | None
    last_deployed_at: datetime | None = None
    instances: list[Instance]
    services: list[Service]
    hosts: dict[str, str]
    providers: Mapping[str, ProviderInfo] = field(default_factory=dict)
    entry_providers: dict[str, str] = field(default_factory=dict)
    waiting: tuple[WaitingComponent, ...] = ()
    urls: dict[str, str] = field(default_factory=dict)


async def load_app_view(context: ApiContext, name: str) -> AppView:
    """Load an application's view, with the live progress of a running deployment. Raises `NotFound`."""
    store = context.store
    found = await load_app_records(store, await store.apps.get(name))
    if found.deployment:
        found = replace(
            found,
            deployment=await WorkflowRunMonitor(client=context.temporal, store=store).with_live_progress(
                found.deployment
            ),
        )
    view, storage = build_app_view(found), sum_component_storage(await store.usage.list_reports(), context.clock())
    components = (
        each.model_copy(update={"storage_bytes": storage.get((name, each.name))}) for each in view.components
    )
    points: list[Problem] = []
    problems = view.problems
    if found.revision and found.app.revision and found.app.status != "stopped":
        running = ((i.component, i.provider_id) for i in found.instances if i.state == "running")
        replicas = context.inference.catalog.list_known_replicas() if context.inference else []
        problems += tuple(explain_unavailable_models(found.revision.list_models(), replicas))
        points = await load_failure_points(store, context.node, found.revision, running, replicas)
        points += await load_ingress_failure_points(store, context.domain_servers, found.revision)
    update = {"components": tuple(components), "problems": problems, "single_points_of_failure": tuple(points)}
    view = view.model_copy(update=update)
    has_members = found.revision and found.revision.members
    resource = await store.resources.find(name) if has_members else None
    report = await load_replication_report(context, resource, found.app) if resource else None
    return _add_replication(view, report) if report else view


def _add_replication(view: AppView, report: ReplicationReport) -> AppView:
    """Let the state of a replicated resource follow that of its cluster, which running instances do not show."""
    problems = explain_replication(view.name, report)
    address: ComponentState = "running" if not problems else "degraded"
    if not (report.accepts_writes or report.is_stale):
        address = "failed"
    components = (
        c.model_copy(update={"state": address}) if c.name == RESOURCE_COMPONENT else c for c in view.components
    )
    changes = {"replication": report, "components": tuple(components)}
    if view.status in CHANGING_STATUSES:
        return view.model_copy(update=changes)
    status = "degraded" if problems and view.status == "running" else view.status
    return view.model_copy(update={**changes, "status": status, "problems": (*problems, *view.problems)})


async def load_app_views(store: Store, apps: Sequence[App]) -> list[AppView]:
    """Load the views of applications."""
    return [build_app_view(each) for each in await load_records_of_apps(store, apps)]


async def load_app_records(store: Store, app: App) -> AppRecords:
    """Load an application's records from the store."""
    return (await load_records_of_apps(store, [app]))[0]


async def load_records_of_apps(store: Store, apps: Sequence[App]) -> list[AppRecords]:
    """Load the records of several applications, without a query for each."""
    if not apps:
        return []
    providers = await store.providers.list_states()
    hosts = map_provider_hosts(providers)
    infos, lost = {state.info.id: state.info for state in providers}, select_lost_providers(providers)
    found = await store.app_details.load(apps, LOCAL_PROVIDER_ID)
    return [replace(_build_records(details, hosts, providers, lost), providers=infos) for details in found]


def _build_records(
    details: AppDetails, hosts: dict[str, str], providers: Sequence[ProviderState], lost_providers: frozenset[str]
) -> AppRecords:
    app, revision = details.app, details.revision
    instances = [mark_unknown(i, lost_providers) for i in details.instances if i.state != "removed"]
    is_stranded = app.status == "running" and any(i.state == "unknown" for i in instances)
    waiting = []
    if (app.status == "degraded" or is_stranded) and app.revision and revision:
        waiting = select_waiting_components(revision, details.instances, details.volumes, providers)
    return AppRecords(
        app=app,
        revision=revision,
        extra_components=_find_extra_components(revision, instances, details.instance_revisions) if revision else (),
        analysis=details.analysis,
        deployment=details.deployment,
        last_deployed_at=details.last_deployed_at,
        instances=instances,
        services=[each for each in details.services if each.provider_id not in lost_providers],
        entry_providers=details.entry_providers,
        hosts=hosts,
        waiting=tuple(waiting),
        urls=details.urls,
    )


def _find_extra_components(
    revision: Revision, instances: Iterable[Instance], by_number: Mapping[int, Revision]
) -> tuple[Component, ...]:
    declared = {component.name for component in revision.components}
    revisions = {i.component: by_number.get(i.revision) for i in instances if i.component not in declared}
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
    variables = get_analysis_variables(app.settings)
    analysis = await find_analysis(store, source, variables)
    return await find_analysis(store, source, {}) if variables and analysis is None else analysis


def map_provider_hosts(states: Iterable[ProviderState]) -> dict[str, str]:
    """Map provider IDs to hostnames."""
    return {s.info.id: s.info.public_host or s.info.host for s in states}


def build_app_view(records: AppRecords) -> AppView:
    """Build an application's view from its records."""
    source = records.revision or records.analysis
    own = tuple(_build_component_view(records, c) for c in source.components) if source else ()
    others = {c.name: c for c in (*_skipped_components(records), *records.extra_components)}
    components = (*own, *(_build_component_view(records, c) for c in others.values()))
    main = select_main_component(source.components if source else ())
    return AppView(
        **records.app.model_dump(
            include={"name", "project", "title", "description", "commit", "revision", "created_at", "updated_at"}
        ),
        status=_status(records.app, own),
        type=_APP_TYPES[main.kind] if main else None,
        last_deployed_at=records.last_deployed_at,
        git=records.app.git.model_copy(update={"declaration": "", "files": ()}),
        components=components,
        edges=source.edges if source else (),
        addresses={c.name: c.addresses[0] for c in components if c.addresses},
        deployment=records.deployment,
        is_node_overloaded=is_overloaded(),
        problems=_list_problems(records),
        warnings=tuple(
            replace_rewrite_warnings(
                _list_warnings(records),
                source.components if source else (),
            )
        ),
    )


def select_main_component(components: Iterable[Component]) -> Component | None:
    """Return the component that characterizes an application: a website before an API, a worker or a database."""
    return min(components, key=lambda component: [*_APP_TYPES].index(component.kind), default=None)


def _list_warnings(records: AppRecords) -> list[AnalysisWarning]:
    found = drop_resolved_warnings(records.analysis.warnings, records.app.settings) if records.analysis else []
    return with_kept_key_warnings(found, records.revision) if records.revision else found


def _list_problems(records: AppRecords) -> tuple[Problem, ...]:
    if records.revision is None or records.app.status == "stopped":
        return ()
    problems = [
        *list_app_problems(records.app, records.revision, records.instances),
        *explain_lost_providers(records.instances, records.providers),
    ]
    if records.app.revision and records.app.status not in CHANGING_STATUSES:
        problems += explain_unspread(records.revision, records.instances, records.providers)
    return tuple(problems)


def _skipped_components(records: AppRecords) -> list[Component]:
    """Return the components that a partial deployment skipped and that have never run."""
    if not (records.revision and records.analysis):
        return []
    return [c for c in records.analysis.components if records.revision.skipped_components.get(c.name) == ""]


def _status(app: App, components: Sequence[ComponentView]) -> AppStatus:
    """Report `degraded` while a replica is missing, and `running` if a failed deployment has left all intact."""
    is_short = any(c.state in ("degraded", "failed") for c in components if c.replicas)
    if app.status == "running" and (is_short or any(each.storage_stop for c in components for each in c.instances)):
        return "degraded"
    runs = app.revision and all(c.state in ("running", "completed") for c in components if c.replicas)
    return "running" if app.status == "failed" and runs else app.status


def _build_component_view(records: AppRecords, component: Component) -> ComponentView:
    own = tuple(i for i in records.instances if i.component == component.name)
    progress = _progress(records.deployment, component.name)
    revision = records.revision
    published = [a for i in own for a in _direct_addresses(i, component, records.hosts)]
    serving = tuple(i for i in records.instances if i.component in component.served_by)
    served = _gateway_addresses(records, component.name, serving)
    if served and (url := records.urls.get(component.name)):
        published.append(_PublishedUrl(url, on_all_interfaces=False))
    published += served
    waiting = next((each.description for each in records.waiting if each.component == component.name), "")
    return ComponentView(
        **component.model_dump(include={"name", "kind", "language", "framework", "replicas"}),
        state="degraded" if waiting else _state(records.app, component, serving, progress),
        phase=progress.phase if progress else "",
        detail=waiting or ((progress.output or progress.detail) if progress else ""),
        provider_id=min(own, key=lambda i: i.state == "unknown").provider_id if own else "",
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
    """Return a component's state. For one with backends, `own` are their instances, of which one must run."""
    if progress and progress.phase in _IN_PROGRESS_PHASES and app.status in ("deploying", "stopping", "deleting"):
        return "changing"
    if not own and progress and progress.phase == "failed":
        return "failed"
    if not own:
        return "stopped" if app.revision or app.status == "stopped" else "idle"
    if all(instance.is_complete(component) for instance in own):
        return "completed"
    running = sum(i.state == "running" or i.is_complete(component) for i in own)
    if running >= (1 if component.is_address_only else component.replicas):
        return "running"
    return "degraded" if running or any(i.state == "unknown" for i in own) else "failed"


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


def _gateway_addresses(records: AppRecords, name: str, own: tuple[Instance, ...]) -> list[_PublishedUrl]:
    """Return the URLs that the gateway publishes for running instances, those of the entry provider first."""
    running = {(name, i.provider_id) for i in own if i.state == "running"}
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
