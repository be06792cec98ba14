"""Disk images for the tests of virtual machines, which `tools/setup/guests.py` builds."""

import fcntl
import os
import platform
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path

import pytest

from tests.conftest import skip_missing
from tests.support.tiers import require

GUEST_MEMORY_BYTES = 128 * 1024**2

_MACHINE = Path(__file__).parents[3] / "tools" / "setup" / "machine.py"

needs_x86 = pytest.mark.skipif(platform.machine() != "x86_64", reason="virtual machines need x86-64")


@cache
def find_guest(name: str = "minimal") -> Path:
    """Return a guest's image, or skip the test if QEMU is missing."""
    require("third-party")
    if not (shutil.which("qemu-system-x86_64") and shutil.which("qemu-img")):
        skip_missing("QEMU (`python3 tools/setup/machine.py guest minimal` installs it)")
    built = subprocess.run([sys.executable, _MACHINE, "guest", name], capture_output=True, text=True, timeout=1800)
    if built.returncode:
        skip_missing(f"the guest {name}: {built.stderr}")
    return Path(built.stdout.splitlines()[-1])


@contextmanager
def reserve_emulator() -> Iterator[None]:
    """Keep other test processes from running guests, each of which occupies a core."""
    descriptor = os.open(find_guest().parent, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)
