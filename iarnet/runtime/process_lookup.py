"""Finding and waiting for processes that outlive the node that started them."""

import asyncio
import os
from contextlib import suppress

import psutil

_POLL_INTERVAL_S = 0.2


def find_process_by_argument(argument: str) -> psutil.Process | None:
    """Return a process whose command line contains this argument, or None.

    This finds a child whose node crashed before recording its PID.
    """
    for process in psutil.process_iter(["cmdline"]):
        if argument in (process.info["cmdline"] or ()):
            return process
    return None


async def wait_for_process_exit(pid: int, timeout_s: float) -> None:
    """Wait up to `timeout_s` seconds for a process to exit. It need not be a child process.

    On Linux this waits on a pidfd. Elsewhere it returns after a short sleep, so the caller must check and call again.
    """
    try:
        pidfd = os.pidfd_open(pid)
    except ProcessLookupError:
        return
    except (AttributeError, OSError):
        await asyncio.sleep(min(timeout_s, _POLL_INTERVAL_S))
        return
    loop, exited = asyncio.get_running_loop(), asyncio.Event()
    loop.add_reader(pidfd, exited.set)
    try:
        with suppress(TimeoutError):
            await asyncio.wait_for(exited.wait(), timeout_s)
    finally:
        loop.remove_reader(pidfd)
        os.close(pidfd)
