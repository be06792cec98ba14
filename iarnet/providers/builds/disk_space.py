"""The checks for free disk space before and during a build."""

import asyncio
import shutil
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import asynccontextmanager
from pathlib import Path

from iarnet.errors import InsufficientCapacity
from iarnet.models.resources import MIB

_CHECK_INTERVAL_S = 0.5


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


@asynccontextmanager
async def abort_if_disk_fills(directories: Sequence[Path], minimum_bytes: int) -> AsyncIterator[None]:
    """Cancel the block and raise as `require_free_space`, once a file system has less than `minimum_bytes` free."""

    async def watch() -> InsufficientCapacity:
        while True:
            await asyncio.sleep(_CHECK_INTERVAL_S)
            try:
                await asyncio.to_thread(require_free_space, directories, minimum_bytes)
            except InsufficientCapacity as error:
                deadline.reschedule(0)
                return error

    try:
        async with asyncio.timeout(None) as deadline:
            watcher = asyncio.create_task(watch())
            try:
                yield
            finally:
                watcher.cancel()
    except TimeoutError:
        if deadline.expired():
            raise watcher.result() from None
        raise
