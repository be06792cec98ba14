"""Remove a host's processes and its engine's data when the process that created them ends, even by SIGKILL."""

import os
import shutil
import sys
import time
from contextlib import suppress
from pathlib import Path

from tools.cluster.hosts import ClusterError, Host

_CONTROL_GROUPS = Path("/sys/fs/cgroup")
_TIMEOUT_S = 60


def main(namespace_descriptor: str, directory: str) -> None:
    """Wait for the end of standard input, then clean up."""
    sys.stdin.read()
    Host(f"/proc/self/fd/{namespace_descriptor}").kill_processes()
    remove_engine_data(Path(directory))


def remove_engine_data(directory: Path) -> None:
    """Remove a killed engine's directory and its control groups."""
    wait_for_containers(directory)
    for group in _list_control_groups(directory):
        with suppress(OSError):
            group.rmdir()
    shutil.rmtree(directory, ignore_errors=True)


def wait_for_containers(directory: Path) -> None:
    """Wait until the kernel has ended the containers of a killed engine."""
    deadline = time.monotonic() + _TIMEOUT_S
    for group in _list_control_groups(directory):
        with suppress(OSError):
            while (group / "cgroup.procs").read_text():
                if time.monotonic() > deadline:
                    raise ClusterError(f"Processes in {group} still run {_TIMEOUT_S} s after SIGKILL.")
                time.sleep(0.02)


def _list_control_groups(directory: Path) -> list[Path]:
    """Return an engine's control groups (version 1 or 2), children first. They have its directory's name."""
    roots = (_CONTROL_GROUPS / directory.name, *_CONTROL_GROUPS.glob(f"*/{directory.name}"))
    return [Path(path) for root in roots for path, _, _ in os.walk(root, topdown=False)]


if __name__ == "__main__":
    main(*sys.argv[1:])
