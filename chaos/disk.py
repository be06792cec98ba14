"""A data directory on a disk of its own, which gets full or slow while the node, its store and its Temporal write."""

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

from chaos.environments import MemoryWorld, playing, with_memory
from chaos.kills import Blow
from tests.conftest import missing
from tests.e2e.harness import NodeProcess, until

SIZE = "192m"
_LARGE_BYTES = 2 << 30
_LEAST_S = 0.5
_MARK = "iarnet-chaos-"
_LOOK_S = 0.05
_BACK_S = 60.0
# What `fsfreeze` asks of the kernel (linux/fs.h): whoever writes waits from the first to the second.
_FREEZE, _THAW = 0xC0045877, 0xC0045878
_LONGEST_WRITE_S = 0.5


@contextmanager
def on_small_disk(folder: Path, longest_s: float = 15.0) -> Iterator[MemoryWorld]:
    """`longest_s`: for so long it is full at most.

    Skips where a file system can't be mounted, which CI must not do.
    """
    made = with_memory(folder)
    with _mounted(made, "-t", "tmpfs", "-o", f"size={SIZE}", f"{_MARK}{os.getpid()}"), playing(made) as provider:
        blows = (
            Blow("disk full", 3, partial(_full, made, longest_s)),
            Blow("disk full, and the node", 1, partial(_full_and_killed, made, longest_s)),
        )
        yield MemoryWorld(made, provider, blows, name="full disk", pause_s=(1.0, 6.0))


@contextmanager
def on_slow_disk(folder: Path, longest_s: float = 15.0) -> Iterator[MemoryWorld]:
    """`longest_s`: for so long it is slow at most."""
    made = with_memory(folder)
    image = folder / f"{_MARK}{os.getpid()}"
    with image.open("wb") as file:
        file.truncate(_LARGE_BYTES)
    subprocess.run(["mkfs.ext4", "-q", image], check=True)
    with _mounted(made, "-o", "loop", str(image)), playing(made) as provider:
        blows = (
            Blow("disk slow", 3, partial(_slow, made, longest_s)),
            Blow("disk slow, and the node", 1, partial(_slow_and_killed, made, longest_s)),
        )
        yield MemoryWorld(made, provider, blows, name="slow disk", pause_s=(1.0, 6.0))


@contextmanager
def _mounted(made: NodeProcess, *what: str) -> Iterator[None]:
    made.data.mkdir(parents=True)
    _unmount_forgotten()
    if subprocess.run(["mount", *what, made.data]).returncode:
        missing("the right to mount a file system")
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", made.data], check=True)


def _full(made: NodeProcess, longest_s: float, random: Random) -> float:
    """Seconds from when there is room again."""
    with _no_room(made):
        _stay_full(made, random.uniform(_LEAST_S, longest_s))
    return _back(made)


def _full_and_killed(made: NodeProcess, longest_s: float, random: Random) -> float:
    """The next one starts when there is room again."""
    with _no_room(made):
        _stay_full(made, random.uniform(_LEAST_S, longest_s))
        made.kill()
    return made.up()


def _slow(made: NodeProcess, longest_s: float, random: Random) -> float:
    """Seconds from when it is quick again."""
    _stay_slow(made, random.uniform(_LEAST_S, longest_s), random)
    return _back(made)


def _slow_and_killed(made: NodeProcess, longest_s: float, random: Random) -> float:
    _stay_slow(made, random.uniform(_LEAST_S, longest_s), random)
    made.kill()
    return made.up()


@contextmanager
def _no_room(made: NodeProcess) -> Iterator[None]:
    ballast = made.data / "ballast"
    try:
        yield
    finally:
        ballast.unlink(missing_ok=True)


def _stay_full(made: NodeProcess, for_s: float) -> None:
    """What somebody gives back is taken, too."""
    until_s = time.monotonic() + for_s
    with (made.data / "ballast").open("ab") as ballast:
        while time.monotonic() < until_s:
            free = shutil.disk_usage(made.data).free
            with suppress(OSError):
                os.posix_fallocate(ballast.fileno(), os.fstat(ballast.fileno()).st_size, max(free, 1))
            time.sleep(_LOOK_S)


def _stay_slow(made: NodeProcess, for_s: float, random: Random) -> None:
    """Whoever writes waits for up to half a second each time."""
    until_s = time.monotonic() + for_s
    disk = os.open(made.data, os.O_RDONLY)
    try:
        while time.monotonic() < until_s:
            with _frozen(disk):
                time.sleep(random.uniform(0, _LONGEST_WRITE_S))
            time.sleep(0.001)
    finally:
        os.close(disk)


@contextmanager
def _frozen(disk: int) -> Iterator[None]:
    """Not even SIGKILL ends who waits for it: it is never left so."""
    fcntl.ioctl(disk, _FREEZE, 0)
    try:
        yield
    finally:
        fcntl.ioctl(disk, _THAW, 0)


def _unmount_forgotten() -> None:
    """By runs that were killed."""
    for line in Path("/proc/self/mounts").read_text().splitlines():
        source, place, *_ = line.split()
        file = Path("/sys/block", Path(source).name, "loop", "backing_file")
        mark = Path(file.read_text().strip() if file.exists() else source).name
        if mark.startswith(_MARK) and not psutil.pid_exists(int(mark.removeprefix(_MARK))):
            subprocess.run(["fsfreeze", "--unfreeze", place], stderr=subprocess.DEVNULL, check=False)
            subprocess.run(["umount", "--lazy", place], check=False)


def _back(made: NodeProcess) -> float:
    """One that has ended is started again, as whoever supervises it does."""
    began = time.monotonic()
    if made.is_dead:
        made.up()
    until(lambda: made.answers, f"the node answers when its disk does:\n{made.tail()}", _BACK_S)
    return time.monotonic() - began
