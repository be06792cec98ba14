"""The members of a quorum get a machine each."""

from typing import Any

import pytest

from iarnet.errors import InsufficientCapacity
from iarnet.models.provider import ProviderCapabilities, ProviderState
from iarnet.models.resources import MIB
from iarnet.models.scheduler import PlacementContext
from iarnet.scheduling.placement.members import pin_members
from tests.unit.scheduling.placement.test_scheduler import demand, provider
from tests.unit.scheduling.placement.test_split_scheduler import linked

OWN = linked("own", machine="local")
PEER = linked("peer", node_id="p", origin="discovered", host="10.0.0.2")
RACK = linked("rack", origin="external", host="10.0.0.3")
CLUSTER = provider("cluster", capabilities=ProviderCapabilities(tunnels=True, native_services=True))


def pin(*states: ProviderState, **first: Any) -> list[str | None]:
    demands = [demand(f"member-{n}", needs_secrets=True, **(first if n == 3 else {})) for n in (1, 2, 3)]
    pinned = pin_members(demands, states, PlacementContext(), "main", {})
    return [each.pinned for each in sorted(pinned, key=lambda each: each.component)]


def test_members_spread_around_the_one_with_data() -> None:
    assert pin(OWN, PEER, RACK, pinned="own")[2] == "own"
    assert {*pin(OWN, PEER, RACK, pinned="own")} == {"own", "peer", "rack"}


@pytest.mark.parametrize(
    ("third", "reason"),
    [
        (linked("twin", machine="local"), "its machine already has"),
        (linked("twin", node_id="p", origin="discovered"), "its machine already has"),
        (linked("twin", origin="external", host="127.0.0.1"), "its machine already has"),
        (linked("twin", origin="external", host="10.0.0.2"), "its machine already has"),
        (linked("stranger", node_id="s", trusted_with_secrets=False), "not trusted"),
        (linked("small", MIB), "memory 100 MiB requested"),
        (provider("isolated"), "no tunnels"),
        (CLUSTER, "do not run on Kubernetes"),
    ],
)
def test_too_few_machines_are_refused_with_the_number_and_the_reason(third: ProviderState, reason: str) -> None:
    with pytest.raises(InsufficientCapacity, match=f"needs 3 machines.* only 2 can .*{reason}") as error:
        pin(OWN, PEER, third)
    assert error.value.hint.startswith("Add 1 more")


def test_data_on_a_cluster_must_move_first() -> None:
    with pytest.raises(InsufficientCapacity, match="member-3 cannot run on cluster, where its data is"):
        pin(OWN, PEER, RACK, CLUSTER, pinned="cluster")
