"""Calculation of capacity and usage from engine and host statistics."""

import shutil
from collections.abc import Iterable
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

import psutil

from iarnet.models.provider import UsageSample
from iarnet.models.resources import Capacity, Resources
from iarnet.providers.docker.container_spec import NAME_LABEL


class DiskUsage(NamedTuple):
    """The size and usage of a file system, in bytes."""

    total: int
    used: int
    free: int


class ContainerCpuMeter:
    """Computes the CPU usage of containers from successive cumulative counters."""

    def __init__(self) -> None:
        self._last: dict[str, tuple[datetime, int]] = {}

    def read(self, id: str, created: float, stats: dict[str, Any]) -> int:
        """Return the container's mean usage in millicores since the previous call, or since its creation."""
        now = datetime.fromisoformat(stats["read"])
        total = int(stats["cpu_stats"]["cpu_usage"]["total_usage"])
        before, used = self._last.get(id, (datetime.fromtimestamp(created, now.tzinfo), 0))
        self._last[id] = (now, total)
        elapsed_ns = (now - before).total_seconds() * 1e9
        return max(0, round((total - used) / elapsed_ns * 1000)) if elapsed_ns > 0 else 0

    def retain_only(self, ids: Iterable[str]) -> None:
        """Drop the counters of all other containers."""
        retained = set(ids)
        self._last = {id: last for id, last in self._last.items() if id in retained}


class HostCpuMeter:
    """Measures the CPU usage of this machine, for a local engine."""

    def __init__(self) -> None:
        self._last = psutil.cpu_times()

    def used_cpu_millis(self) -> int:
        """Return the mean usage in millicores since the previous call."""
        before, now = self._last, psutil.cpu_times()
        total = sum(now) - sum(before)
        if total <= 0:
            return 0
        self._last = now
        idle = (now.idle + now.iowait) - (before.idle + before.iowait)
        return round(max(0.0, 1 - idle / total) * (psutil.cpu_count() or 1) * 1000)


def to_usage_sample(summary: dict[str, Any], stats: dict[str, Any], cpu_millis: int) -> UsageSample | None:
    """Convert container stats to a usage sample, or None if the container has exited and its stats are zero."""
    if not stats["memory_stats"].get("usage"):
        return None
    networks = stats.get("networks") or {}
    return UsageSample(
        instance=summary["Labels"][NAME_LABEL],
        time=datetime.fromisoformat(stats["read"]),
        cpu_millis=cpu_millis,
        memory_bytes=used_memory_bytes(stats),
        network_rx_bytes=sum(n["rx_bytes"] for n in networks.values()) if networks else None,
        network_tx_bytes=sum(n["tx_bytes"] for n in networks.values()) if networks else None,
    )


def used_memory_bytes(stats: dict[str, Any]) -> int:
    """Return a container's memory usage without reclaimable page cache, which cgroup v1 and v2 name differently."""
    usage = stats["memory_stats"].get("usage", 0)
    details = stats["memory_stats"].get("stats") or {}
    cache = details.get("total_inactive_file", details.get("inactive_file", 0))
    return max(0, int(usage) - int(cache))


def is_on_this_machine(info: dict[str, Any]) -> bool:
    """Return whether the engine runs on this kernel. Docker Desktop has a local socket but runs in a VM."""
    return int(info["MemTotal"]) == psutil.virtual_memory().total and int(info["NCPU"]) == psutil.cpu_count()


def total_resources(info: dict[str, Any], disk: DiskUsage | None) -> Resources:
    """Return the host's total resources from `GET /info`. Storage is 0 without `disk`."""
    return Resources(
        cpu_millis=int(info["NCPU"]) * 1000,
        memory_bytes=int(info["MemTotal"]),
        storage_bytes=disk.total if disk else 0,
    )


def engine_disk_usage(info: dict[str, Any]) -> DiskUsage | None:
    """Return the disk usage at the engine's data directory, or at its nearest parent that this user can read."""
    root = Path(info["DockerRootDir"])
    for directory in (root, *root.parents):
        try:
            return measure_disk(directory)
        except PermissionError:
            continue
        except OSError:
            break
    return None


def measure_disk(directory: Path) -> DiskUsage:
    """Measure the file system that holds a directory. As in the percentage of `df`, reserved blocks are left out."""
    _, used, free = shutil.disk_usage(directory)
    return DiskUsage(used + free, used, free)


def to_capacity(total: Resources, used: Resources) -> Capacity:
    """Return a `Capacity` with usage capped at the total, so that used and available add up."""
    bounded = Resources(**{k: min(getattr(total, k), getattr(used, k)) for k in Resources.model_fields})
    return Capacity(total=total, used=bounded, available=total.minus(bounded))
