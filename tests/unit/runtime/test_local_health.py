"""The node's lateness, and the clock and timers that follow it."""

import asyncio
import selectors
import threading
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.runtime.local_health import (
    MAX_SLOWDOWN,
    SAMPLE_INTERVAL_S,
    LocalHealth,
    NodeEventLoop,
    is_overloaded,
    sleep_real_time,
)

START = LocalHealth(sampled_at=0, loop_time=0, cpu_s=0)


def add_samples(health: LocalHealth, count: int, late_s: float, cpu_s: float = 0) -> LocalHealth:
    for _ in range(count):
        health = health.add_sample(health.sampled_at + SAMPLE_INTERVAL_S + late_s, health.cpu_s + cpu_s)
    return health


@pytest.mark.parametrize(("late_s", "cpu_s"), [(0.02, 0), (0.2, 0.7)], ids=["jitter", "busy with its own work"])
def test_healthy_node_keeps_real_time(late_s: float, cpu_s: float) -> None:
    health = add_samples(START, 100, late_s, cpu_s)
    assert (health.slowdown, health.loop_time) == (1, pytest.approx(health.sampled_at))


def test_slowdown_follows_lateness_and_ends_with_it() -> None:
    assert add_samples(START, 200, 0.1).slowdown == pytest.approx(4)
    starved = add_samples(START, 200, 30)
    assert starved.slowdown == MAX_SLOWDOWN
    assert add_samples(starved, 30, 0).slowdown == 1


def test_stall_counts_little_even_before_it_is_sampled() -> None:
    assert START.read_clock(16.75) == 2.75
    assert add_samples(START, 1, 3600).slowdown < 2


@given(st.lists(st.floats(0, 100)))
def test_clock_neither_jumps_nor_stops(delays: list[float]) -> None:
    health = START
    for late_s in delays:
        before, health = health, add_samples(health, 1, late_s)
        rate = (health.read_clock(health.sampled_at) - before.loop_time) / (health.sampled_at - before.sampled_at)
        assert 1 / MAX_SLOWDOWN - 1e-6 <= rate <= 1 + 1e-6


@dataclass
class Machine:
    """Simulated time, in which every wait of the event loop ends `late_s` late."""

    now: float = 0.0
    late_s: float = 1e-6
    wakeups: int = 0

    def select(self, timeout: float) -> list[Any]:
        if timeout:
            self.now += timeout + self.late_s
            self.wakeups += 1
        return []

    def measure(self, sleep: Callable[[float], Awaitable[None]]) -> tuple[float, bool]:
        """Return how long a sleep of 100 s takes, and whether the node is overloaded afterwards."""

        async def run() -> tuple[float, bool]:
            await sleep(100)
            return self.now, is_overloaded()

        def simulate(owner: object, name: str, simulated: Callable[..., Any]) -> None:
            # Other threads keep the real function, or their waits would advance the simulated time.
            real, thread = getattr(owner, name), threading.get_ident()
            patch.setattr(
                owner, name, lambda *a, **k: (simulated if threading.get_ident() == thread else real)(*a, **k)
            )

        with pytest.MonkeyPatch.context() as patch:
            simulate(time, "monotonic", lambda: self.now)
            simulate(time, "process_time", lambda: 0.0)
            simulate(selectors.DefaultSelector, "select", lambda _, timeout: self.select(timeout))
            with asyncio.Runner(loop_factory=NodeEventLoop) as runner:
                return runner.run(run())


def test_timers_of_a_healthy_node_are_punctual() -> None:
    assert Machine().measure(asyncio.sleep) == (pytest.approx(100), False)


def test_timers_of_a_late_node_are_stretched_without_extra_wakeups() -> None:
    machine = Machine(late_s=0.1)
    assert machine.measure(asyncio.sleep) == (pytest.approx(400, rel=0.05), True)
    assert machine.wakeups <= machine.now / SAMPLE_INTERVAL_S


def test_heartbeats_of_a_late_node_keep_real_time() -> None:
    assert Machine(late_s=0.4).measure(sleep_real_time) == (pytest.approx(100, abs=2), True)
