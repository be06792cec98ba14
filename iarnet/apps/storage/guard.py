"""The controller that measures the storage of workloads, and stops those that are about to fill a disk."""

import asyncio
import math
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

import structlog

from iarnet.apps.storage.pressure import DiskPressure, Footprint
from iarnet.errors import ImageUnavailable, NotFound, ProviderUnavailable, StoreUnavailable
from iarnet.models.quantity import format_size
from iarnet.models.resources import GIB, MIB
from iarnet.providers.base import Providers, StorageControl
from iarnet.providers.storage import StorageWorkload
from iarnet.runtime.controllers import IDLE_S, Controller, KeyedPass

ListWorkloads = Callable[[StorageControl], Awaitable[Sequence[StorageWorkload]]]

_ATTACH_INTERVAL_S = 5.0
_MIN_PAUSE_S, _MIN_STEADY_PAUSE_S = 1.0, 2.0
_FASTEST_WRITE_BYTES_PER_S = 2 * GIB
# A stop takes up to three measurements.
_MEASUREMENTS_AHEAD = 3
_REFRESH_S, _UNCHANGED_REFRESH_S = 300.0, 3600.0
_UNCHANGED_BYTES = 16 * MIB
_PAUSE_PER_MEASURED_SECOND = 100
_RECORD_TIMEOUT_S = 5.0

log = structlog.get_logger()


@dataclass
class _Disk:
    """The latest readings of one provider's disk. Times are monotonic seconds."""

    provider: StorageControl
    pressure: DiskPressure = field(default_factory=DiskPressure)
    workloads: dict[str, StorageWorkload] = field(default_factory=dict)
    listed_at: float = -math.inf
    free: int = 0
    read_at: float = -math.inf
    measured: frozenset[str] = frozenset()
    measured_free: int = 0
    measured_at: float = -math.inf
    duration_s: float = 0.0

    def is_outdated(self, now: float) -> bool:
        """Return whether the reported sizes are due. Refreshing them takes at most a hundredth of the time."""
        interval_s = _REFRESH_S if abs(self.free - self.measured_free) >= _UNCHANGED_BYTES else _UNCHANGED_REFRESH_S
        if self.workloads.keys() - self.measured:
            interval_s = 0
        return now - self.measured_at >= max(interval_s, self.duration_s * _PAUSE_PER_MEASURED_SECOND)


class StorageGuard:
    """Watches the free space of this node's providers, and walks directories only when that has changed.

    Args:
        providers: Those that implement `StorageControl` are watched. A peer or a kubelet watches its own disks.
        sources: Each lists workloads on a provider.
        threshold_bytes: The free space below which workloads are stopped.
        allowance_bytes: What a workload without a request may use.
        now: Returns monotonic seconds.
    """

    def __init__(
        self,
        providers: Providers,
        sources: Sequence[ListWorkloads],
        *,
        threshold_bytes: int,
        allowance_bytes: int,
        now: Callable[[], float] = time.monotonic,
    ) -> None:
        self._providers = providers
        self._sources = sources
        self._threshold_bytes = threshold_bytes
        self._allowance_bytes = allowance_bytes
        self._now = now
        self._disks: dict[StorageControl, _Disk] = {}

    @property
    def controller(self) -> Controller:
        """The controller, with a pass for each provider."""
        return Controller("storage", self.list_passes, interval_s=_ATTACH_INTERVAL_S, starts_at_once=True)

    async def list_passes(self) -> Mapping[str, KeyedPass]:
        """Return the pass of each watched provider, by its ID."""
        watched = [each for each in self._providers.all() if isinstance(each, StorageControl)]
        self._disks = {each: self._disks.get(each) or _Disk(each) for each in watched}
        return {each.info.id: partial(self._check, disk) for each, disk in self._disks.items()}

    async def _check(self, disk: _Disk) -> float:
        try:
            return await self._watch(disk)
        except ProviderUnavailable:  # its monitor reports that
            return _ATTACH_INTERVAL_S
        except ImageUnavailable as error:  # registries limit the rate of pulls
            log.warning("cannot measure storage", provider=disk.provider.info.id, problem=error.message)
            return _REFRESH_S

    async def _watch(self, disk: _Disk) -> float:
        if self._now() - disk.listed_at >= IDLE_S:
            await self._list_workloads(disk)
        is_local = await disk.provider.is_disk_local()
        if not (is_local or disk.workloads):
            return IDLE_S
        free, now = await disk.provider.read_free_bytes(), self._now()
        rate = max(disk.free - free, 0) / max(now - disk.read_at, _MIN_PAUSE_S)
        disk.free, disk.read_at = free, now
        headroom = free - self._threshold_bytes - rate * _MEASUREMENTS_AHEAD * (_MIN_PAUSE_S + disk.duration_s)
        if disk.pressure.needs_measurement(free) or disk.is_outdated(now):
            await self._relieve(disk, is_low=headroom < 0)
        # Reading another machine's disk takes a container.
        shortest_s, longest_s = (_MIN_STEADY_PAUSE_S, IDLE_S) if is_local else (IDLE_S, _REFRESH_S)
        steady_s = min(max(headroom / _FASTEST_WRITE_BYTES_PER_S, shortest_s), longest_s)
        return max(min(steady_s, free / 20 / rate), _MIN_PAUSE_S) if rate else steady_s

    async def _list_workloads(self, disk: _Disk) -> None:
        with suppress(StoreUnavailable):  # it may be on the disk that is filling
            disk.workloads = {each.key: each for source in self._sources for each in await source(disk.provider)}
            disk.listed_at = self._now()

    async def _relieve(self, disk: _Disk, *, is_low: bool) -> None:
        await self._list_workloads(disk)
        started = self._now()
        footprints = await self._measure([*disk.workloads.values()])
        disk.measured, disk.measured_free = frozenset(footprints), disk.free
        disk.measured_at, disk.duration_s = self._now(), self._now() - started
        victims = disk.pressure.select_victims(disk.free, footprints, is_low=is_low)
        await asyncio.gather(*(_stop(disk.workloads[key], footprints[key]) for key in victims))
        # One that has no container yet is measured once it is listed again.
        disk.workloads = {key: disk.workloads[key] for key in footprints}

    async def _measure(self, workloads: Sequence[StorageWorkload]) -> dict[str, Footprint]:
        footprints = {}
        for provider in {each.provider for each in workloads}:
            own = {each.name: each for each in workloads if each.provider is provider}
            for name, sizes in (await provider.measure_storage(own)).items():
                footprints[own[name].key] = Footprint(own[name].request_bytes or self._allowance_bytes, sizes)
        return footprints


async def _stop(workload: StorageWorkload, footprint: Footprint) -> None:
    instance = await workload.provider.inspect(workload.name)
    if instance is None or instance.state != "running":  # a restore may be writing to its volume
        return
    used, allowance = format_size(sum(footprint.sizes.values())), format_size(footprint.allowance)
    kind = "storage request" if workload.request_bytes else "default allowance"
    reason = f"it was filling the disk with {used}, and its {kind} is {allowance}"
    log.warning("stopping a workload", provider=instance.provider_id, instance=instance.name, reason=reason)
    try:
        # First, or healing would restart it.
        async with asyncio.timeout(_RECORD_TIMEOUT_S):
            await workload.record_stop(instance.model_copy(update={"storage_stop": reason}))
    finally:
        with suppress(NotFound):
            await workload.provider.kill(workload.name)
