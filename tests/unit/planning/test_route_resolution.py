"""Route resolution when some backends are unavailable."""

from typing import Any

import pytest

from iarnet.models.traffic import Endpoint, EndpointState, Route, RouteBackend, ServedPort
from iarnet.planning.route_resolution import ResolvedRoute, RouteResolver

WEB = ServedPort(component="web", port=80)
API = ServedPort(component="api", port=8080)
DB = ServedPort(component="db", port=5432, protocol="tcp")


def endpoint(component: str, revision: int | None = 1, state: EndpointState = "active") -> Endpoint:
    fields = {"app": "shop", "provider_id": "p", "address": "10.210.8.2"}
    return Endpoint(**fields, component=component, instance=f"{component}-{revision}", revision=revision, state=state)


def route(*to: RouteBackend, **more: Any) -> Route:
    return Route(**{"id": "r", "app": "shop", "component": "web", "to": to} | more)


def resolve(route: Route, *available: ServedPort | Endpoint) -> ResolvedRoute[ServedPort]:
    endpoints = [x for x in available if isinstance(x, Endpoint)]
    return RouteResolver([x for x in available if isinstance(x, ServedPort)], endpoints).resolve(route)


def shares(found: ResolvedRoute[ServedPort]) -> dict[tuple[str, int | None], int]:
    return {(port.component, backend.revision): backend.weight for port, backend in found.backends}


def test_all_available_backends_get_their_share() -> None:
    both = (RouteBackend(component="web", weight=9), RouteBackend(component="api", revision=2, weight=1))
    found = resolve(route(*both, mirror="api"), WEB, API, endpoint("web"), endpoint("api", 2))
    assert (found.service, found.mirror, found.notes) == (WEB, API, ())
    assert shares(found) == {("web", None): 9, ("api", 2): 1}


@pytest.mark.parametrize(
    ("unavailable", "label"),
    [
        (RouteBackend(component="api", revision=3), "api@r3"),
        (RouteBackend(component="api", revision=2), "api@r2"),
        (RouteBackend(component="api", port=81), "api:81"),
        (RouteBackend(component="db"), "db"),
        (RouteBackend(component="old"), "old"),
    ],
)
def test_share_of_unavailable_backend_goes_to_others(unavailable: RouteBackend, label: str) -> None:
    available = (WEB, API, DB, endpoint("web"), endpoint("api", 1), endpoint("api", 2, "suspended"), endpoint("db"))
    found = resolve(route(RouteBackend(component="web"), unavailable), *available)
    assert shares(found) == {("web", None): 100}
    assert found.notes == (f"no HTTP backend is available for {label}: its share goes to the other backends",)
    only_backend = resolve(route(unavailable), *available)
    assert (only_backend.service, only_backend.backends) == (WEB, ())
    assert only_backend.notes == (
        f"no HTTP backend is available for {label}: requests go to web, as if the route did not exist",
    )


def test_zero_weight_backend_takes_over_nothing() -> None:
    rest = RouteBackend(component="web", weight=0)
    found = resolve(route(rest, RouteBackend(component="api", revision=2)), WEB, API, endpoint("web"))
    assert found.backends == ()
    assert len(found.notes) == 1
    assert resolve(route(rest), WEB, endpoint("web")).notes == (
        "every weight is 0: requests go to web, as if the route did not exist",
    )
    without = resolve(
        route(RouteBackend(component="web"), RouteBackend(component="api", weight=0)), WEB, endpoint("web")
    )
    assert (shares(without), without.notes) == ({("web", None): 100}, ())


@pytest.mark.parametrize(
    ("state", "stays"), [("active", True), ("suspended", True), ("held", True), ("draining", False)]
)
def test_restarting_or_replaced_component_keeps_its_share(state: EndpointState, stays: bool) -> None:
    found = resolve(
        route(RouteBackend(component="web"), RouteBackend(component="api")), WEB, API, endpoint("api", 1, state)
    )
    assert (("api", None) in shares(found)) is stays
    assert ("web", None) in shares(found), "the route's own component is always a backend"


def test_route_of_unserved_component_is_inactive() -> None:
    found = resolve(route(RouteBackend(component="web")), API)
    assert (found.service, found.backends) == (None, ())
    assert found.notes == ("web does not serve HTTP: the route is inactive",)


def test_unavailable_mirror_is_dropped() -> None:
    found = resolve(route(RouteBackend(component="web"), mirror="audit"), WEB, endpoint("web"))
    assert (found.mirror, shares(found)) == (None, {("web", None): 100})
    assert found.notes == ("audit does not serve HTTP: requests are not mirrored",)


def test_without_endpoints_all_served_backends_count() -> None:
    both = route(RouteBackend(component="api", revision=7), RouteBackend(component="old"))
    found = RouteResolver([WEB, API]).resolve(both)
    assert [backend.component for _, backend in found.backends] == ["api"]
    assert found.notes == ("no HTTP backend is available for old: its share goes to the other backends",)
