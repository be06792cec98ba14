"""Monitoring of the machine that a node runs on. It needs no provider (decision 0147)."""

import asyncio
import time
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

import psutil

from iarnet.config.host import HostMonitorSettings
from iarnet.models.host import CpuUsage, HostDisk, HostInfo, HostUsage, NetworkUsage, Throughput
from iarnet.monitoring import host_readings as readings
from iarnet.monitoring.host_readings import CpuCounters, TrafficCounters
from iarnet.runtime.controllers import Controller
from iarnet.store.base import Clock, Store

# Long enough for the kernel's CPU counters, which advance 100 times per second.
_FIRST_INTERVAL_S = 0.25


@dataclass(frozen=True)
class HostCounters:
    """The counters at the monotonic time `time_s`. Those of a disabled resource are None."""

    time_s: float
    cpu: CpuCounters | None
    traffic: dict[str, TrafficCounters] | None


class HostMonitor:
    """Measures the host in a thread, and answers requests from the latest measurement."""

    def __init__(self, settings: HostMonitorSettings = HostMonitorSettings(), data_dir: Path = Path("/")) -> None:
        self._settings = settings
        self._data_dir = data_dir
        self._lock = asyncio.Lock()
        self._latest: tuple[HostCounters, HostUsage] | None = None
        self._info: tuple[float, HostInfo] | None = None

    async def describe(self) -> HostInfo:
        """Return the host's hardware, which is read at most once per interval."""
        if self._info is None or time.monotonic() - self._info[0] >= self._settings.interval_s:
            info = await asyncio.to_thread(readings.read_host_info, self._settings, self._data_dir)
            self._info = time.monotonic(), info
        return self._info[1]

    async def get_usage(self, clock: Clock) -> HostUsage:
        """Return the latest measurement. Take one if there is none, or if the controller is held up by the store."""
        async with self._lock:
            if self._latest and time.monotonic() - self._latest[0].time_s < 2 * self._settings.interval_s:
                return self._latest[1]
            return await self._measure(clock)

    def create_controller(self, store: Store, node: str, clock: Clock) -> Controller:
        """Return the controller that adds measurements to the node's history."""
        settings = self._settings

        async def record() -> None:
            if settings.cpu or settings.memory or settings.disk or settings.network:
                async with self._lock:
                    usage = await self._measure(clock)
                await store.usage.record_host(node, usage)

        return Controller("host-history", record, interval_s=settings.interval_s, starts_at_once=True)

    async def _measure(self, clock: Clock) -> HostUsage:
        if self._latest:
            before = self._latest[0]
        else:
            before = await asyncio.to_thread(self._read_counters)
            await asyncio.sleep(_FIRST_INTERVAL_S)
        self._latest = await asyncio.to_thread(self._read_usage, before, clock())
        return self._latest[1]

    def _read_counters(self) -> HostCounters:
        return HostCounters(
            time_s=time.monotonic(),
            cpu=readings.read_cpu_counters() if self._settings.cpu else None,
            traffic=readings.read_traffic_counters() if self._settings.network else None,
        )

    def _read_usage(self, before: HostCounters, now: datetime) -> tuple[HostCounters, HostUsage]:
        after = self._read_counters()
        return after, HostUsage(
            measured_at=now,
            over_s=round(after.time_s - before.time_s, 3),
            cpu=compute_cpu_usage(before, after),
            memory=readings.read_memory_usage() if self._settings.memory else None,
            disk=self._read_disk() if self._settings.disk else None,
            network=compute_network_usage(before, after, readings.select_uplinks(after.traffic or ())),
        )

    def _read_disk(self) -> HostDisk | None:
        try:
            return readings.read_disk(self._data_dir)
        except OSError:  # the other resources are still worth reporting
            return None


def compute_cpu_usage(before: HostCounters, after: HostCounters) -> CpuUsage | None:
    """Return the share of the CPU time between two readings that was not idle."""
    if not (before.cpu and after.cpu):
        return None
    total_s = after.cpu.total_s - before.cpu.total_s
    share = (after.cpu.busy_s - before.cpu.busy_s) / total_s if total_s > 0 else 0.0
    return CpuUsage(
        percent=round(100 * min(max(share, 0.0), 1.0), 1),
        cores=psutil.cpu_count() or 1,
        load_average=tuple(round(load, 2) for load in psutil.getloadavg()),
    )


def compute_network_usage(before: HostCounters, after: HostCounters, uplinks: list[str]) -> NetworkUsage | None:
    """Return the traffic between two readings. An interface that is new, or was reset, has the rate 0."""
    if before.traffic is None or after.traffic is None:
        return None
    over_s = max(after.time_s - before.time_s, 0.001)
    interfaces = {
        name: _compute_throughput(before.traffic.get(name, counters), counters, over_s)
        for name, counters in after.traffic.items()
    }
    totals = {field: sum(getattr(interfaces[name], field) for name in uplinks) for field in Throughput.model_fields}
    return NetworkUsage(**totals, interfaces=interfaces)


def _compute_throughput(before: TrafficCounters, after: TrafficCounters, over_s: float) -> Throughput:
    return Throughput(
        received_bytes_per_s=round(max(after.received - before.received, 0) / over_s),
        sent_bytes_per_s=round(max(after.sent - before.sent, 0) / over_s),
        received_bytes=after.received,
        sent_bytes=after.sent,
    )
