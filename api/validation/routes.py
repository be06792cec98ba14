"""Validation of routes and external endpoints, so that invalid ones never reach the store or the gateway."""

from collections.abc import Iterable
from ipaddress import IPv4Address, IPv6Address, ip_network

from api.views.apps import find_latest_analysis, load_current_revision
from iarnet.errors import Conflict, Forbidden, InvalidInput
from iarnet.models.access import Principal
from iarnet.models.component import Component
from iarnet.models.traffic import Endpoint, Route, RouteBackend, Service
from iarnet.runtime.ssrf_guard import classify_address, describe_forbidden, extract_embedded_ipv4
from iarnet.store.base import Store
from iarnet.traffic.validation import check_duplicate_routes, resolve_route


async def validate_route(store: Store, route: Route) -> Route:
    """Validate a route and return it with explicit ports, since services don't record which port is first.

    Raises `NotFound` (for the application), `InvalidComponent`, `InvalidInput` or `Conflict`.
    """
    found = resolve_route(await load_components(store, route.app), route)
    _check_revisions(route.to, await store.traffic.list_endpoints(route.app))
    check_duplicate_routes(found, await store.traffic.list_routes(route.app))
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
