"""Virtual hosts built for domains, without running Envoy."""

from typing import Any

from iarnet.models.domains import Domain
from iarnet.models.traffic import Route, RouteBackend
from iarnet.traffic.gateway.envoy.config.resources import build_xds_resources
from iarnet.traffic.gateway.envoy.config.virtual_hosts import AppXdsResources, IngressConfig, VirtualHostBuilder
from tests.unit.traffic.gateway.backends import endpoint, service

HOST = "shop.example.org"


def make_builder(*routes: Route, port: int = 0) -> VirtualHostBuilder:
    """Return a builder with one domain, which was added for `port` of a component that has these routes."""
    services = [service("api"), service("canary", 8081)]
    endpoints = [endpoint("api"), endpoint("canary", "127.0.1.2")]
    app_resources = AppXdsResources(
        services, build_xds_resources(services, endpoints, routes, publish_address="127.0.0.2", has_domains=True)
    )
    domain = Domain(host=HOST, app="shop", component="api", port=port, certificate="none")
    return VirtualHostBuilder(IngressConfig("127.0.0.1", 80, 443), {HOST: domain}, {"shop": app_resources})


def actions(virtual_host: Any) -> list[Any]:
    return [route.route for route in virtual_host.routes]


def test_domain_keeps_weighted_routes_and_mirrors() -> None:
    to = (RouteBackend(component="api", weight=90), RouteBackend(component="canary", weight=10))
    builder = make_builder(Route(id="split", app="shop", component="api", to=to, mirror="canary"))
    split, rest = actions(builder.build_https_host(builder.domains[HOST]))
    weights = [(weighted.name, weighted.weight.value) for weighted in split.weighted_clusters.clusters]
    assert weights == [("shop/api/8080/tcp@h1", 90), ("shop/canary/8081/tcp@h1", 10)]
    assert [copy.cluster for copy in split.request_mirror_policies] == ["shop/canary/8081/tcp@h1"]
    assert rest.cluster == "shop/api/8080/tcp@h1"


def test_domain_follows_changed_component_port() -> None:
    builder = make_builder(port=3000)
    assert [each.cluster for each in actions(builder.build_https_host(builder.domains[HOST]))] == [
        "shop/api/8080/tcp@h1"
    ]
