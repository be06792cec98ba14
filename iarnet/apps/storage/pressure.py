"""The choice of the workloads to stop before a disk is full (decision 0270). All sizes are bytes."""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace

from iarnet.models.resources import MIB

# Shares of the free space, so that measurements become more frequent as the disk fills.
_STEP, _CONFIRMATION_STEP = 0.1, 0.02
_MIN_STEP_BYTES = 4 * MIB
_MIN_SHARE_OF_LOSS = 0.25
# Replicas that write to one volume, or at one rate, are stopped together.
_TIE = 0.9


@dataclass(frozen=True)
class Footprint:
    """A workload's request or default allowance, and its sizes by directory. Workloads can share a directory."""

    allowance: int
    sizes: Mapping[str, int]


@dataclass(frozen=True)
class _Snapshot:
    free: int
    sizes: Mapping[str, int]

    def compute_step(self, share: float) -> float:
        return max(self.free * share, _MIN_STEP_BYTES)

    def sum_growth(self, footprints: Iterable[Footprint]) -> int:
        sizes = _merge_sizes(footprints)
        return sum(size - self.sizes.get(path, size) for path, size in sizes.items())


class DiskPressure:
    """Attributes the loss of free space on one disk to workloads.

    Workloads above their allowance become suspects if they caused a quarter of the last tenth that was lost. A
    suspect is stopped once a later measurement shows that it still grows.
    """

    def __init__(self) -> None:
        self._baseline: _Snapshot | None = None
        self._latest = _Snapshot(0, {})
        self._suspects: dict[str, _Snapshot] = {}

    def needs_measurement(self, free: int) -> bool:
        """Return whether the free space has changed enough for a new decision."""
        if self._suspects:
            return abs(self._latest.free - free) >= self._latest.compute_step(_CONFIRMATION_STEP)
        return self._baseline is None or abs(self._baseline.free - free) >= self._baseline.compute_step(_STEP)

    def select_victims(self, free: int, footprints: Mapping[str, Footprint], *, is_low: bool) -> list[str]:
        """Record a measurement, and return the workloads to stop. Without `is_low`, there are none."""
        now = self._latest = _Snapshot(free, _merge_sizes(footprints.values()))
        # A directory that is new here may have been written long ago, so only its further growth counts.
        baseline = self._baseline or now
        baseline = replace(baseline, sizes={path: baseline.sizes.get(path, size) for path, size in now.sizes.items()})
        is_step = abs(baseline.free - free) >= baseline.compute_step(_STEP)
        names = _select_suspects(baseline, free, footprints) if is_step and is_low else []
        self._suspects = {name: self._suspects.get(name, now) for name in names}
        growth = {name: since.sum_growth([footprints[name]]) for name, since in self._suspects.items()}
        victims = []
        if sum(growth.values()) >= now.compute_step(_CONFIRMATION_STEP) / 2:
            victims, self._suspects = _select_fastest(growth, _TIE), {}
        self._baseline = now if is_step and not self._suspects else baseline
        return victims


def _select_suspects(baseline: _Snapshot, free: int, footprints: Mapping[str, Footprint]) -> list[str]:
    growth = {name: baseline.sum_growth([footprints[name]]) for name in _list_above_allowance(footprints)}
    caused = baseline.sum_growth(footprints[name] for name, size in growth.items() if size > 0)
    return _select_fastest(growth, 0.5) if caused >= _MIN_SHARE_OF_LOSS * (baseline.free - free) > 0 else []


def _list_above_allowance(footprints: Mapping[str, Footprint]) -> list[str]:
    """Compare workloads that share a volume with the sum of their allowances, because any of them may request it."""
    users: dict[str, set[str]] = defaultdict(set)
    for name, footprint in footprints.items():
        for path in footprint.sizes:
            users[path].add(name)

    def is_above(footprint: Footprint) -> bool:
        group = [footprints[name] for name in {name for path in footprint.sizes for name in users[path]}]
        return sum(_merge_sizes(group).values()) > sum(each.allowance for each in group)

    return [name for name, footprint in footprints.items() if is_above(footprint)]


def _select_fastest(growth: Mapping[str, int], share: float) -> list[str]:
    threshold = share * max(growth.values())
    return [name for name, size in growth.items() if size >= threshold]


def _merge_sizes(footprints: Iterable[Footprint]) -> dict[str, int]:
    return {path: size for each in footprints for path, size in each.sizes.items()}
