"""Read models of gateway endpoints and routes."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import Literal

from pydantic import Field

from iarnet.models.base import AppName, ComponentName, Value
from iarnet.models.component import CircuitBreakerLimits, OutlierDetection
from iarnet.models.listen_address import join_host_port
from iarnet.models.traffic import (
    CircuitBreakerStatus,
    Endpoint,
    EndpointLoad,
    EndpointState,
    PortProtocol,
    RecentTraffic,
    Route,
    RouteBackend,
    Service,
)
from iarnet.planning.route_resolution import ResolvedRoute, RouteResolver

_NATIVE_NOTE = "served by a Kubernetes Service, which has no traffic statistics unless it leads to a gateway pod"
EXTERNAL_ENDPOINT_PREFIX = "external-"


class EndpointPort(Value):
    """A port of an endpoint, with its protocol."""

    port: int
    protocol: PortProtocol


class EndpointView(Value):
    """Status of an endpoint.

    Deployments don't manage `external` endpoints. `load` and `health` come from the gateway, if it is available. An
    `ejected` endpoint failed too often and temporarily receives no traffic.
    """

    instance: str = Field(examples=["iarnet-shop-api-r2-0"])
    app: AppName
    component: ComponentName
    provider_id: str
    revision: int | None
    address: str = Field(examples=["10.210.8.3"])
    ports: tuple[EndpointPort, ...]
    weight: int
    state: EndpointState
    health: Literal["healthy", "unhealthy", "ejected", "unknown"]
    external: bool
    load: EndpointLoad | None = None


class RouteView(Value):
    """Status of a route.

    Deployments create a `derived` route for every port that the gateway serves; users add the others. `inside` is the
    address that other components call, `listens` is the gateway's listener for it, and `published` is the public
    address. All three are empty while the component is not served. `notes` explain which parts are skipped or
    unreachable.

    Derived routes have their component's `limits` and `ejection`; `full` lists the limits currently reached, and
    `refused_total` counts the resulting rejections. `traffic` is set for user-defined routes that have had traffic,
    which also counts toward the component.
    """

    id: str = Field(examples=["orders-canary", "shop/api/8080/tcp"])
    app: AppName
    component: ComponentName
    port: int
    protocol: PortProtocol | None
    derived: bool
    hosts: tuple[str, ...] = ()
    path: str = ""
    headers: dict[str, str] = {}
    cookies: dict[str, str] = {}
    to: tuple[RouteBackend, ...]
    mirror: ComponentName | None = None
    timeout_s: float | None = None
    retries: int | None = None
    provider_id: str = ""
    inside: str = Field(default="", examples=["api:8080"])
    listens: str = Field(default="", examples=["10.210.8.1:8080"])
    published: str = Field(default="", examples=["localhost:20000"])
    limits: CircuitBreakerLimits | None = None
    ejection: OutlierDetection | None = None
    full: tuple[str, ...] = Field(default=(), examples=[["requests"]])
    refused_total: int | None = None
    notes: tuple[str, ...] = ()
    traffic: RecentTraffic | None = None


def build_endpoint_views(
    endpoints: Iterable[Endpoint], services: Sequence[Service], loads: Mapping[str, EndpointLoad]
) -> list[EndpointView]:
    """Build endpoint views. `loads` is keyed by instance name."""
    return [_endpoint_view(e, services, loads.get(e.instance)) for e in endpoints]


def build_route_views(
    routes: Iterable[Route],
    services: Sequence[Service],
    endpoints: Iterable[Endpoint],
    hosts: Mapping[str, str],
    breakers: Mapping[str, CircuitBreakerStatus],
    bind_errors: Mapping[str, str],
) -> list[RouteView]:
    """Build route views, sorted by component with derived routes first.

    `hosts` maps provider IDs to hostnames. `breakers` and `bind_errors` are keyed by service name.
    """
    resolvers = _build_resolvers(services, endpoints)
    added = [_user_route_view(_resolve_route(route, resolvers[route.app]), hosts) for route in routes]
    found = [_derived_route_view(s, hosts, breakers.get(s.name), bind_errors.get(s.name)) for s in services] + added
    return sorted(found, key=lambda r: (r.app, r.component, not r.derived, r.id, r.provider_id))


def _build_resolvers(
    services: Iterable[Service], endpoints: Iterable[Endpoint]
) -> dict[str, list[RouteResolver[Service]]]:
    """Return each application's route resolvers, one per provider."""
    services_by_key: dict[tuple[str, str], list[Service]] = defaultdict(list)
    endpoints_by_key: dict[tuple[str, str], list[Endpoint]] = defaultdict(list)
    for service in services:
        services_by_key[service.app, service.provider_id].append(service)
    for endpoint in endpoints:
        endpoints_by_key[endpoint.app, endpoint.provider_id].append(endpoint)
    found: dict[str, list[RouteResolver[Service]]] = defaultdict(list)
    for (app, provider_id), served in services_by_key.items():
        found[app].append(RouteResolver(served, endpoints_by_key[app, provider_id]))
    return found


def _resolve_route(route: Route, resolvers: Iterable[RouteResolver[Service]]) -> ResolvedRoute[Service]:
    """Resolve a route on the provider that serves its component. A stopped application yields no notes."""
    candidates = [each.resolve(route) for each in resolvers]
    return next(
        (resolved for resolved in candidates if resolved.service),
        candidates[0] if candidates else ResolvedRoute(route, None),
    )


def _user_route_view(resolved: ResolvedRoute[Service], hosts: Mapping[str, str]) -> RouteView:
    addresses = _service_addresses(resolved.service, hosts) if resolved.service else {"protocol": None}
    return RouteView(derived=False, notes=resolved.notes, **resolved.route.model_dump(), **addresses)


def _endpoint_view(endpoint: Endpoint, services: Iterable[Service], load: EndpointLoad | None) -> EndpointView:
    key = (endpoint.app, endpoint.component, endpoint.provider_id)
    own = [s for s in services if (s.app, s.component, s.provider_id) == key]
    return EndpointView(
        **endpoint.model_dump(exclude={"declared_ports", "undeclared_ports"}),
        ports=tuple(EndpointPort(port=s.port, protocol=s.protocol) for s in own),
        health=_health(load),
        external=endpoint.instance.startswith(EXTERNAL_ENDPOINT_PREFIX),
        load=load,
    )


def _health(load: EndpointLoad | None) -> Literal["healthy", "unhealthy", "ejected", "unknown"]:
    if load is None:
        return "unknown"
    return "healthy" if load.healthy else "ejected" if load.ejected else "unhealthy"


def _derived_route_view(
    service: Service, hosts: Mapping[str, str], breaker: CircuitBreakerStatus | None, bind_error: str | None
) -> RouteView:
    return RouteView(
        **service.model_dump(include={"app", "component", "port", "limits", "ejection"}),
        **(breaker.model_dump(exclude={"service"}) if breaker else {}),
        id=service.name,
        derived=True,
        to=(RouteBackend(component=service.component, port=service.port),),
        notes=tuple(filter(None, (bind_error, _NATIVE_NOTE if service.is_native else ""))),
        **_service_addresses(service, hosts),
    )


def _service_addresses(service: Service, hosts: Mapping[str, str]) -> dict[str, object]:
    host = service.host_ip or service.public_host or hosts.get(service.provider_id) or "localhost"
    return {
        "protocol": service.protocol,
        "provider_id": service.provider_id,
        "inside": f"{service.component}:{service.port}",
        "listens": join_host_port(service.address, service.port),
        "published": join_host_port(host, service.host_port) if service.host_port else "",
    }
