"""An application never starts where a rule that denies something would not hold."""

import pytest

from iarnet.errors import InsufficientCapacity, InvalidComponent, ProviderRefused
from tests.contract.store.test_firewall import build_rule
from tests.support.node.busybox import server
from tests.unit.activities.test_failover import WEB, Cluster, cluster  # noqa: F401 - a fixture

RESTRICT = build_rule(kind="restrict-sources", sources=["203.0.113.0/24"])


def support_restrictions(harness: Cluster, id: str, **fields: object) -> None:
    changes = {"firewall": ("restrict-sources",), **fields}
    harness.set_info(id, capabilities=harness.providers[id].info.capabilities.model_copy(update=changes))


async def test_failover_avoids_providers_that_cannot_enforce_a_rule(cluster: Cluster) -> None:  # noqa: F811
    support_restrictions(cluster, "one")
    support_restrictions(cluster, "two")
    await cluster.start(WEB)
    await cluster.store.firewall.add_rule(RESTRICT)
    await cluster.lose("one")
    assert cluster.locate("web") == ["one", "two"]
    with pytest.raises(InsufficientCapacity, match="restrict-sources firewall rule"):
        await cluster.lose("two")


async def test_restricted_port_is_never_published_directly(cluster: Cluster) -> None:  # noqa: F811
    support_restrictions(cluster, "one", lowest_port=1024)
    await cluster.start(server())
    await cluster.store.firewall.add_rule(RESTRICT)
    with pytest.raises(ProviderRefused, match="port 80 of web is published directly"):
        await cluster.change(settings={"web.port": "80"})


async def test_bandwidth_reaches_the_lease(cluster: Cluster) -> None:  # noqa: F811
    await cluster.start(server(resources="{memory: 16Mi, bandwidth: 10Mbit}"))
    assert [lease.bandwidth_bps for lease in await cluster.store.ledger.list_leases()] == [10_000_000]
    await cluster.change(settings={"web.bandwidth": "1.5Mbit"})
    assert [lease.bandwidth_bps for lease in await cluster.store.ledger.list_leases()] == [1_500_000]
    with pytest.raises(InvalidComponent, match="NET_ADMIN could remove it"):
        await cluster.change(settings={"web.capabilities": "NET_ADMIN"})
