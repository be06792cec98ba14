"""The DNS records that lead to an ingress controller."""

import pytest

from iarnet.traffic.domain_servers import list_dns_records


@pytest.mark.parametrize(
    ("addresses", "expected"),
    [
        (["192.0.2.1", "2001:db8::1"], [("A", "192.0.2.1"), ("AAAA", "2001:db8::1")]),
        (["192.0.2.1", "a.lb.example", "b.lb.example"], [("CNAME", "a.lb.example")]),
    ],
)
def test_a_load_balancers_name_is_the_only_record(addresses: list[str], expected: list[tuple[str, str]]) -> None:
    records = list_dns_records("shop.example.org", (), addresses)
    assert [(record.type, record.value) for record in records] == expected
