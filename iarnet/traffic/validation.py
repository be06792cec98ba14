"""The checks of domains, routes and firewall rules that the API and `iarnet.yaml` share."""

from collections.abc import Iterable, Mapping
from typing import TypeVar

from iarnet.analysis.component_names import did_you_mean
from iarnet.errors import Conflict, InvalidComponent, InvalidInput
from iarnet.models.component import Component
from iarnet.models.domains import Domain, derive_wildcard
from iarnet.models.firewall import FirewallRuleSpec
from iarnet.models.traffic import HTTP_PROTOCOLS, Route, RouteSpec

_Route = TypeVar("_Route", Route, RouteSpec)


def require_component(components: Mapping[str, Component], name: str, where: str) -> Component:
    """Return the named component. Raises `InvalidComponent`."""
    if name not in components:
        raise InvalidComponent(f"Unknown component {name!r}.", where=where, hint=did_you_mean(name, components))
    return components[name]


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


def check_duplicate_routes(route: Route, others: Iterable[Route]) -> None:
    """Raise `Conflict` if another route matches the same requests."""
    duplicate = next((o for o in others if o.id != route.id and _overlaps(o, route)), None)
    if duplicate:
        hint = f"Remove it first with `iarnet domains routes rm {duplicate.id}`."
        raise Conflict(f"Route {duplicate.id!r} already matches the same requests.", where=duplicate.id, hint=hint)


def resolve_route(components: Mapping[str, Component], route: _Route) -> _Route:
    """Return a route with explicit ports. Raises `InvalidComponent` or `InvalidInput`."""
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
    return route.model_copy(update={"port": port, "to": to})


def check_domain_redirect(domains: Iterable[Domain], host: str, to: str | None) -> None:
    """Raise `InvalidInput` if the redirect target is a wildcard or would create a loop."""
    if to is None:
        return
    if to.startswith("*."):
        raise InvalidInput(
            f"The redirect target {to} is a wildcard.", where="redirect_to", hint="Specify a single domain."
        )
    seen, next_ = {host}, to
    known = {d.host: d for d in domains}
    while next_ not in seen:
        seen.add(next_)
        domain = known.get(next_) or known.get(derive_wildcard(next_))
        if domain is None or domain.redirect_to is None:
            break
        next_ = domain.redirect_to
    else:
        raise InvalidInput(
            f"Redirecting {host} would create a redirect loop.",
            where="redirect_to",
            hint="Redirect to the final domain.",
        )
    if host == derive_wildcard(to) and to not in known:
        hint = f"Add {to} as a separate domain first."
        raise InvalidInput(
            f"{to} matches {host}, which would create a redirect loop.", where="redirect_to", hint=hint
        )


def resolve_rule_subject(components: Mapping[str, Component], app: str, spec: FirewallRuleSpec) -> FirewallRuleSpec:
    """Check a rule's component and port, and fill in the port of an `allow-app` rule.

    Raises:
        InvalidComponent: The component does not exist.
        InvalidInput: The port does not exist or is ambiguous, or the application is its own source.
    """
    if spec.source_app == app:
        hint = "Name another application. The components of one application already reach each other."
        raise InvalidInput(f"{app} cannot be the source of its own rule.", where="source_app", hint=hint)
    if not spec.component:
        return spec
    component = require_component(components, spec.component, "component")
    ports = sorted({port.port for port in component.ports})
    if not ports:
        hint = f"Declare one with `--set {component.name}.port=PORT`, or choose another component."
        raise InvalidInput(f"{component.name} has no ports.", where="component", hint=hint)
    hint = f"Choose one of its ports: {', '.join(map(str, ports))}. Host ports are not used in rules."
    if spec.port and spec.port not in ports:
        raise InvalidInput(f"{component.name} has no port {spec.port}.", where="port", hint=hint)
    if spec.kind != "allow-app" or spec.port:
        return spec
    if len(ports) > 1:
        raise InvalidInput(f"{component.name} has several ports.", where="port", hint=hint)
    return spec.model_copy(update={"port": ports[0]})


def _overlaps(one: Route, other: Route) -> bool:
    """Return whether some request matches both routes with equal specificity."""
    hosts = set(one.hosts) & set(other.hosts) or not (one.hosts or other.hosts)
    return bool(hosts) and _conditions(one) == _conditions(other)


def _conditions(route: Route) -> tuple[object, ...]:
    headers = {name.lower(): value for name, value in route.headers.items()}
    return route.component, route.port, route.path.rstrip("/"), headers, route.cookies
