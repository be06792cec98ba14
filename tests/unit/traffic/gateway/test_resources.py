"""Translation of services, endpoints and routes into xDS resources."""

import random
from typing import Any

import pytest
from envoy.extensions.filters.network.http_connection_manager.v3.http_connection_manager_pb2 import (
    HttpConnectionManager,
)
from xds.type.matcher.v3.ip_pb2 import IPMatcher

from iarnet.models.component import OutlierDetection
from iarnet.models.traffic import Endpoint, Route, RouteBackend, Service
from iarnet.traffic.gateway.envoy.config.resources import (
    CLUSTER_TYPE,
    ENDPOINTS_TYPE,
    LISTENER_TYPE,
    ROUTES_TYPE,
    XdsResources,
    build_xds_resources,
)
from tests.unit.traffic.gateway.backends import endpoint, service


def build(*inputs: Service | Endpoint | Route) -> XdsResources:
    return build_xds_resources(
        [x for x in inputs if isinstance(x, Service)],
        [x for x in inputs if isinstance(x, Endpoint)],
        [x for x in inputs if isinstance(x, Route)],
        publish_address="0.0.0.0",
    )


def route(id: str = "r", *to: RouteBackend, **extra: Any) -> Route:
    return Route(
        **{"id": id, "app": "shop", "component": "api", "to": to or (RouteBackend(component="api"),), **extra}
    )


def hosts(built: XdsResources, cluster: str, priority: int = 0) -> list[tuple[str, int, int, int]]:
    """Return the address, port, health status and weight of each endpoint."""
    return [
        (
            host.endpoint.address.socket_address.address,
            host.endpoint.address.socket_address.port_value,
            host.health_status,
            host.load_balancing_weight.value,
        )
        for group in built[ENDPOINTS_TYPE][cluster].endpoints
        if group.priority == priority
        for host in group.lb_endpoints
    ]


def route_order(built: XdsResources, listener: str = "shop/127.0.0.1:8080/tcp") -> list[str]:
    (virtual,) = built[ROUTES_TYPE][listener].virtual_hosts
    return [r.name for r in virtual.routes]


HEALTHY, UNHEALTHY, DRAINING = 1, 2, 3


def test_empty_input_builds_no_resources() -> None:
    assert build() == {CLUSTER_TYPE: {}, ENDPOINTS_TYPE: {}, LISTENER_TYPE: {}, ROUTES_TYPE: {}}


def test_names_are_stable() -> None:
    built = build(
        service(port=8080, host_port=20000),
        service("db", 5432, "tcp", host_port=20001),
        service("dns", 53, "udp", host_port=20000),
        endpoint(revision=3),
        route("r", RouteBackend(component="api", revision=3)),
    )
    clusters = {"shop/api/8080/tcp", "shop/api/8080/tcp@r3", "shop/db/5432/tcp", "shop/dns/53/udp"}
    http = {"shop/127.0.0.1:8080/tcp", "shop/0.0.0.0:20000/tcp"}
    other = {"127.0.0.1:5432/tcp", "0.0.0.0:20001/tcp", "127.0.0.1:53/udp", "0.0.0.0:20000/udp"}
    assert {kind: set(by_name) for kind, by_name in built.items()} == {
        CLUSTER_TYPE: clusters,
        ENDPOINTS_TYPE: clusters,
        LISTENER_TYPE: http | {f"shop/{name}" for name in other},
        ROUTES_TYPE: http,
    }


def test_output_is_independent_of_input_order() -> None:
    inputs = [
        *(service("api", 8080), service("web", 8081), service("web", 80, host_port=20000), service("db", 1, "tcp")),
        *(endpoint(address=f"127.0.1.{n}", revision=n, state="held") for n in (1, 2, 3)),
        *(
            route(
                f"r{n}",
                RouteBackend(component="web"),
                RouteBackend(component="api", revision=n),
                headers={"b": "1", "a": "2"},
            )
            for n in (1, 2, 3)
        ),
    ]

    def serialized() -> dict[str, dict[str, bytes]]:
        return {
            kind: {name: message.SerializeToString(deterministic=True) for name, message in by_name.items()}
            for kind, by_name in build(*inputs).items()
        }

    first = serialized()
    for seed in range(20):
        random.Random(seed).shuffle(inputs)
        assert serialized() == first


def test_endpoints_use_service_port_and_state_health() -> None:
    built = build(
        service(port=8080),
        service("db", 5432, "tcp"),
        endpoint("api", "127.0.1.1", weight=7),
        endpoint("api", "127.0.1.2", state="suspended"),
        endpoint("api", "127.0.1.3", state="draining"),
        endpoint("api", "127.0.1.4", state="held"),
        endpoint("db", "127.0.1.5"),
    )
    assert hosts(built, "shop/api/8080/tcp") == [
        ("127.0.1.1", 8080, HEALTHY, 7),
        ("127.0.1.2", 8080, UNHEALTHY, 100),
        ("127.0.1.3", 8080, DRAINING, 100),
        ("127.0.1.4", 8080, DRAINING, 100),
    ]
    assert hosts(built, "shop/db/5432/tcp") == [("127.0.1.5", 5432, HEALTHY, 100)]


@pytest.mark.parametrize("successor", [(), (endpoint(address="127.0.1.3"),), (endpoint(address="127.0.1.1"),)])
def test_held_endpoint_adds_retry_placeholders(successor: tuple[Endpoint, ...]) -> None:
    inputs = (service(), endpoint(address="127.0.1.1", instance="old", state="held"), endpoint(address="127.0.1.2"))
    built = build(*inputs, *successor)
    waiting = hosts(built, "shop/api/8080/tcp", priority=1)
    assert {(port, health) for _, port, health, _ in waiting} == {(0, HEALTHY)}
    assert len(waiting) > len(hosts(built, "shop/api/8080/tcp"))  # outlier detection ejects up to half
    assert built[ENDPOINTS_TYPE]["shop/api/8080/tcp"].policy.overprovisioning_factor.value >= 100 * 10_000


@pytest.mark.parametrize(
    ("states", "known", "waiting"),
    [
        (("active",), 1, 0),
        (("active", "active"), 3, 0),
        (("active", "draining"), 2, 0),
        (("active", "active", "draining"), 3, 0),
        (("active", "draining", "suspended"), 3, 4),
        (("draining", "draining", "draining"), 3, 0),
    ],
)
def test_ejection_never_leaves_requests_without_a_host(states: tuple[Any, ...], known: int, waiting: int) -> None:
    inputs = [endpoint(address=f"127.0.1.{n}", state=state) for n, state in enumerate(states)]
    built = build(service(), *inputs)
    name = "shop/api/8080/tcp"
    counts = len(hosts(built, name)), len(hosts(built, name, priority=1))
    assert counts == (known, waiting)
    max_ejected = int(built[CLUSTER_TYPE][name].outlier_detection.max_ejection_percent.value / 100 * sum(counts))
    assert states.count("active") > max_ejected or waiting > max_ejected or "active" not in states
    assert max_ejected or states.count("active") < 2
    assert [health for *_, health, _ in hosts(built, name)].count(HEALTHY) == states.count("active")

    with_ejection = build(service(ejection=OutlierDetection(after=3)), *inputs)
    assert (len(hosts(with_ejection, name)), len(hosts(with_ejection, name, priority=1))) == (len(states), 0)


@pytest.mark.parametrize("state", ["suspended", "draining"])
def test_no_retry_placeholders_without_held_endpoint(state: str) -> None:
    built = hosts(build(service(), endpoint(state=state)), "shop/api/8080/tcp")
    assert [health for _, _, health, _ in built] == [UNHEALTHY if state == "suspended" else DRAINING]
    assert hosts(build(service(), endpoint(state=state)), "shop/api/8080/tcp", priority=1) == []
    assert hosts(build(service()), "shop/api/8080/tcp") == []


def test_reused_address_belongs_to_active_endpoint() -> None:
    for names in (("a", "b"), ("b", "a")):
        old, new = (endpoint(instance=name, state=s) for name, s in zip(names, ("held", "active"), strict=True))
        assert hosts(build(service(), old, new), "shop/api/8080/tcp") == [("127.0.1.1", 8080, HEALTHY, 100)]


def test_a_revision_has_only_its_own_endpoints() -> None:
    inputs = [endpoint(address=f"127.0.1.{n}", revision=n) for n in (1, 2)]
    built = build(service(), *inputs, route("r", RouteBackend(component="api", revision=2)))
    assert [address for address, *_ in hosts(built, "shop/api/8080/tcp@r2")] == ["127.0.1.2"]
    assert {f"127.0.1.{n}" for n in (1, 2)} == {address for address, *_ in hosts(built, "shop/api/8080/tcp")}


def test_orders_routes_by_conditions_then_path_length() -> None:
    built = build(
        service(),
        route("a-path", path="/api"),
        route("b-longer", path="/api/v1"),
        route("c-header", headers={"x": "1"}),
        route("d-both", path="/a", headers={"x": "1"}),
        route("e-three", hosts=("h",), cookies={"c": "1"}, headers={"x": "1"}),
        route("f-all"),
    )
    assert route_order(built) == ["e-three", "d-both", "b-longer", "a-path", "c-header", "f-all", ""]


def test_port_0_selects_first_http_port() -> None:
    built = build(
        service("api", 22, "tcp"),
        service("api", 9090),
        service("api", 8080),
        route("r", RouteBackend(component="api"), RouteBackend(component="api", port=9090)),
    )
    assert route_order(built, "shop/127.0.0.1:8080/tcp") == ["r", ""]
    assert route_order(built, "shop/127.0.0.1:9090/tcp") == [""]
    (virtual,) = built[ROUTES_TYPE]["shop/127.0.0.1:8080/tcp"].virtual_hosts
    assert [c.name for c in virtual.routes[0].route.weighted_clusters.clusters] == [
        "shop/api/8080/tcp",
        "shop/api/9090/tcp",
    ]


def test_route_also_applies_to_published_port() -> None:
    built = build(service(host_port=20000), route())
    assert route_order(built, "shop/0.0.0.0:20000/tcp") == ["r", ""]


def test_a_port_with_a_route_is_for_http_only() -> None:
    def chains(*extra: Route) -> list[str]:
        return [c.name for c in build(service(), *extra)[LISTENER_TYPE]["shop/127.0.0.1:8080/tcp"].filter_chains]

    assert chains() == ["http", "tcp"]
    assert chains(route()) == ["http"]


def test_a_changed_route_changes_no_listener() -> None:
    def listeners(path: str) -> Any:
        return build(service(host_port=20000), route(path=path))[LISTENER_TYPE]

    assert listeners("/a") == listeners("/b")


def test_internal_listener_accepts_only_app_subnet() -> None:
    built = build(
        service(subnet="10.210.8.0/24", host_port=20000), service("db", 5432, "tcp", subnet="10.210.8.0/24")
    )
    for name, listener in built[LISTENER_TYPE].items():
        published = "0.0.0.0" in name
        ranges = IPMatcher()
        restricted = listener.filter_chain_matcher.matcher_tree.custom_match.typed_config.Unpack(ranges)
        assert restricted is not published
        allowed = [f"{r.address_prefix}/{r.prefix_len.value}" for m in ranges.range_matchers for r in m.ranges]
        assert allowed == ([] if published else ["10.210.8.0/24"])
        assert listener.filter_chain_matcher.HasField("on_no_match") is published, "other networks could connect"
        assert listener.freebind.value is not published


def test_only_published_listener_appends_client_address() -> None:
    def uses_remote_address(name: str) -> bool:
        manager = HttpConnectionManager()
        chain = build(service(host_port=20000))[LISTENER_TYPE][name].filter_chains[0]
        assert chain.filters[0].typed_config.Unpack(manager)
        return bool(manager.use_remote_address.value)

    assert uses_remote_address("shop/0.0.0.0:20000/tcp")
    assert not uses_remote_address("shop/127.0.0.1:8080/tcp")


@pytest.mark.parametrize(
    "services",
    [
        (service("db", 8080, "tcp"), service("api", 8080)),
        (service("db", 8080, "tcp"), service("mq", 8080, "tcp")),
        (service("api", 8080, host_port=20000), service("web", 80, host_port=20000)),
        (service("api", 8080), service("api", 8080, "grpc")),
        (service("a", 53, "udp"), service("b", 53, "udp")),
    ],
)
def test_rejects_indistinguishable_services_on_one_port(services: tuple[Service, ...]) -> None:
    with pytest.raises(ValueError, match=f"{services[0].component}.*{services[1].component}|is requested by several"):
        build(*services)


@pytest.mark.parametrize(
    "dead_route",
    [
        route(component="apo"),
        route("r", RouteBackend(component="gone")),
        route("r", RouteBackend(component="db")),
        route("r", RouteBackend(component="api", port=81)),
        route("r", RouteBackend(component="api", revision=9)),
        route("r", RouteBackend(component="api", weight=0)),
    ],
)
def test_omits_route_without_backends(dead_route: Route) -> None:
    inputs = (service(), service("db", 5432, "tcp"), endpoint())
    built = build(*inputs, dead_route)
    assert route_order(built) == [""]
    assert built[CLUSTER_TYPE] == build(*inputs)[CLUSTER_TYPE]


def destinations(built: XdsResources, listener: str = "shop/127.0.0.1:8080/tcp") -> dict[str, int]:
    """Return the clusters and weights of the first route. A single cluster has weight 0."""
    action = built[ROUTES_TYPE][listener].virtual_hosts[0].routes[0].route
    return {c.name: c.weight.value for c in action.weighted_clusters.clusters} or {action.cluster: 0}


def test_weight_of_missing_backend_goes_to_the_others() -> None:
    both = (RouteBackend(component="api", weight=90), RouteBackend(component="api", revision=2, weight=10))
    inputs = (service(), endpoint(address="127.0.1.1"), route("r", *both, mirror="gone"))
    assert destinations(build(*inputs)) == {"shop/api/8080/tcp": 0}
    built = build(*inputs, endpoint(address="127.0.1.2", revision=2))
    assert destinations(built) == {"shop/api/8080/tcp": 90, "shop/api/8080/tcp@r2": 10}
    assert not built[ROUTES_TYPE]["shop/127.0.0.1:8080/tcp"].virtual_hosts[0].routes[0].route.request_mirror_policies


@pytest.mark.parametrize("state", ["draining", "held", "suspended"])
def test_routes_drop_revision_before_its_endpoints_drain(state: str) -> None:
    both = (
        RouteBackend(component="api", revision=1, weight=90),
        RouteBackend(component="api", revision=2, weight=10),
    )
    first, second = endpoint(address="127.0.1.1"), endpoint(address="127.0.1.2", revision=2)
    leaving = second.model_copy(update={"state": state})
    known = ([service()], [first, second], [route("r", *both)])
    built = build_xds_resources(*known, publish_address="0.0.0.0", routing_endpoints=[first, leaving])
    assert destinations(built) == {"shop/api/8080/tcp@r1": 0}
    assert hosts(built, "shop/api/8080/tcp@r2") == [("127.0.1.2", 8080, HEALTHY, 100)]
    assert destinations(build(service(), first, leaving, route("r", *both))) == {"shop/api/8080/tcp@r1": 0}
    assert "shop/api/8080/tcp@r2" not in build(service(), first, route("r", *both))[CLUSTER_TYPE], (
        "the revision is gone"
    )


@pytest.mark.parametrize(
    ("retries", "times"), [(None, [240]), (0, [240, 0]), (3, [240, 3])], ids=["default", "none", "some"]
)
def test_route_overrides_retry_count(retries: int | None, times: list[int]) -> None:
    (virtual,) = build(service(), route(retries=retries))[ROUTES_TYPE]["shop/127.0.0.1:8080/tcp"].virtual_hosts
    policies = [virtual.retry_policy, *(r.route.retry_policy for r in virtual.routes)]
    inputs = [policy for policy in policies if policy.retry_on]
    assert [policy.num_retries.value for policy in inputs] == times
    assert {policy.retry_on for policy in inputs} == {"connect-failure,refused-stream,reset-before-request"}


def test_endpoint_change_rebuilds_only_its_load_assignment() -> None:
    def app(*extra: Endpoint) -> XdsResources:
        return build(service(), service(component="web", address="127.0.0.3"), route(headers={"beta": "yes"}), *extra)

    before = app()
    after = app(Endpoint(app="shop", component="api", instance="new", provider_id="local", address="127.0.0.9"))
    rebuilt = [
        (kind, name) for kind, by_name in after.items() for name in by_name if by_name[name] is not before[kind][name]
    ]
    assert rebuilt == [(ENDPOINTS_TYPE, service().name)]


def test_changed_route_with_same_id_is_rebuilt() -> None:
    before, after = (build(service(), route(headers={"beta": value})) for value in ("yes", "no"))
    assert before[ROUTES_TYPE] != after[ROUTES_TYPE]
