"""Validation of routes and external endpoints, so that invalid ones never reach the store or the gateway."""

from collections.abc import Iterable, Mapping
from ipaddress import IPv4Address, IPv6Address, ip_network

from api.views.apps import find_latest_analysis, load_current_revision
from iarnet.analysis.component_names import did_you_mean
from iarnet.errors import Conflict, Forbidden, InvalidComponent, InvalidInput
from iarnet.models.access import Principal
from iarnet.models.component import Component
from iarnet.models.traffic import HTTP_PROTOCOLS, Endpoint, Route, RouteBackend, Service
from iarnet.runtime.ssrf_guard import classify_address, describe_forbidden, extract_embedded_ipv4
from iarnet.store.base import Store


async def validate_route(store: Store, route: Route) -> Route:
    """Validate a route and return it with explicit ports, since services don't record which port is first.

    Raises `NotFound` (for the application), `InvalidComponent`, `InvalidInput` or `Conflict`.
    """
    components = await load_components(store, route.app)
    port = resolve_route_port(components, route.component, route.port, "component")
    to = tuple(
        b.model_copy(update={"port": resolve_route_port(components, b.component, b.port, "to")}) for b in route.to
    )
    if route.mirror:
        resolve_route_port(components, route.mirror, 0, "mirror")
    if not sum(backend.weight for backend in route.to):
        raise InvalidInput(
            "The backend weights add up to 0.", where="to", hint="Give at least one backend a positive weight."
        )
    _check_revisions(route.to, await store.traffic.list_endpoints(route.app))
    found = route.model_copy(update={"port": port, "to": to})
    _check_duplicates(found, await store.traffic.list_routes(route.app))
    return found


async def load_components(store: Store, app: str) -> dict[str, Component]:
    """Return the components of the current revision or, before the first one, of the latest analysis.

    Raises `NotFound` or `Conflict`.
    """
    state = await store.apps.get(app)
    source = await load_current_revision(store, state) or await find_latest_analysis(store, state)
    if source is None:
        hint = f"iarnet deploy {app}"
        raise Conflict(f"Application {app!r} has no components yet.", where=app, hint=hint)
    return {component.name: component for component in source.components}


def require_component(components: Mapping[str, Component], name: str, where: str) -> Component:
    """Return the named component. Raises `InvalidComponent`."""
    if name not in components:
        raise InvalidComponent(f"Unknown component {name!r}.", where=where, hint=did_you_mean(name, components))
    return components[name]


def check_external_address(
    address: IPv4Address | IPv6Address, services: Iterable[Service], app: str, network_pool: str
) -> None:
    """Raise `InvalidInput` for an address that points at this host or bypasses application isolation."""
    address = extract_embedded_ipv4(address) or address
    if address.is_loopback or describe_forbidden(address):
        hint = "Use a unicast address that the gateway can reach over the network."
        raise InvalidInput(f"{address} is not an external address.", where="address", hint=hint)
    inside = next((s for s in services if address in ip_network(s.subnet, strict=False)), None)
    if inside:
        hint = "Deployed instances become endpoints automatically."
        owner = f"application {app!r}" if inside.app == app else "another application"
        raise InvalidInput(f"{address} is in the network of {owner}.", where="address", hint=hint)
    # Tasks, applications without ports and networks that are created later have no service.
    if address in ip_network(network_pool):
        hint = "Use the address of a server that IARNet does not manage."
        raise InvalidInput(f"{address} belongs to docker.network_pool.", where="address", hint=hint)


def authorize_external_address(principal: Principal, address: IPv4Address | IPv6Address) -> None:
    """Raise `Forbidden` for an address that is not public, unless the principal may manage all projects' traffic.

    The gateway connects from the host, so it reaches every container there, whichever network that is in.
    """
    if classify_address(address) != "public" and not principal.is_allowed("traffic.write"):
        message = f"{address} is a private address or the node's own, which needs traffic.write in all projects."
        raise Forbidden(message, where="address", hint="Ask an operator of all projects to add the endpoint.")


def resolve_route_port(components: Mapping[str, Component], name: str, number: int, where: str) -> int:
    """Resolve a route's port; 0 means the first HTTP, gRPC or WebSocket port. Raises `InvalidComponent`."""
    ports = require_component(components, name, where).ports
    routable = [p.port for p in ports if p.protocol in HTTP_PROTOCOLS]
    found = next((port for port in routable if number in (0, port)), None)
    if found is not None:
        return found
    protocols = ", ".join(f"port {p.port} is {p.protocol}" for p in ports) or "it has no ports"
    message = f"Component {name!r} has no routable port" + (f" {number}." if number else ".")
    hint = (
        f"Routable ports: {', '.join(map(str, routable))}."
        if routable
        else f"Only {', '.join(HTTP_PROTOCOLS)} can be routed; {protocols}."
    )
    raise InvalidComponent(message, where=where, hint=hint)


def _check_revisions(backends: Iterable[RouteBackend], endpoints: Iterable[Endpoint]) -> None:
    """Reject weighted backends whose revision has no endpoints, because their requests would fail."""
    running = {(e.component, e.revision) for e in endpoints if e.revision}
    for backend in backends:
        if backend.revision is None or not backend.weight or (backend.component, backend.revision) in running:
            continue
        numbers = sorted(number for component, number in running if component == backend.component)
        message = f"No instance of {backend.component!r} runs revision r{backend.revision}."
        hint = (
            f"Running revisions: {', '.join(f'r{n}' for n in numbers)}."
            if numbers
            else "Deploy it first, or set its weight to 0."
        )
        raise Conflict(message, where="to", hint=hint)


def _check_duplicates(route: Route, others: Iterable[Route]) -> None:
    duplicate = next((o for o in others if o.id != route.id and _overlaps(o, route)), None)
    if duplicate:
        hint = f"Remove it first with `iarnet domains routes rm {duplicate.id}`."
        raise Conflict(f"Route {duplicate.id!r} already matches the same requests.", where=duplicate.id, hint=hint)


def _overlaps(one: Route, other: Route) -> bool:
    """Return whether some request matches both routes with equal specificity."""
    hosts = set(one.hosts) & set(other.hosts) or not (one.hosts or other.hosts)
    return bool(hosts) and _conditions(one) == _conditions(other)


def _conditions(route: Route) -> tuple[object, ...]:
    headers = {name.lower(): value for name, value in route.headers.items()}
    return route.component, route.port, route.path.rstrip("/"), headers, route.cookies
