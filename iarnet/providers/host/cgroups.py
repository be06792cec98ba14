"""A cgroup per instance, for memory, CPU and the number of processes. See cgroups(7)."""

import os
import signal
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from iarnet.models.egress import EgressSettings
from iarnet.providers.egress_rules import list_metadata_rules
from iarnet.providers.host.metadata_filter import attach_cgroup_filter, can_filter_cgroups
from iarnet.providers.host.supervision import Launch

_ROOT = Path("/sys/fs/cgroup")
_OWN = Path("/proc/self/cgroup")
_CONTROLLERS = ("memory", "pids", "cpu")
_FILTER = "filter"
"""The key in `Cgroups.parents` of the hierarchy that takes packet filters, which is always of version 2."""
_PARENT = "iarnet"
_CPU_PERIOD_US = 100_000
_REMOVAL_TIMEOUT_S = 10.0


@dataclass(frozen=True)
class Cgroups:
    """The cgroups of instances. `parents` holds their parent directory by controller; version 2 has only one."""

    version: int
    parents: dict[str, Path]

    def confine(self, launch: Launch, name: str, *, memory_bytes: int, cpu_millis: int, processes: int) -> Launch:
        """Create an empty cgroup with these limits, and return the launch that joins it. Raises `OSError`."""
        directories = self.list_directories(name)
        remove_cgroup(directories)
        for directory in directories:
            directory.mkdir(parents=True)
        memory, pids, cpu = (self.parents[controller] / name for controller in _CONTROLLERS)
        quota_us = cpu_millis * _CPU_PERIOD_US // 1000
        if self.version == 2:
            limits = {memory / "memory.max": memory_bytes, cpu / "cpu.max": f"{quota_us} {_CPU_PERIOD_US}"}
            swap, swap_limit, oom_file = memory / "memory.swap.max", 0, memory / "memory.events"
        else:
            limits = {memory / "memory.limit_in_bytes": memory_bytes, cpu / "cpu.cfs_quota_us": quota_us}
            swap, swap_limit = memory / "memory.memsw.limit_in_bytes", memory_bytes
            oom_file = memory / "memory.oom_control"
        limits[pids / "pids.max"] = processes
        if swap.exists():  # only with swap accounting
            limits[swap] = swap_limit
        for file, value in limits.items():
            file.write_text(str(value))
        return launch.model_copy(update={"cgroups": tuple(map(str, directories)), "oom_file": str(oom_file)})

    @property
    def filters_egress(self) -> bool:
        """Whether `block_metadata` has an effect."""
        return _FILTER in self.parents

    def block_metadata(self, name: str, settings: EgressSettings) -> None:
        """Keep a cgroup that `confine` has created from metadata addresses, if possible. Raises `OSError`."""
        if self.filters_egress and settings.block_metadata:
            attach_cgroup_filter(self.parents[_FILTER] / name, list_metadata_rules(settings))

    def list_directories(self, name: str) -> list[Path]:
        """Return the directories of a cgroup, whether it exists or not."""
        return sorted({parent / name for parent in self.parents.values()})


def find_cgroups(root: Path = _ROOT, own: Path = _OWN) -> Cgroups | None:
    """Return where this process may create cgroups with all three controllers, after preparing that place.

    Root uses `iarnet` at the top of the hierarchy. Another user needs a delegated cgroup v2 that contains its own,
    because a cgroup with processes cannot pass controllers on.
    """
    with suppress(OSError):
        if not (root / "cgroup.controllers").exists():
            return _prepare_version_1(root)
        path = own.read_text().rpartition("0::/")[2].strip()
        return _prepare_version_2(root if os.access(root, os.W_OK) else (root / path).parent)
    return None


def remove_cgroup(directories: list[Path]) -> None:
    """Kill the processes in a cgroup and remove it, if it exists. Raises `OSError` if it stays busy."""
    deadline = time.monotonic() + _REMOVAL_TIMEOUT_S
    for directory in directories:
        while directory.exists():
            try:
                directory.rmdir()
            except OSError:
                if time.monotonic() > deadline:
                    raise
                _kill_members(directories)
                time.sleep(0.01)


def _prepare_version_1(root: Path) -> Cgroups | None:
    if not all((root / controller / "cgroup.procs").exists() for controller in _CONTROLLERS):
        return None
    parents = {controller: root / controller / _PARENT for controller in _CONTROLLERS}
    for parent in parents.values():
        parent.mkdir(exist_ok=True)
    is_writable = all(os.access(parent, os.W_OK) for parent in parents.values())
    if os.access(root / "unified/cgroup.procs", os.W_OK) and can_filter_cgroups():
        parents[_FILTER] = root / "unified" / _PARENT
    return Cgroups(1, parents) if is_writable and (parents["cpu"] / "cpu.cfs_quota_us").exists() else None


def _prepare_version_2(base: Path) -> Cgroups:
    request = " ".join(f"+{controller}" for controller in _CONTROLLERS)
    (base / "cgroup.subtree_control").write_text(request)
    (base / _PARENT).mkdir(exist_ok=True)
    (base / _PARENT / "cgroup.subtree_control").write_text(request)
    return Cgroups(
        2, dict.fromkeys((*_CONTROLLERS, _FILTER) if can_filter_cgroups() else _CONTROLLERS, base / _PARENT)
    )


def _kill_members(directories: list[Path]) -> None:
    for directory in directories:
        with suppress(FileNotFoundError):
            if (directory / "pids.max").exists():
                (directory / "pids.max").write_text("0")
            # A process outside this PID namespace is listed as 0, which `kill` would take for our own group.
            for pid in filter(None, map(int, (directory / "cgroup.procs").read_text().split())):
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
