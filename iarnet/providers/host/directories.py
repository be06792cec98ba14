"""Measuring and removing directories that an untrusted program has filled.

The core utilities handle any depth, and never follow a symbolic link that is swapped in during the walk.
"""

import os
import subprocess
from pathlib import Path

_TIMEOUT_S = 600.0


def measure_directory(directory: Path) -> int:
    """Return the bytes that a directory's content occupies on disk. Blocks."""
    result = _run("du", "-skx", directory)
    if result.returncode and make_accessible(directory):
        result = _run("du", "-skx", directory)
    # It also fails if a file disappears meanwhile, but still prints the sum.
    return int(result.stdout.partition(b"\t")[0] or 0) * 1024


def remove_directory(directory: Path) -> None:
    """Remove a directory with its content, if it exists. Blocks. Raises `OSError`."""
    if _run("rm", "-rf", directory).returncode:
        make_accessible(directory)
        if (result := _run("rm", "-rf", directory)).returncode:
            raise OSError(result.stderr.decode(errors="replace").partition("\n")[0])


def make_accessible(directory: Path) -> bool:
    """Restore the owner's permissions, unless this process is root and needs none. Return whether it did."""
    if os.geteuid() == 0:
        return False
    _run("chmod", "-R", "u+rwX", directory)
    return True


def _run(*argv: str | Path) -> "subprocess.CompletedProcess[bytes]":
    return subprocess.run(argv, capture_output=True, timeout=_TIMEOUT_S, check=False)
