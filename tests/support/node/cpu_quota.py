"""A CPU quota for a node and all its processes, with cgroup v1 or v2."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

import psutil

from tests.conftest import skip_missing
from tests.support.node.harness import NodeProcess
from tests.support.tiers import require
from workers.temporal.embedded_server import find_temporal_processes

_IS_V2 = Path("/sys/fs/cgroup/cgroup.controllers").exists()
_ROOT = Path("/sys/fs/cgroup" if _IS_V2 else "/sys/fs/cgroup/cpu")
_PERIOD_US = 100_000


@dataclass(frozen=True)
class CpuQuota:
    """A control group. Processes that its members start belong to it too."""

    directory: Path

    def add(self, node: NodeProcess) -> None:
        """Add the node, the servers that it has adopted from an earlier process, and their descendants."""
        assert node.process
        known = {node.process.pid, *(each.pid for each in find_temporal_processes(node.data))}
        for root in psutil.process_iter(["cmdline"]):
            if root.pid in known or f"{node.data}/" in " ".join(root.info["cmdline"] or ()):
                with suppress(psutil.NoSuchProcess):
                    for process in (root, *root.children(recursive=True)):
                        _move(process.pid, self.directory)

    def set_limit(self, cores: float | None) -> None:
        if _IS_V2:
            (self.directory / "cpu.max").write_text(f"{round(cores * _PERIOD_US) if cores else 'max'} {_PERIOD_US}")
        else:
            (self.directory / "cpu.cfs_quota_us").write_text(str(round(cores * _PERIOD_US) if cores else -1))

    def list_pids(self) -> list[int]:
        return [int(pid) for pid in (self.directory / "cgroup.procs").read_text().split()]


@contextmanager
def limit_cpu(node: NodeProcess, cores: float) -> Iterator[CpuQuota]:
    """Limit a node, its Temporal and its Envoy together to a share of a core. Skips without the right to."""
    require("root")
    if not os.access(_ROOT, os.W_OK) or (
        _IS_V2 and "cpu" not in (_ROOT / "cgroup.subtree_control").read_text().split()
    ):
        skip_missing("a writable CPU controller in /sys/fs/cgroup")
    quota = CpuQuota(_ROOT / f"iarnet-quota-{os.getpid()}-{node.name}")
    quota.directory.mkdir()
    try:
        quota.add(node)
        assert "temporal" in {each.name() for each in psutil.process_iter() if each.pid in quota.list_pids()}
        quota.set_limit(cores)
        yield quota
    finally:
        quota.set_limit(None)
        while pids := quota.list_pids():
            for pid in pids:
                _move(pid, _find_own_group())
        quota.directory.rmdir()


def _find_own_group() -> Path:
    rows = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    path = next(path for _, controllers, path in rows if ("" if _IS_V2 else "cpu") in controllers.split(","))
    return _ROOT / path.lstrip("/")


def _move(pid: int, group: Path) -> None:
    with suppress(ProcessLookupError):
        (group / "cgroup.procs").write_text(str(pid))
