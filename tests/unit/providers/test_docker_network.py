"""Selection of an application's subnet from the pool."""

from ipaddress import IPv4Network

import pytest

from iarnet.providers.docker.network import free_subnets, subnet_prefix_length

POOL = "10.210.0.0/23"
ALL = {IPv4Network(f"10.210.{start}/25") for start in ("0.0", "0.128", "1.0", "1.128")}


def test_yields_each_subnet_once() -> None:
    subnets = list(free_subnets(POOL, "shop", []))
    assert (len(subnets), set(subnets)) == (4, ALL)


def test_order_depends_only_on_name() -> None:
    orders = {app: list(free_subnets(POOL, app, [])) for app in map(str, range(100))}
    assert all(order == list(free_subnets(POOL, app, [])) for app, order in orders.items())
    assert {order[0] for order in orders.values()} == ALL


def test_skips_used_subnets_and_keeps_order() -> None:
    free = list(free_subnets(POOL, "shop", []))
    assert list(free_subnets(POOL, "shop", [free[0], free[2]])) == [free[1], free[3]]


@pytest.mark.parametrize("network_size", [0, 1, 30, 31, 61, 62, 100, 126, 127, 400])
def test_subnet_is_smallest_that_allows_replacing_all_instances(network_size: int) -> None:
    prefix = subnet_prefix_length(network_size)
    network = IPv4Network((0, prefix))
    for_instances = network.num_addresses // 2
    assert for_instances - 2 >= 2 * network_size
    assert prefix == 25 or for_instances // 2 - 2 < 2 * network_size


def test_large_subnet_avoids_small_ones() -> None:
    small = IPv4Network("10.210.0.128/25")
    assert list(free_subnets(POOL, "shop", [small], prefix=24)) == [IPv4Network("10.210.1.0/24")]
    assert list(free_subnets(POOL, "shop", [], prefix=22)) == [], "the subnet is larger than the pool"


def test_overlapping_subnets_of_any_size_are_excluded() -> None:
    smaller, larger = IPv4Network("10.210.0.4/30"), IPv4Network("10.210.1.0/24")
    assert list(free_subnets(POOL, "shop", [smaller, larger])) == [IPv4Network("10.210.0.128/25")]
    assert list(free_subnets(POOL, "shop", [IPv4Network("10.0.0.0/8")])) == []
