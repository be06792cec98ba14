"""Keeping a long activity alive, and cancellable, while it waits for something else."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from contextvars import ContextVar

from temporalio import activity

_FIRST_S = 0.5
_SHORTEST_S, _LONGEST_S = 1.0, 2.0
_A_SECOND = 8

_beating: set[asyncio.Task[None]] = set()
_within = ContextVar("within", default=False)


@asynccontextmanager
async def heartbeating() -> AsyncIterator[None]:
    """Heartbeats until the block ends: cancellation reaches an activity only through its heartbeats.

    The first one comes after a pause: what is done by then needs none, and none could have told it anything. A local
    activity has none: it is part of its run's task. A block within another adds none.
    """
    if activity.info().is_local or _within.get():
        yield
        return
    task = asyncio.create_task(_beat())
    _beating.add(task)
    outside = _within.set(True)
    try:
        yield
    finally:
        _within.reset(outside)
        _beating.remove(task)
        task.cancel()


def pause_s(beating: int) -> float:
    """Between two heartbeats, where so many activities run.

    Each is a transaction of Temporal's, and where many wait for a machine, that is time which they wait for.
    """
    return min(max(_SHORTEST_S, beating / _A_SECOND), _LONGEST_S)


async def _beat() -> None:
    while True:
        # How many have begun together with this one is known only a moment later.
        await asyncio.sleep(_FIRST_S)
        await asyncio.sleep(pause_s(len(_beating)) - _SHORTEST_S)
        activity.heartbeat()
        await asyncio.sleep(_SHORTEST_S - _FIRST_S)
