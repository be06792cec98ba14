"""An app's traffic configuration on one gateway."""

import pytest

from iarnet.models.app_traffic import AppTraffic
from iarnet.models.traffic import Endpoint, PortProtocol, Service


def build_service(component: str, port: int, protocol: PortProtocol) -> Service:
    return Service(
        app="shop",
        component=component,
        port=port,
        protocol=protocol,
        provider_id="a",
        address="10.0.0.2",
        subnet="10.0.0.0/24",
    )


@pytest.mark.parametrize(
    ("component", "declared_ports", "working", "expected"),
    [
        ("dns", (53, 8080), {"b": {"tcp", "udp"}}, True),
        ("dns", (53, 8080), {"b": {"tcp"}}, False),
        ("dns", (53, 8080), {"b": {"udp"}}, False),
        ("dns", (53, 8080), {"c": {"tcp", "udp"}}, False),
        ("dns", (8080,), {"b": {"tcp"}}, True),
        ("web", (80,), {"b": {"tcp"}}, True),
        ("web", (81,), {}, False),
    ],
)
def test_an_imported_endpoint_needs_the_tunnels_of_its_own_services(
    component: str, declared_ports: tuple[int, ...], working: dict[str, set[str]], expected: bool
) -> None:
    services = (build_service("dns", 53, "udp"), build_service("dns", 8080, "http"), build_service("web", 80, "http"))
    endpoint = Endpoint(
        app="shop",
        component=component,
        instance="remote",
        provider_id="b",
        address="10.1.0.2",
        declared_ports=declared_ports,
    )
    assert AppTraffic(services=services, imported=(endpoint,)).can_reach(endpoint, working) is expected
