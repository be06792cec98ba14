"""Free capacity under limits, the system reserve and foreign usage."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.errors import InsufficientCapacity
from iarnet.models.placement import PlacementDemand
from iarnet.models.resources import Capacity, ProviderLimits, Resources
from iarnet.scheduling.placement.capacity import free_resources, limit_capacity
from iarnet.scheduling.placement.scheduler import place_components
from tests.unit.scheduling.placement.test_scheduler import provider

SIZES = st.integers(0, 100)


@given(total=SIZES, limit=st.none() | SIZES, reserve=SIZES, ours=SIZES, foreign=SIZES, managed=SIZES)
def test_free_memory_follows_the_ledger_formula(
    *, total: int, limit: int | None, reserve: int, ours: int, foreign: int, managed: int
) -> None:
    machine, used, usage = (Resources(memory_bytes=n) for n in (total, foreign + managed, managed))
    limits = ProviderLimits(memory_bytes=limit)
    measured = Capacity(total=machine, used=used, available=machine.minus(used))
    capacity = limit_capacity(measured, usage, limits, Resources(memory_bytes=reserve))
    state = provider("p", managed_usage=usage, reserved=Resources(memory_bytes=ours))
    state = state.model_copy(update={"capacity": capacity, "limits": limits})
    expected = min((total if limit is None else limit) - ours, total - reserve - ours - foreign)
    assert free_resources(state).memory_bytes == max(0, expected)


def test_cpu_is_overcommitted_unless_it_has_a_limit() -> None:
    group = [PlacementDemand(component="web", resources=Resources(cpu_millis=500), replicas=14)]
    busy = provider("p", used=Resources(cpu_millis=2000), reserved=Resources(cpu_millis=250))
    assert place_components([group], [busy]).assignments
    limited = busy.model_copy(update={"limits": ProviderLimits(cpu_millis=1750)})
    with pytest.raises(InsufficientCapacity, match=r"cpu 7 requested, 1\.5 free: 3 of 14 replicas") as error:
        place_components([group], [limited], app="shop")
    assert "--set web.replicas=3" in error.value.hint
    assert place_components([[group[0].model_copy(update={"replicas": 3})]], [limited]).assignments
