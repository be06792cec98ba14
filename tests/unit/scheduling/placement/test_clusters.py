"""Placement on a cluster, whose free resources are spread over machines or unknown."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.errors import InsufficientCapacity
from iarnet.models.instance import Instance
from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderState
from iarnet.models.resources import GIB, Capacity, MachineCapacity, ProviderLimits, Resources
from iarnet.planning.resource_demands import without_own_reservations
from iarnet.scheduling.placement.capacity import allocatable_resources, free_resources, limit_capacity
from tests.unit.scheduling.placement.test_scheduler import demand
from tests.unit.scheduling.placement.test_split_scheduler import linked, place


def cluster(*gibs: int, running: int = 0) -> ProviderState:
    """Return a cluster with machines of these sizes, each of which runs `running` GiB of `shop/web`."""
    own = Resources(memory_bytes=running * GIB)
    machines = tuple(
        MachineCapacity(allocatable=Resources(cpu_millis=1000, memory_bytes=n * GIB), requested={"shop/web": own})
        for n in gibs
    )
    total, used = sum((each.allocatable for each in machines), Resources()), own * len(gibs)
    capacity = Capacity(total=total, used=used, available=total.minus(used), requested=used, machines=machines)
    return linked("k").model_copy(update={"capacity": capacity, "reserved": used, "managed_usage": used})


def test_replica_must_fit_on_one_machine() -> None:
    with pytest.raises(InsufficientCapacity, match=r"no cluster node has room .* db \(memory 5\.0 GiB") as error:
        place([demand("db", 5 * GIB), demand("web")], [cluster(4, 4)])
    assert "--set db.memory=" in error.value.hint
    with pytest.raises(InsufficientCapacity, match="2 of that size fit"):
        place([demand("db", 4 * GIB), demand("web", 3 * GIB, replicas=2)], [cluster(5, 5)])


def test_cpu_is_not_overcommitted() -> None:
    wide = PlacementDemand(component="web", resources=Resources(cpu_millis=1500, memory_bytes=1))
    with pytest.raises(InsufficientCapacity, match="no cluster node has room") as error:
        place([wide], [linked("d", 0), cluster(4, 4)])
    assert "--set web.cpu=" in error.value.hint
    with pytest.raises(InsufficientCapacity, match="cpu 3 requested, 2 free"):
        place([wide.model_copy(update={"replicas": 2})], [cluster(4, 4)])


def test_replicas_that_fit_only_in_sum_overflow_to_another_provider() -> None:
    placed = place([demand("web", 3 * GIB, replicas=3)], [cluster(5, 5), linked("d", 3 * GIB)], preferred=["k"])
    assert sorted(placed["web"]) == ["d", "k", "k"]


def test_running_instances_take_room_unless_replaced_or_removed() -> None:
    state, needs = cluster(4, 4, running=3), demand("web", 2 * GIB)
    with pytest.raises(InsufficientCapacity, match="no cluster node has room"):
        place([needs], [state])
    actual = [Instance.model_construct(provider_id="k", app="shop", component="web")] * 2
    assert place([needs], without_own_reservations([state], actual, {"web": needs})) == {"web": "k"}
    assert place([needs], [state.model_copy(update={"reserved": Resources()})]) == {"web": "k"}


@given(st.lists(st.lists(st.integers(1, 9), min_size=1, max_size=3), min_size=1, max_size=4))
def test_what_can_be_packed_is_never_rejected(packing: list[list[int]]) -> None:
    sizes = [size for machine in packing for size in machine]
    assert place([demand(f"c{n}", size * GIB) for n, size in enumerate(sizes)], [cluster(*map(sum, packing))])


def test_unknown_resources_are_bounded_only_by_limits() -> None:
    none = Resources()
    measured = Capacity(total=none, used=none, available=none, requested=none, unknown=tuple(Resources.model_fields))
    needs = PlacementDemand(component="web", resources=Resources(cpu_millis=500, memory_bytes=2 * GIB))

    def limit(limits: ProviderLimits) -> ProviderState:
        capacity = limit_capacity(measured, none, limits, none)
        return linked("k").model_copy(update={"capacity": capacity, "limits": limits})

    unlimited = limit(ProviderLimits())
    assert place([needs], [unlimited]) == {"web": "k"}
    assert (free_resources(unlimited), allocatable_resources(unlimited).memory_bytes > 2 * GIB) == (none, True)
    with pytest.raises(InsufficientCapacity, match=r"memory 2\.0 GiB requested, 1\.0 GiB free"):
        place([needs], [limit(ProviderLimits(memory_bytes=GIB))])
