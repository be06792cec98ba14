"""Measurement of CPU use by unrelated processes, which can dominate the results on a small machine."""

import asyncio
import os
import resource
import time

import psutil

_POLL_INTERVAL_S = 0.5
_IDLE_FRACTION = 0.08


class BackgroundLoad:
    """Measures the fraction of all cores that unrelated processes have used since this object was created."""

    def __init__(self) -> None:
        self._started_at = time.monotonic()
        self._total_s, self._own_s = _machine_cpu_s(), _own_cpu_s()

    def fraction(self) -> float:
        unrelated_s = (_machine_cpu_s() - self._total_s) - (_own_cpu_s() - self._own_s)
        return max(0.0, unrelated_s / ((time.monotonic() - self._started_at) * (os.cpu_count() or 1)))


async def wait_for_idle_machine(within_s: float) -> None:
    """Wait until unrelated processes are nearly idle, or until the timeout expires."""
    deadline = time.monotonic() + within_s
    while time.monotonic() < deadline:
        background = BackgroundLoad()
        await asyncio.sleep(_POLL_INTERVAL_S)
        if background.fraction() < _IDLE_FRACTION:
            return


def _machine_cpu_s() -> float:
    times = psutil.cpu_times()
    return float(times.user + times.nice + times.system + times.irq + times.softirq + times.steal)


def _own_cpu_s() -> float:
    """Return the CPU seconds of this process and its running and exited children."""
    used = [resource.getrusage(who) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN)]
    running = 0.0
    for child in psutil.Process().children(recursive=True):
        try:
            times = child.cpu_times()
        except psutil.NoSuchProcess:
            continue  # it will be counted among the exited children
        running += times.user + times.system
    return sum(u.ru_utime + u.ru_stime for u in used) + running
