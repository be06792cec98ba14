"""Placement in a pool, and the sum of its capacity."""

import pytest

from iarnet.errors import InsufficientCapacity
from iarnet.models.provider import ProviderState
from iarnet.models.resources import MIB
from iarnet.scheduling.placement.pools import sum_pool_capacity
from iarnet.scheduling.placement.scheduler import place_components
from tests.unit.scheduling.placement.test_scheduler import demand, provider
from tests.unit.scheduling.queue.test_task_queue import build_provider, build_spec, build_tasks, plan


def put_on_machine(state: ProviderState, machine: str) -> ProviderState:
    return state.model_copy(update={"info": state.info.model_copy(update={"machine": machine})})


def test_task_waits_for_its_pool_although_another_provider_has_room() -> None:
    states = [build_provider("a", 100), build_provider("b", 10).model_copy(update={"pools": ("fast",)})]
    first, second = plan(build_tasks(build_spec(10, count=2, placement={"pool": "fast"})), states)
    assert (first.provider_id, second.provider_id) == ("b", "")
    assert "requires pool fast" in second.reason


def test_deployment_to_an_empty_pool_is_refused_with_the_command_that_gets_a_machine() -> None:
    web = demand("web", constraints={"pool": "burst"})
    with pytest.raises(InsufficientCapacity) as error:
        place_components([[web]], [provider("outside")])
    assert "allocations create --pool burst" in error.value.hint


def test_sum_counts_each_machine_once_and_omits_unreachable_providers() -> None:
    shared = [put_on_machine(build_provider(id, 100, 30), "rack") for id in ("docker", "process")]
    lost = build_provider("lost", 500).model_copy(update={"status": "unreachable"})
    capacity = sum_pool_capacity([*shared, build_provider("other", 50), lost])
    assert (capacity.total.memory_bytes, capacity.free.memory_bytes) == (150 * MIB, 120 * MIB)
