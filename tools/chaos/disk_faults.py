"""Disk faults: the file system of the data directory, with the store and Temporal's database, gets full or slow."""

import fcntl
import os
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from random import Random

import psutil

from tests.conftest import skip_missing
from tests.support.node.harness import NodeProcess, until
from tools.chaos.environments import MemoryEnvironment, create_memory_node, run_memory_node
from tools.chaos.process_faults import Fault

SMALL_DISK_SIZE = "192m"
_LARGE_BYTES = 2 << 30
_MIN_DURATION_S = 0.5
_SOURCE_PREFIX = "iarnet-chaos-"
_POLL_S = 0.05
_RECOVERY_TIMEOUT_S = 60.0
# The ioctls behind `fsfreeze` (linux/fs.h). Writers block between the two.
_FREEZE, _THAW = 0xC0045877, 0xC0045878
_MAX_WRITE_DELAY_S = 0.5


@contextmanager
def full_disk_environment(directory: Path, max_duration_s: float = 15.0) -> Iterator[MemoryEnvironment]:
    """Yield an environment whose disk is full for up to `max_duration_s` at a time.

    Skips if file systems can't be mounted; in CI that is a failure.
    """
    process = create_memory_node(directory)
    with (
        _mounted(process, "-t", "tmpfs", "-o", f"size={SMALL_DISK_SIZE}", f"{_SOURCE_PREFIX}{os.getpid()}"),
        run_memory_node(process) as provider,
    ):
        faults = (
            Fault("disk full", 3, partial(_fill_disk, process, max_duration_s)),
            Fault("disk full and node killed", 1, partial(_fill_disk_and_kill, process, max_duration_s)),
        )
        yield MemoryEnvironment(process, provider, faults, name="full disk", pause_s=(1.0, 6.0))


@contextmanager
def slow_disk_environment(directory: Path, max_duration_s: float = 15.0) -> Iterator[MemoryEnvironment]:
    """Yield an environment whose disk is slow for up to `max_duration_s` at a time."""
    process = create_memory_node(directory)
    image = directory / f"{_SOURCE_PREFIX}{os.getpid()}"
    with image.open("wb") as file:
        file.truncate(_LARGE_BYTES)
    subprocess.run(["mkfs.ext4", "-q", image], check=True)
    with _mounted(process, "-o", "loop", str(image)), run_memory_node(process) as provider:
        faults = (
            Fault("disk slow", 3, partial(_slow_disk, process, max_duration_s)),
            Fault("disk slow and node killed", 1, partial(_slow_disk_and_kill, process, max_duration_s)),
        )
        yield MemoryEnvironment(process, provider, faults, name="slow disk", pause_s=(1.0, 6.0))


@contextmanager
def _mounted(process: NodeProcess, *mount_args: str) -> Iterator[None]:
    process.data.mkdir(parents=True)
    _unmount_leftovers()
    if subprocess.run(["mount", *mount_args, process.data]).returncode:
        skip_missing("permission to mount a file system")
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", process.data], check=True)


def _fill_disk(process: NodeProcess, max_duration_s: float, random: Random) -> float:
    """Fill the disk for a random time. Return the seconds from freeing it until the node responds."""
    with _removing_ballast(process):
        _keep_full(process, random.uniform(_MIN_DURATION_S, max_duration_s))
    return _wait_for_recovery(process)


def _fill_disk_and_kill(process: NodeProcess, max_duration_s: float, random: Random) -> float:
    """Kill the node while the disk is full, and restart it after freeing the space."""
    with _removing_ballast(process):
        _keep_full(process, random.uniform(_MIN_DURATION_S, max_duration_s))
        process.kill()
    return process.up()


def _slow_disk(process: NodeProcess, max_duration_s: float, random: Random) -> float:
    """Slow the disk for a random time. Return the seconds from the end of that until the node responds."""
    _keep_slow(process, random.uniform(_MIN_DURATION_S, max_duration_s), random)
    return _wait_for_recovery(process)


def _slow_disk_and_kill(process: NodeProcess, max_duration_s: float, random: Random) -> float:
    _keep_slow(process, random.uniform(_MIN_DURATION_S, max_duration_s), random)
    process.kill()
    return process.up()


@contextmanager
def _removing_ballast(process: NodeProcess) -> Iterator[None]:
    ballast = process.data / "ballast"
    try:
        yield
    finally:
        ballast.unlink(missing_ok=True)


def _keep_full(process: NodeProcess, duration_s: float) -> None:
    """Keep the disk full, also claiming space that is freed in the meantime."""
    deadline = time.monotonic() + duration_s
    with (process.data / "ballast").open("ab") as ballast:
        while time.monotonic() < deadline:
            free = shutil.disk_usage(process.data).free
            with suppress(OSError):
                os.posix_fallocate(ballast.fileno(), os.fstat(ballast.fileno()).st_size, max(free, 1))
            time.sleep(_POLL_S)


def _keep_slow(process: NodeProcess, duration_s: float, random: Random) -> None:
    """Freeze the file system repeatedly, so that each write blocks for up to half a second."""
    deadline = time.monotonic() + duration_s
    disk = os.open(process.data, os.O_RDONLY)
    try:
        while time.monotonic() < deadline:
            with _frozen(disk):
                time.sleep(random.uniform(0, _MAX_WRITE_DELAY_S))
            time.sleep(0.001)
    finally:
        os.close(disk)


@contextmanager
def _frozen(disk: int) -> Iterator[None]:
    """Freeze the file system and always thaw it: not even SIGKILL ends a process that is blocked on it."""
    fcntl.ioctl(disk, _FREEZE, 0)
    try:
        yield
    finally:
        fcntl.ioctl(disk, _THAW, 0)


def _unmount_leftovers() -> None:
    """Unmount the file systems that killed runs left behind."""
    for line in Path("/proc/self/mounts").read_text().splitlines():
        source, mount_point, *_ = line.split()
        file = Path("/sys/block", Path(source).name, "loop", "backing_file")
        source_name = Path(file.read_text().strip() if file.exists() else source).name
        if source_name.startswith(_SOURCE_PREFIX) and not psutil.pid_exists(
            int(source_name.removeprefix(_SOURCE_PREFIX))
        ):
            subprocess.run(["fsfreeze", "--unfreeze", mount_point], stderr=subprocess.DEVNULL, check=False)
            subprocess.run(["umount", "--lazy", mount_point], check=False)


def _wait_for_recovery(process: NodeProcess) -> float:
    """Return the seconds until the node responds. If it has exited, restart it as a supervisor would."""
    started = time.monotonic()
    if process.is_dead:
        process.up()
    until(
        lambda: process.is_responding,
        f"the node responds after the disk has recovered:\n{process.tail()}",
        _RECOVERY_TIMEOUT_S,
    )
    return time.monotonic() - started
