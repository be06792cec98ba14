"""The check for free disk space before a build."""

import shutil
from collections.abc import Iterable
from pathlib import Path

from iarnet.errors import InsufficientCapacity
from iarnet.models.resources import MIB


def require_free_space(directories: Iterable[Path], minimum_bytes: int) -> None:
    """Raise `InsufficientCapacity` if a directory's file system has less than `minimum_bytes` free.

    A directory that can't be measured is skipped, such as that of an engine in a virtual machine.
    """
    for directory in directories:
        try:
            free = shutil.disk_usage(directory).free
        except OSError:
            continue
        if free < minimum_bytes:
            raise InsufficientCapacity(
                f"The disk of {directory} is nearly full: {free // MIB:,} MiB are free, and a build needs "
                f"{minimum_bytes // MIB:,} MiB.",
                where=str(directory),
                hint="Free disk space, for example with `docker builder prune`, or lower system_reserve.storage.",
            )
