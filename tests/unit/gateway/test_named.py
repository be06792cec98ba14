"""What is made of domains, without Envoy."""

from typing import Any

from iarnet.gateway.envoy.config.resources import resources
from iarnet.gateway.envoy.config.virtual_hosts import Hosts, Led, Ports
from iarnet.models.domains import Domain
from iarnet.models.traffic import Backend, Route
from tests.unit.gateway.instances import endpoint, service

HOST = "shop.example.org"


def hosts(*routes: Route, port: int = 0) -> Hosts:
    """With one domain, of a component that has these routes, given when it had this port."""
    services = [service("api"), service("canary", 8081)]
    endpoints = [endpoint("api"), endpoint("canary", "127.0.1.2")]
    led = Led(services, resources(services, endpoints, routes, publish_address="127.0.0.2", named=True))
    domain = Domain(host=HOST, app="shop", component="api", port=port, certificate="none")
    return Hosts(Ports("127.0.0.1", 80, 443), {HOST: domain}, {"shop": led})


def actions(made: Any) -> list[Any]:
    return [route.route for route in made.routes]


def test_a_split_route_holds_for_a_name_with_its_shares() -> None:
    to = (Backend(component="api", weight=90), Backend(component="canary", weight=10))
    found = hosts(Route(id="split", app="shop", component="api", to=to, mirror="canary"))
    split, rest = actions(found.over_https(found.domains[HOST]))
    shares = [(share.name, share.weight.value) for share in split.weighted_clusters.clusters]
    assert shares == [("shop/api/8080/tcp@h1", 90), ("shop/canary/8081/tcp@h1", 10)]
    assert [copy.cluster for copy in split.request_mirror_policies] == ["shop/canary/8081/tcp@h1"]
    assert rest.cluster == "shop/api/8080/tcp@h1"


def test_a_name_outlives_the_port_that_its_component_had() -> None:
    found = hosts(port=3000)
    assert [each.cluster for each in actions(found.over_https(found.domains[HOST]))] == ["shop/api/8080/tcp@h1"]
