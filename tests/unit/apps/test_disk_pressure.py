"""Which workloads are stopped on a simulated disk. Sizes are MiB, and rates MiB per step."""

from collections.abc import Callable

import pytest

from iarnet.apps.storage.pressure import DiskPressure, Footprint
from iarnet.models.resources import MIB

Workloads = Callable[[int], dict[str, Footprint]]


def use(allowance: int = 100, **sizes: float) -> Footprint:
    return Footprint(allowance * MIB, {path: int(size * MIB) for path, size in sizes.items()})


def fill(workloads: Workloads, *, rate: float, free: int = 1900) -> tuple[list[str], float]:
    """Return the first victims and the free space at that time, on a disk that loses `rate` until it is full."""
    pressure = DiskPressure()
    for step in range(int(free / rate)):
        left = int((free - rate * step) * MIB)
        is_due = pressure.needs_measurement(left) or step % 7 == 0
        if is_due and (victims := pressure.select_victims(left, workloads(step), is_low=left < 2000 * MIB)):
            return victims, left / MIB
    return [], 0


@pytest.mark.parametrize("rate", [0.5, 10, 100])
def test_stops_the_fastest_rather_than_the_largest_once_space_is_low(rate: float) -> None:
    def workloads(step: int) -> dict[str, Footprint]:
        return {"large": use(a=90_000 + rate * step * 0.4), "fast": use(b=rate * step * 0.6)}

    victims, free = fill(workloads, rate=rate, free=5000)
    assert victims == ["fast"]
    assert 1500 <= free < 2000


@pytest.mark.parametrize(
    "workloads",
    [
        pytest.param(lambda step: {"db": use(a=5000)}, id="idle"),
        pytest.param(lambda step: {"db": use(a=5000 + step)}, id="minor cause"),
        pytest.param(lambda step: {"db": use(a=5000 + 10 * min(step, 18))}, id="finished writing"),
        pytest.param(lambda step: {"db": use(a=5000 + step)} if step > 30 else {}, id="started on old data"),
        pytest.param(lambda step: {"db": use(2000, a=10 * step)}, id="within its request"),
        pytest.param(lambda step: {"web": use(a=10 * step), "files": use(2000, a=10 * step)}, id="shared request"),
    ],
)
def test_stops_nothing_that_is_not_to_blame(workloads: Workloads) -> None:
    assert fill(workloads, rate=10) == ([], 0)


def test_many_small_writers_are_stopped_together() -> None:
    names = [f"task{number}" for number in range(20)]
    assert fill(lambda step: {name: use(**{name: 100 + step}) for name in names}, rate=20)[0] == names


def test_steady_disk_needs_no_measurement_even_if_nearly_full() -> None:
    pressure = DiskPressure()
    pressure.select_victims(100 * MIB, {"db": use(a=5000)}, is_low=True)
    assert [pressure.needs_measurement(free * MIB) for free in (100, 95, 105, 89)] == [False, False, False, True]
