"""Measuring and removing directories that an untrusted program has filled.

The core utilities handle any depth, and never follow a symbolic link that is swapped in during the walk.
"""

import os
import subprocess
from collections.abc import Sequence
from pathlib import Path

MEASURE_COMMAND = ("du", "-skx")

_TIMEOUT_S = 600.0


def measure_directory(directory: Path) -> int:
    """Return the bytes that a directory's content occupies on disk. Blocks."""
    result = _run(*MEASURE_COMMAND, directory)
    if result.returncode and make_accessible(directory):
        result = _run(*MEASURE_COMMAND, directory)
    # It also fails if a file disappears meanwhile, but still prints the sum.
    return int(result.stdout.partition(b"\t")[0] or 0) * 1024


def measure_directories(paths: Sequence[str]) -> dict[str, int]:
    """Return the bytes that each existing directory occupies, as far as it is readable. Blocks."""
    # The errors are dropped, because there can be one for each file.
    result = subprocess.run(
        [*MEASURE_COMMAND, *paths], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, timeout=_TIMEOUT_S, check=False
    )
    return parse_directory_sizes(result.stdout.decode(errors="replace"))


def parse_directory_sizes(output: str) -> dict[str, int]:
    """Return the bytes by directory in the output of `MEASURE_COMMAND`."""
    rows = (line.partition("\t") for line in output.splitlines())
    return {path: int(size) * 1024 for size, _, path in rows if size.isdecimal()}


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
