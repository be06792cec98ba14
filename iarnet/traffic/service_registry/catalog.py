"""Derives services from applications, resources and registrations. Only the last are stored as services."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from typing import NamedTuple
from urllib.parse import urlsplit

from iarnet.errors import NotFound
from iarnet.models.app import App
from iarnet.models.app_details import AppDetails
from iarnet.models.component import HEALTH_CHECK_HOST, Component
from iarnet.models.instance import Instance, PortBinding
from iarnet.models.listen_address import ALL_INTERFACES, join_host_port, parse_host_ip, select_listen_address
from iarnet.models.managed_resource import ManagedResource
from iarnet.models.project import ProjectFilter, is_visible
from iarnet.models.provider import ProviderState
from iarnet.models.resource_binding import ResourceBinding
from iarnet.models.service_registry import (
    RESOURCE_SUFFIX,
    EndpointHealth,
    Origin,
    ServiceEndpoint,
    ServiceEntry,
    ServiceId,
    ServiceRegistration,
    ServiceStatus,
)
from iarnet.models.traffic import Endpoint, Service
from iarnet.models.workload import is_task_app
from iarnet.store.base import Store
from iarnet.traffic.service_registry.address_policy import Reach
from iarnet.traffic.service_registry.targets import Target

_LOOPBACK_HOSTS = ("localhost", "127.0.0.1", "::1")
_APPLICATION: Reach = "application"
_MODEL_SERVER_PROBLEM = "It is a model server. Call its models at `/v1` on the node's API port."


class CatalogItem(NamedTuple):
    """A service as the store describes it, and how to call it. Without a target, `entry.call_problem` says why."""

    entry: ServiceEntry
    target: Target | None = None

    @property
    def id(self) -> ServiceId:
        """The service's project and name."""
        return ServiceId(self.entry.project, self.entry.name)


@dataclass(frozen=True)
class CatalogSite:
    """The registry's surroundings: the node's name, its local engine, and its configured services."""

    node: str = ""
    local_provider_id: str = ""
    configured: tuple[ServiceRegistration, ...] = ()
    publish_address: str = ALL_INTERFACES


@dataclass(frozen=True)
class _Surroundings:
    site: CatalogSite
    providers: Mapping[str, ProviderState]
    endpoints: Mapping[tuple[str, str], Sequence[Endpoint]]
    bindings: Sequence[ResourceBinding]


class ServiceCatalog:
    """Reads services from the store. The health of external services is left `unknown`."""

    def __init__(self, store: Store, site: CatalogSite) -> None:
        self._store = store
        self._site = site

    async def list_items(self, projects: ProjectFilter, now: datetime) -> list[CatalogItem]:
        """Return all services of the projects, with a number of queries that does not depend on theirs."""
        apps = await self._store.apps.list(projects)
        resources = await self._store.resources.list_resources(projects)
        items = [*await self._describe(apps, resources), *await self.list_external(projects, now)]
        return sorted(items, key=lambda item: item.id)

    async def list_external(self, projects: ProjectFilter, now: datetime) -> list[CatalogItem]:
        """Return the external services of the projects. A configured one hides a stored one of the same name."""
        registrations = (*await self._store.services.list_registrations(projects), *self._site.configured)
        by_id = {(each.project, each.name): each for each in registrations if is_visible(each.project, projects)}
        return [_describe_registration(each, now) for each in by_id.values()]

    async def find(self, service: ServiceId, now: datetime) -> CatalogItem | None:
        """Return a service, or None."""
        if service.owner is None:
            found = self.find_configured(service) or await self._store.services.find_registration(service)
            return _describe_registration(found, now) if found else None
        apps, resource = [], await self._store.resources.find(service.owner)
        with suppress(NotFound):
            apps.append(await self._store.apps.get(service.owner))
        items = await self._describe(apps, [resource] if resource else [], service.owner)
        return next((item for item in items if item.id == service), None)

    def find_configured(self, service: ServiceId) -> ServiceRegistration | None:
        """Return a service of the configuration file, or None."""
        return next((each for each in self._site.configured if (each.project, each.name) == service), None)

    async def _describe(
        self, apps: Sequence[App], resources: Sequence[ManagedResource], only_app: str | None = None
    ) -> list[CatalogItem]:
        store = self._store
        apps = [app for app in apps if not is_task_app(app.name)]
        details = {each.app.name: each for each in await store.app_details.load(apps, self._site.local_provider_id)}
        endpoints: dict[tuple[str, str], list[Endpoint]] = {}
        for endpoint in await store.traffic.list_endpoints(only_app):
            endpoints.setdefault((endpoint.app, endpoint.component), []).append(endpoint)
        around = _Surroundings(
            self._site,
            {state.info.id: state for state in await store.providers.list_states()},
            endpoints,
            await store.resource_bindings.list_bindings(only_app),
        )
        items = []
        for resource in resources:
            item = _describe_resource(resource, details.pop(resource.name, None), around)
            if item and resource.is_model_server:  # an engine's own API also replaces and deletes models
                item = CatalogItem(item.entry.model_copy(update={"call_problem": _MODEL_SERVER_PROBLEM}))
            if item:
                items.append(item)
        for app in details.values():
            items += (_describe_component(app, each, around) for each in _list_servers(app))
        return items


def summarize_health(endpoints: Sequence[ServiceEndpoint]) -> ServiceStatus:
    """Return the status that the health of a service's endpoints amounts to."""
    found = {each.health for each in endpoints}
    if "healthy" in found:
        return "healthy" if found <= {"healthy", "unknown"} else "degraded"
    return "unknown" if "unknown" in found else "unhealthy"


def _describe_registration(registration: ServiceRegistration, now: datetime) -> CatalogItem:
    spec = registration.spec
    entry = ServiceEntry(
        **registration.model_dump(include={"name", "project", "is_configured", "expires_at"}),
        kind="external",
        type=spec.type,
        status="unknown",
        endpoints=tuple(ServiceEndpoint(address=url, health="unknown") for url in spec.endpoints),
        dependencies=spec.dependencies,
        spec=spec,
    )
    if registration.expires_at and registration.expires_at <= now:
        problem = f"Its TTL has expired. Renew it with `iarnet services renew {entry.name}`."
        return CatalogItem(entry.model_copy(update={"status": "expired", "call_problem": problem}))
    reach: Reach = "machine" if registration.allows_private else "public"
    origins = tuple((Origin.parse(url), reach) for url in spec.endpoints)
    return CatalogItem(
        entry, Target(origins, spec.health_check, spec.health_interval_s, spec.timeout_s, spec.circuit_breaker)
    )


def _describe_resource(
    resource: ManagedResource, app: AppDetails | None, around: _Surroundings
) -> CatalogItem | None:
    """Return a resource's service, or None if it has no server, like capacity and files."""
    identity = {"name": f"{resource.name}.{RESOURCE_SUFFIX}", "kind": "resource", "type": resource.type}
    if app and (servers := _list_servers(app)):
        item = _describe_component(app, max(servers, key=lambda each: each.is_address_only), around)
        entry = item.entry.model_copy(update=identity | {"dependencies": ()})
        if (report := resource.replication) and report.describe_problem():
            entry = entry.model_copy(update={"status": "degraded" if report.accepts_writes else "unhealthy"})
        return item._replace(entry=entry)
    url = urlsplit(resource.url)
    if not url.hostname:
        return None
    # The user name, path and query may be sensitive, and viewers read the registry.
    address = f"{url.scheme}://{url.netloc.rpartition('@')[2]}"
    health = resource.health
    state: EndpointHealth = "unknown" if health is None else "healthy" if health.is_healthy else "unhealthy"
    endpoints = (ServiceEndpoint(address=address, health=state),)
    common = {"project": resource.project, "source": resource.name, "endpoints": endpoints}
    entry = ServiceEntry.model_validate(identity | common | {"status": summarize_health(endpoints)})
    try:
        return CatalogItem(
            entry, Target(((Origin.parse(address), "machine" if resource.allows_local else "public"),))
        )
    except ValueError:
        return CatalogItem(entry.model_copy(update={"call_problem": "It does not use HTTP."}))


def _list_servers(app: AppDetails) -> list[Component]:
    components = app.revision.components if app.revision else ()
    return [each for each in components if each.ports and each.kind != "job"]


def _describe_component(app: AppDetails, component: Component, around: _Surroundings) -> CatalogItem:
    assert app.revision
    name = app.app.name
    instances = [each for each in app.instances if each.component in component.served_by]
    endpoints = tuple(_describe_instance(each, around) for each in instances)
    is_stopped = not instances and (app.app.status in ("idle", "importing", "stopped") or not component.replicas)
    servers = {each.name for each in _list_servers(app)}
    needed = {
        f"{name}.{edge.to}" for edge in app.revision.edges if edge.from_ == component.name and edge.to in servers
    }
    needed |= {
        f"{each.resource}.{RESOURCE_SUFFIX}"
        for each in around.bindings
        if each.app == name and not each.model and _is_client(component, each)
    }
    port = next((each.port for each in component.ports if each.protocol in ("http", "websocket")), None)
    target = _locate_component(app, instances, (component.name, port), around) if port and instances else None
    if not port:
        problem = "It does not use HTTP."
    elif not instances:
        problem = "It is not running."
    else:
        problem = (
            ""
            if target
            else "It has no published port that this node reaches, and no ready instance on this node's engine."
        )
    entry = ServiceEntry(
        name=f"{name}.{component.name}",
        project=app.app.project,
        kind="component",
        type=component.kind,
        status="stopped" if is_stopped else summarize_health(endpoints),
        source=name,
        endpoints=endpoints,
        dependencies=tuple(sorted(needed)),
        call_problem=problem,
    )
    return CatalogItem(entry, target)


def _is_client(component: Component, binding: ResourceBinding) -> bool:
    """Return whether a component has a variable of a bound resource that has a server."""
    bound = {binding.prefix + each.name for each in binding.env}
    return binding.mount is None and any(each.name in bound for each in component.env)


def _describe_instance(instance: Instance, around: _Surroundings) -> ServiceEndpoint:
    provider = around.providers.get(instance.provider_id)
    if provider and provider.status == "unreachable":
        return ServiceEndpoint(address=instance.name, health="unknown", message="Its provider is unreachable.")
    if instance.state != "running":
        return ServiceEndpoint(address=instance.name, health="unhealthy", message=f"Its state is {instance.state}.")
    states = {
        (e.instance, e.provider_id): e.state for e in around.endpoints.get((instance.app, instance.component), ())
    }
    if states.get((instance.name, instance.provider_id), "active") != "active":
        return ServiceEndpoint(address=instance.name, health="unhealthy", message="It gets no new requests.")
    return ServiceEndpoint(address=instance.name, health="healthy")


def _locate_component(
    app: AppDetails, instances: Sequence[Instance], port: tuple[str, int], around: _Surroundings
) -> Target | None:
    """Return the component's published ports, or else its instances on the local engine.

    Its address at the application's gateway is no option: that accepts only the application's own network, and
    the engine masquerades this machine's connections.
    """
    instances_here = (
        (Origin("http", each.address, port[1]), _APPLICATION)
        for each in around.endpoints.get((app.app.name, port[0]), ())
        if each.state == "active" and each.revision and each.provider_id == around.site.local_provider_id
    )
    origins = tuple(sorted({*_list_published(app, instances, port, around)} or {*instances_here}))
    return Target(origins, host_header=HEALTH_CHECK_HOST) if origins else None


def _list_published(
    app: AppDetails, instances: Sequence[Instance], port: tuple[str, int], around: _Surroundings
) -> Iterator[tuple[Origin, Reach]]:
    served: list[tuple[str, Service | PortBinding, str]] = [
        (s.provider_id, s, s.public_host) for s in app.services if (s.component, s.port) == port
    ]
    running = (each for each in instances if each.state == "running")
    direct = [(i.provider_id, p, "") for i in running for p in i.ports if p.port == port[1]]
    for provider_id, published, public_host in (*served, *direct):
        if not published.host_port or provider_id not in around.providers:
            continue
        info, site = around.providers[provider_id].info, around.site
        is_here = not info.node_id and info.host in _LOOPBACK_HOSTS and info.home in ("", site.node)
        host = public_host or info.host
        own_hosts = {None, host}
        if provider_id == site.local_provider_id:
            host = parse_host_ip(select_listen_address(published.host_ip, site.publish_address)) or host
            own_hosts |= {"127.0.0.1", site.publish_address}
        # A deployer chooses `host_ip`, and must not be able to direct the node to another server with it.
        # The loopback port of another machine would also be some unrelated server of this one.
        if published.host_ip in own_hosts and (is_here or host not in _LOOPBACK_HOSTS):
            with suppress(ValueError):
                reach: Reach = "machine" if is_here else "private"
                yield Origin.parse(f"http://{join_host_port(host, published.host_port)}"), reach
