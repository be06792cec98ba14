"""Programs that outlive the node which has started them."""

import asyncio
import os
from contextlib import suppress

import psutil

_LOOK_S = 0.2


def started_with(argument: str) -> psutil.Process | None:
    """The one that was started with this argument, among others. A node may have died before it wrote down which."""
    for process in psutil.process_iter(["cmdline"]):
        if argument in (process.info["cmdline"] or ()):
            return process
    return None


async def until_ended(pid: int, within_s: float) -> None:
    """Return as soon as the process has ended, whoever started it, and after `within_s` at the latest.

    On Linux the kernel tells, so that waiting costs nothing; elsewhere this returns early, to have somebody look.
    """
    try:
        watched = os.pidfd_open(pid)
    except ProcessLookupError:
        return
    except (AttributeError, OSError):
        await asyncio.sleep(min(within_s, _LOOK_S))
        return
    loop, ended = asyncio.get_running_loop(), asyncio.Event()
    loop.add_reader(watched, ended.set)
    try:
        with suppress(TimeoutError):
            await asyncio.wait_for(ended.wait(), within_s)
    finally:
        loop.remove_reader(watched)
        os.close(watched)
