"""An app's traffic configuration as one gateway sees it, and the documents from which it is derived."""

from collections.abc import Mapping, Sequence
from typing import Self

from pydantic import Field

from iarnet.models.base import AppName, Value
from iarnet.models.domains import ServedDomain
from iarnet.models.firewall import AppLink, FirewallRule, find_allowed_sources
from iarnet.models.traffic import HTTP_PROTOCOLS, Endpoint, Route, Service
from iarnet.models.tunnels import AppTunnels

BORROWED_APP_PREFIX = "lease-"
_IMPORT_SEPARATOR = "@"


class AppMesh(Value):
    """The gateways of an app that spans several, and the providers among them that the controller can't reach."""

    tunnels: AppTunnels
    lost: tuple[str, ...] = ()


class AppTraffic(Value):
    """An app's traffic configuration on one provider.

    Attributes:
        endpoints: The endpoints on this provider.
        imported: The endpoints on other providers, named by `imported_name`.
        tunnels: The app's gateways, if it has several.
        links: The listeners in the networks of other apps that may reach this one.
        is_ingress_only: The app does not run here. Its services have no listeners, and only its domains use them.
    """

    services: tuple[Service, ...] = ()
    endpoints: tuple[Endpoint, ...] = ()
    routes: tuple[Route, ...] = ()
    imported: tuple[Endpoint, ...] = ()
    tunnels: AppTunnels | None = None
    links: tuple[AppLink, ...] = ()
    is_ingress_only: bool = False

    @property
    def all_endpoints(self) -> tuple[Endpoint, ...]:
        """The endpoints on all providers."""
        return (*self.endpoints, *self.imported)

    def can_reach(self, endpoint: Endpoint, working: Mapping[str, set[str]]) -> bool:
        """Return whether tunnels lead to all services of an imported endpoint. TCP and UDP have separate tunnels.

        `working` holds the transports whose tunnels work, by provider ID.
        """
        needed = {service.transport for service in self.services if endpoint.serves(service)}
        return endpoint.provider_id in working and needed <= working[endpoint.provider_id]

    def is_backend(self, component: str) -> bool:
        """Return whether a component's instances serve the port of another one, by their role."""
        return any(component in service.backends.components for service in self.services if service.backends)

    def list_replaced_by(self, component: str) -> set[str]:
        """Return the components whose held endpoints an instance of `component` replaces."""
        return {component, *(service.component for service in self.services if component in service.served_by)}

    def with_endpoint(self, endpoint: Endpoint) -> Self:
        """Return a copy with one of this provider's endpoints added or replaced, in the store's order."""
        others = (e for e in self.endpoints if e.instance != endpoint.instance)
        return self.model_copy(update={"endpoints": tuple(sorted([endpoint, *others], key=lambda e: e.instance))})

    def before_drain(self, before: "AppTraffic") -> Self:
        """Return a copy in which the endpoints that start to drain still have the state that they had `before`."""
        previous = {endpoint.instance: endpoint for endpoint in before.all_endpoints}

        def restore(endpoints: Sequence[Endpoint]) -> tuple[Endpoint, ...]:
            return tuple(previous.get(e.instance, e) if e.state in ("draining", "held") else e for e in endpoints)

        return self.model_copy(update={"endpoints": restore(self.endpoints), "imported": restore(self.imported)})


class BorrowedTraffic(Value):
    """The validated configuration of another node's app on one of this node's gateways.

    Attributes:
        name: The app's name on this node. `traffic` uses it throughout.
        epoch: The app's epoch when its controller sent the configuration.
        version: Orders the configurations of one epoch.
        origin_id: The node that first deployed the app.
        app: The app's name on its controller.
        controller_id: The node that sent the configuration.
        is_from_admin: Its controller is an admin node.
        inherited_links: The rule IDs of the bindings' links that only an earlier controller has requested.
    """

    name: AppName
    provider_id: str
    epoch: int = Field(ge=0)
    version: int = Field(ge=0)
    traffic: AppTraffic
    origin_id: str = ""
    app: str = ""
    controller_id: str = ""
    is_from_admin: bool = False
    inherited_links: tuple[str, ...] = ()
    domains: tuple[ServedDomain, ...] = ()


def imported_name(endpoint: Endpoint) -> str:
    """Return an endpoint's name on other gateways. During a migration, two providers run the same instance name."""
    return f"{endpoint.instance}{_IMPORT_SEPARATOR}{endpoint.provider_id}"


def original_name(name: str) -> str:
    """Return the instance name of an endpoint, whether or not it is imported."""
    return name.partition(_IMPORT_SEPARATOR)[0]


def restrict_services(services: Sequence[Service], rules: Sequence[FirewallRule]) -> list[Service]:
    """Return an app's services with the `allowed_sources` that its firewall rules give them."""
    found = ((each, find_allowed_sources(rules, each.component, each.port)) for each in services)
    return [
        s if s.allowed_sources == cidrs else s.model_copy(update={"allowed_sources": cidrs}) for s, cidrs in found
    ]


def select_traffic(
    provider_id: str,
    services: Sequence[Service],
    endpoints: Sequence[Endpoint],
    routes: Sequence[Route],
    mesh: AppMesh | None,
) -> AppTraffic:
    """Derive one provider's configuration from an app's services and endpoints on all providers."""
    own_services = tuple(s for s in services if s.provider_id == provider_id)
    own_endpoints = tuple(e for e in endpoints if e.provider_id == provider_id)
    if mesh is None or mesh.tunnels.find(provider_id) is None:
        return AppTraffic(services=own_services, endpoints=own_endpoints, routes=tuple(routes))
    imported = _import_endpoints(provider_id, services, endpoints, mesh)
    if not own_services:
        return AppTraffic(
            services=_copy_services(services, provider_id, mesh),
            routes=tuple(routes),
            imported=tuple(endpoint.model_copy(update={"undeclared_ports": ()}) for endpoint in imported),
            tunnels=mesh.tunnels,
            is_ingress_only=True,
        )
    return AppTraffic(
        services=own_services, endpoints=own_endpoints, routes=tuple(routes), imported=imported, tunnels=mesh.tunnels
    )


def _copy_services(services: Sequence[Service], provider_id: str, mesh: AppMesh) -> tuple[Service, ...]:
    """Copy the HTTP services of one provider, because only there are their addresses distinct."""
    source = min((s.provider_id for s in services), key=lambda id: (id in mesh.lost, id), default="")
    changes = {"provider_id": provider_id, "host_port": None}
    return tuple(
        s.model_copy(update=changes) for s in services if s.provider_id == source and s.protocol in HTTP_PROTOCOLS
    )


def _import_endpoints(
    provider_id: str, services: Sequence[Service], endpoints: Sequence[Endpoint], mesh: AppMesh
) -> tuple[Endpoint, ...]:
    """Return the instances on other participants. Each gateway has its own endpoints for external servers.

    The endpoints of a lost provider stay in use while their component has no other: the gateways may still reach a
    provider that the controller can't.
    """
    instances = [e for e in endpoints if e.revision is not None and mesh.tunnels.find(e.provider_id)]
    available = {e.component for e in instances if e.state == "active" and e.provider_id not in mesh.lost}
    available |= {s.component for s in services if s.backends and not available.isdisjoint(s.served_by)}
    return tuple(
        e.model_copy(update={"instance": imported_name(e)})
        for e in instances
        if e.provider_id != provider_id and not (e.provider_id in mesh.lost and e.component in available)
    )
