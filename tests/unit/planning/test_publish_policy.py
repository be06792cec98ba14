"""The address on which a published port listens."""

import pytest

from iarnet.errors import InvalidComponent
from iarnet.models.component import Component, Port
from iarnet.planning.publish_policy import PublishPolicy


def resolve(host_ip: str | None, publish_address: str) -> str | None:
    web = Component(name="web", kind="web", image="a", ports=(Port(port=80, publish="auto", host_ip=host_ip),))
    return PublishPolicy(publish_address).resolve_addresses(web).ports[0].host_ip


@pytest.mark.parametrize(
    ("host_ip", "publish_address", "expected"),
    [
        (None, "0.0.0.0", None),
        ("127.0.0.1", "0.0.0.0", "127.0.0.1"),
        ("192.0.2.1", "0.0.0.0", "192.0.2.1"),
        ("0.0.0.0", "127.0.0.1", "127.0.0.1"),
        ("192.0.2.1", "127.0.0.1", "127.0.0.1"),
        ("::1", "192.0.2.1", "::1"),
        ("192.0.2.1", "192.0.2.1", "192.0.2.1"),
        ("192.0.2.1", "192.0.2.9", "127.0.0.1"),
    ],
)
def test_neither_limit_is_widened(host_ip: str | None, publish_address: str, expected: str | None) -> None:
    assert resolve(host_ip, publish_address) == expected


@pytest.mark.parametrize("host_ip", ["10.210.3.1", "::ffff:10.210.3.1"])
def test_address_in_an_application_network_is_refused(host_ip: str) -> None:
    with pytest.raises(InvalidComponent, match="network_pool"):
        resolve(host_ip, "0.0.0.0")
