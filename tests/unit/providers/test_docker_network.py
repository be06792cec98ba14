"""Selection of an application's subnet from the pool."""

from ipaddress import IPv4Network

import pytest

from iarnet.providers.docker.network import free_subnets, subnet_prefix_length

POOL = "10.210.0.0/24"
ALL = {IPv4Network(f"10.210.0.{i}/26") for i in (0, 64, 128, 192)}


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


def test_empty_networks_do_not_fragment_the_pool() -> None:
    pool = "10.210.0.0/16"
    subnets = [next(free_subnets(pool, f"{app}.{index}", [], index)) for app in range(100) for index in (1, 2)]
    assert {subnet.prefixlen for subnet in subnets} == {30}
    assert len(set(subnets)) > 150, "the order depends on the network name"
    assert all(subnet.subnet_of(IPv4Network("10.210.240.0/20")) for subnet in subnets)
    assert len(list(free_subnets(pool, "shop", subnets))) >= 1024 - 64


def test_empty_network_uses_remaining_space() -> None:
    with_instances = list(free_subnets(POOL, "shop", []))
    assert set(free_subnets(POOL, "shop", with_instances[1:], 1)) == set(with_instances[0].subnets(new_prefix=30))
    assert list(free_subnets(POOL, "shop", with_instances, 1)) == []
    assert len(set(free_subnets("10.210.0.0/26", "shop", [], 15))) == 16


@pytest.mark.parametrize("network_size", [0, 1, 30, 31, 61, 62, 100, 126, 127, 400])
def test_subnet_is_smallest_that_allows_replacing_all_instances(network_size: int) -> None:
    prefix = subnet_prefix_length(network_size)
    network = IPv4Network((0, prefix))
    assert network.num_addresses - 3 >= 2 * network_size
    assert prefix == 26 or (network.num_addresses // 2) - 3 < 2 * network_size


def test_large_subnet_avoids_small_ones() -> None:
    small = IPv4Network("10.210.0.64/26")
    assert list(free_subnets(POOL, "shop", [small], prefix=25)) == [IPv4Network("10.210.0.128/25")]
    assert list(free_subnets(POOL, "shop", [], prefix=23)) == [], "the subnet is larger than the pool"


def test_overlapping_subnets_of_any_size_are_excluded() -> None:
    smaller, larger = IPv4Network("10.210.0.4/30"), IPv4Network("10.210.0.128/25")
    assert list(free_subnets(POOL, "shop", [smaller, larger])) == [IPv4Network("10.210.0.64/26")]
    assert list(free_subnets(POOL, "shop", [IPv4Network("10.0.0.0/8")])) == []
