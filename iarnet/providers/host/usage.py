"""The capacity of the node's machine, and the usage of the programs that it supervises."""

import time
from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path

import psutil

from iarnet.models.provider import UsageSample
from iarnet.models.resources import Capacity, Resources
from iarnet.providers.docker.usage import HostCpuMeter, measure_disk, to_capacity
from iarnet.providers.host.supervision import ProgramStart


class HostUsageSampler:
    """Samples the machine, and keeps the previous counters to compute CPU rates. Its methods block."""

    def __init__(self) -> None:
        self._host = HostCpuMeter()
        self._last: dict[str, dict[ProgramStart, tuple[float, float]]] = {}

    def measure_capacity(self, directory: Path) -> Capacity:
        """Measure the machine, with the storage of the file system that holds `directory`."""
        memory, disk = psutil.virtual_memory(), measure_disk(directory)
        cpu_millis = (psutil.cpu_count() or 1) * 1000
        return to_capacity(
            Resources(cpu_millis=cpu_millis, memory_bytes=memory.total, storage_bytes=disk.total),
            Resources(
                cpu_millis=self._host.used_cpu_millis(),
                memory_bytes=memory.total - memory.available,
                storage_bytes=disk.used,
            ),
        )

    def sample_usage(self, owner: str, running: Mapping[str, ProgramStart]) -> list[UsageSample]:
        """Return a sample for each of the owner's running programs, given by instance name."""
        previous, now, samples = self._last.get(owner, {}), time.time(), []
        self._last[owner] = {}
        for name, start in running.items():
            cpu_s, memory_bytes = _measure_tree(start.pid)
            before, used_s = previous.get(start, (start.time.timestamp(), 0.0))
            self._last[owner][start] = (now, cpu_s)
            cpu_millis = max(0, round((cpu_s - used_s) / (now - before) * 1000)) if now > before else 0
            sampled_at = datetime.fromtimestamp(now, UTC)
            samples.append(
                UsageSample(instance=name, time=sampled_at, cpu_millis=cpu_millis, memory_bytes=memory_bytes)
            )
        return samples


def _measure_tree(pid: int) -> tuple[float, int]:
    """Return the CPU seconds and the private resident bytes of a supervisor and its descendants."""
    cpu_s, memory_bytes, processes = 0.0, 0, []
    with suppress(psutil.Error):
        supervisor = psutil.Process(pid)
        processes = [supervisor, *supervisor.children(recursive=True)]
    for process in processes:
        with suppress(psutil.Error):
            times, memory = process.cpu_times(), process.memory_info()
            cpu_s += times.user + times.system + times.children_user + times.children_system
            memory_bytes += memory.rss - memory.shared
    return cpu_s, memory_bytes
