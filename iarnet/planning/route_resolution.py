"""Resolution of user-defined routes against the backends that are currently available."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Generic, TypeVar

from iarnet.models.traffic import HTTP_PROTOCOLS, Endpoint, Route, RouteBackend, ServedPort

ServedPortT = TypeVar("ServedPortT", bound=ServedPort)


@dataclass(frozen=True)
class ResolvedRoute(Generic[ServedPortT]):
    """A route with its backends resolved to services.

    Attributes:
        route: The route as the user defined it.
        service: The service whose requests the route matches, or None if it is not served.
        backends: The backends that receive requests. If empty, requests are handled as if the route did not exist.
        draining: Backends that get no new requests but still have instances.
        mirror: The service that receives a copy of each request.
        notes: Which parts of the route are inactive, and why.
    """

    route: Route
    service: ServedPortT | None
    backends: tuple[tuple[ServedPortT, RouteBackend], ...] = ()
    draining: tuple[tuple[ServedPortT, RouteBackend], ...] = ()
    mirror: ServedPortT | None = None
    notes: tuple[str, ...] = ()


class RouteResolver(Generic[ServedPortT]):
    """Resolves the routes of one application on one provider. Without `endpoints`, all services count as running."""

    def __init__(self, services: Iterable[ServedPortT], endpoints: Iterable[Endpoint] | None = None) -> None:
        self._services: dict[str, list[ServedPortT]] = defaultdict(list)
        for service in sorted(services, key=lambda s: s.port):
            if service.protocol in HTTP_PROTOCOLS:
                self._services[service.component].append(service)
        self._has_endpoints = endpoints is not None
        known = list(endpoints or ())
        self._existing = {(e.component, e.revision) for e in known if e.revision}
        self._running = {(e.component, e.revision) for e in known if e.state == "active"}
        # A suspended or held instance returns to its component, but possibly as another revision.
        self._staying = {e.component for e in known if e.state != "draining"}

    def resolve(self, route: Route) -> ResolvedRoute[ServedPortT]:
        """Resolve a route. The weight of an unavailable backend goes to the remaining ones."""
        if (matched := self._find_service(route.component, route.port)) is None:
            return ResolvedRoute(
                route, None, notes=(f"{_format_target(route)} does not serve HTTP: the route is inactive",)
            )
        resolved = [(self._find_service(b.component, b.port), b) for b in route.to]
        available = [(service, b) for service, b in resolved if service and self._is_available(b, route)]
        unavailable = [both for both in resolved if both not in available]
        backends = tuple(available) if any(b.weight for _, b in available) else ()
        draining = tuple(
            (service, b) for service, b in unavailable if service and (b.component, b.revision) in self._existing
        )
        mirror = self._find_service(route.mirror, 0) if route.mirror else None
        notes = _unavailable_notes(route, [b for _, b in unavailable if b.weight], backends)
        if route.mirror and mirror is None:
            notes.append(f"{route.mirror} does not serve HTTP: requests are not mirrored")
        return ResolvedRoute(route, matched, backends, draining, mirror, tuple(notes))

    def _find_service(self, component: str, port: int) -> ServedPortT | None:
        """Find a component's HTTP service. Port 0 selects the one with the lowest port."""
        return next((s for s in self._services.get(component, ()) if port in (0, s.port)), None)

    def _is_available(self, backend: RouteBackend, route: Route) -> bool:
        if not self._has_endpoints:
            return True
        if backend.revision is not None:
            return (backend.component, backend.revision) in self._running
        return backend.component in self._staying or backend.component == route.component


def _unavailable_notes(route: Route, unavailable: Iterable[RouteBackend], others: Sequence[object]) -> list[str]:
    fallback = (
        "its share goes to the other backends"
        if others
        else f"requests go to {route.component}, as if the route did not exist"
    )
    if not any(backend.weight for backend in route.to):
        return [f"every weight is 0: {fallback}"]
    return [f"no HTTP backend is available for {_format_target(b)}: {fallback}" for b in unavailable]


def _format_target(target: Route | RouteBackend) -> str:
    revision = f"@r{target.revision}" if isinstance(target, RouteBackend) and target.revision else ""
    return target.component + (f":{target.port}" if target.port else "") + revision


def broken_route_notes(
    routes: Sequence[Route], before: Sequence[ServedPort], after: Sequence[ServedPort]
) -> list[str]:
    """Return notes about the routes that lose a backend when the served ports change from `before` to `after`."""
    old, new = RouteResolver(before), RouteResolver(after)
    return [
        f"route {route.id}: {note}"
        for route in routes
        for note in new.resolve(route).notes
        if note not in old.resolve(route).notes
    ]
