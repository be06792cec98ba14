"""Witnesses, redundancy and single points of failure, and the components that an adopter must not start."""

from datetime import UTC, datetime
from typing import Any

import pytest

from iarnet.errors import InsufficientCapacity
from iarnet.models.app import Revision
from iarnet.models.component import Component
from iarnet.models.network import AdvertisedProvider, NodeInfo, Peer, PeerStatus
from iarnet.planning.failover import Takeover, has_successor
from iarnet.planning.high_availability import add_redundancy, list_component_failure_points, select_witnesses
from tests.contract.store.builders import instance

NOW = datetime(2026, 1, 1, tzinfo=UTC)
DATA = {"volumes": [{"name": "data", "path": "/data"}]}


def member(name: str, status: PeerStatus = "alive", *, admin: bool = False, offers: bool = True) -> Peer:
    providers = (AdvertisedProvider(id="local-docker", type="docker"),) if offers else ()
    info = NodeInfo(id=name, name=name, mode="Master" if admin else "Slave", providers=providers)
    return Peer(info=info, status=status, last_seen=NOW)


def component(name: str = "web", **fields: Any) -> Component:
    return Component.model_validate({"name": name, "kind": "web", "image": "any", "ports": [{"port": 80}]} | fields)


def revision(*components: Component) -> Revision:
    return Revision(app="shop", number=1, commit="c", tree="t", components=components, created_at=NOW)


def select(*members: Peer, current: tuple[Peer, ...] = ()) -> list[str]:
    return [
        each.name for each in select_witnesses("shop", members, current and select_witnesses("shop", current, ()))
    ]


def test_witnesses_are_this_node_and_admin_nodes_first() -> None:
    assert select(member("m"), member("a"), member("b"), member("z", admin=True)) == ["a", "m", "z"]


@pytest.mark.parametrize(
    ("members", "message"),
    [
        ((), "needs 3 running nodes .* only this one"),
        ((member("a"), member("b", admin=True), member("c", "dead")), "needs 3 running nodes .* there are 2"),
        ((member("a"), member("b", admin=True), member("c", offers=False)), "there are 2"),
        ((member("a", admin=True), member("b"), member("c")), "another running admin node"),
    ],
)
def test_too_few_machines_are_refused(members: tuple[Peer, ...], message: str) -> None:
    with pytest.raises(InsufficientCapacity, match=message):
        select(*members)


def test_witness_is_replaced_only_after_it_has_left_the_network() -> None:
    a, b = member("a"), member("b", admin=True)
    first = (a, b, member("c"))
    assert select(a, b, member("c", "dead"), member("d"), current=first) == ["a", "b", "c"]
    assert select(a, b, member("c", "revoked"), member("d"), current=first) == ["a", "b", "d"]
    assert select(a, b, member("c", "revoked"), current=first) == ["a", "b", "c"]


@pytest.mark.parametrize(
    ("fields", "is_chosen", "replicas", "is_spread"),
    [
        ({}, False, 2, True),
        ({}, True, 1, True),
        ({"replicas": 5}, False, 5, True),
        ({"kind": "worker", "ports": []}, False, 1, True),
        ({"singleton": True}, False, 1, False),
        ({"kind": "cache"}, False, 1, False),
        (DATA, False, 1, False),
    ],
)
def test_only_stateless_servers_get_a_second_replica(
    fields: dict[str, Any], is_chosen: bool, replicas: int, is_spread: bool
) -> None:
    result = add_redundancy(component(**fields), has_chosen_replicas=is_chosen)
    assert (result.replicas, bool(result.placement and result.placement.spread)) == (replicas, is_spread)


def test_components_on_one_machine_are_named() -> None:
    found = revision(
        component("spread", replicas=2),
        component("crowded", replicas=2),
        component("store", **DATA),
        component("worker", kind="worker", ports=[]),
    )
    machines = {"spread": ["a", "b"], "crowded": ["a"], "store": ["b"], "worker": ["a"]}
    assert [each.message for each in list_component_failure_points(found, machines)] == [
        "All replicas of crowded run on a.",
        "store keeps its data only on b.",
    ]


def test_adopter_starts_a_missing_singleton_only_if_no_member_is_silent() -> None:
    found = revision(component("only", singleton=True), component("web"))

    (waiting,) = Takeover(silent_nodes=("old",)).find_waiting(found, (), ())

    assert (waiting.component, waiting.to_error().where) == ("only", "old")
    assert Takeover().find_waiting(found, (), ()) == []
    assert Takeover(frozenset({"only"}), ("old",)).find_waiting(found, (), ()) == []


def test_only_the_older_of_two_instances_of_a_replica_has_a_successor() -> None:
    older = instance(provider_id="lost", epoch=1)
    newer = instance(name="iarnet-shop-web-r2-0", provider_id="spare", epoch=2)

    assert has_successor(older, [older, newer])
    assert not has_successor(newer, [older, newer])


def test_replicated_resource_is_no_single_point_of_failure() -> None:
    bindings = [
        {"binding": {"app": "shop", "resource": name, "created_at": NOW, "created_by": "me"}} for name in ("a", "b")
    ]
    bound = Revision.model_validate(dict(revision(component())) | {"bindings": bindings})
    assert [each.message for each in list_component_failure_points(bound, {}, replicated=["a"])] == [
        "The resource b is not replicated."
    ]
