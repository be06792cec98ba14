"""The node's measure of its own lateness, and an event loop whose clock slows down with it.

This is the local health multiplier of Lifeguard (arXiv:1707.00788), applied to every timer. On a starved node,
timeouts grow, so that it does not blame others for its own delay, and periodic work leaves the CPU to changes.
Measure how long someone else has been silent with `loop_time`, and durations that are reported with `time.monotonic`.
"""

import asyncio
import selectors
import time
from collections.abc import Callable
from dataclasses import dataclass

MAX_SLOWDOWN = 8.0
"""Bounds every timer, so that a starved node still detects real failures."""

SAMPLE_INTERVAL_S = 0.5
_HEALTHY_LAG_S = 0.025
_OVERDUE_S = 0.25
# With these two, a single stall of any length does not count as overload.
_MAX_SAMPLE_S, _SAMPLE_WEIGHT = 0.45, 0.1
_OVERLOADED_SLOWDOWN = 2.0


@dataclass(frozen=True)
class LocalHealth:
    """The state after a sample. All values are in seconds.

    Attributes:
        sampled_at: Monotonic time of the sample.
        loop_time: The slowed clock at that moment.
        cpu_s: The CPU time of the process at that moment.
        lag_s: Moving average of how late the samples were, not counting the time that the process was running.
    """

    sampled_at: float
    loop_time: float
    cpu_s: float
    lag_s: float = 0.0

    @property
    def slowdown(self) -> float:
        """Real seconds per second of the slowed clock, from 1 to `MAX_SLOWDOWN`."""
        return min(max(1.0, self.lag_s / _HEALTHY_LAG_S), MAX_SLOWDOWN)

    def read_clock(self, now: float) -> float:
        """Return the slowed clock at the monotonic time `now`. It is slowest while the next sample is overdue."""
        elapsed_s = now - self.sampled_at
        overdue_s = max(0.0, elapsed_s - SAMPLE_INTERVAL_S - _OVERDUE_S)
        return self.loop_time + (elapsed_s - overdue_s) / self.slowdown + overdue_s / MAX_SLOWDOWN

    def add_sample(self, now: float, cpu_s: float) -> "LocalHealth":
        """Return the state after a sample that was due `SAMPLE_INTERVAL_S` after this one."""
        late_s = now - self.sampled_at - SAMPLE_INTERVAL_S - (cpu_s - self.cpu_s)
        lag_s = self.lag_s + _SAMPLE_WEIGHT * (min(max(0.0, late_s), _MAX_SAMPLE_S) - self.lag_s)
        return LocalHealth(now, self.read_clock(now), cpu_s, lag_s)


class NodeEventLoop(asyncio.SelectorEventLoop):
    """An event loop whose timers follow the clock of `health`."""

    def __init__(self) -> None:
        now = time.monotonic()
        self.health = LocalHealth(now, now, time.process_time())
        super().__init__(_SlowedSelector(lambda: self.health.slowdown))
        self.call_soon(self._sample)

    def time(self) -> float:
        """Return the slowed clock in seconds."""
        return self.health.read_clock(time.monotonic())

    def _sample(self) -> None:
        self.health = self.health.add_sample(time.monotonic(), time.process_time())
        self.call_at(self.health.loop_time + SAMPLE_INTERVAL_S / self.health.slowdown, self._sample)


def loop_time() -> float:
    """Return the running loop's clock in seconds."""
    return asyncio.get_running_loop().time()


def get_slowdown(loop: asyncio.AbstractEventLoop | None = None) -> float:
    """Return the factor by which a loop, by default the running one, stretches its timers."""
    loop = loop or asyncio.get_running_loop()
    return loop.health.slowdown if isinstance(loop, NodeEventLoop) else 1.0


def is_overloaded() -> bool:
    """Return whether this process has been late for long enough that users notice it."""
    return get_slowdown() >= _OVERLOADED_SLOWDOWN


async def sleep_real_time(duration_s: float) -> None:
    """Sleep without the slowdown, as before a heartbeat that another process expects by its own clock."""
    deadline = time.monotonic() + duration_s
    while (remaining_s := deadline - time.monotonic()) > 0:
        # In steps, because the slowdown may rise meanwhile.
        step_s = min(remaining_s / get_slowdown(), duration_s / MAX_SLOWDOWN)
        await asyncio.sleep(step_s)


class _SlowedSelector(selectors.DefaultSelector):
    """Converts the loop's waits to real time. Otherwise, it would wake many times before each timer."""

    def __init__(self, read_slowdown: Callable[[], float]) -> None:
        super().__init__()
        self._read_slowdown = read_slowdown

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        return super().select(timeout and timeout * self._read_slowdown())
