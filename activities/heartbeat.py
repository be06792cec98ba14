"""Background heartbeats that keep a long-running activity alive and cancellable."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from contextvars import ContextVar

from temporalio import activity

WATCH_INTERVAL_S = 3.0
"""The interval of activities that run even on an idle node. On its slowest clock, this stays below their timeout."""

_INITIAL_DELAY_S = 0.5
_MIN_INTERVAL_S, _MAX_INTERVAL_S = 1.0, 2.0
_TARGET_HEARTBEATS_PER_S = 8

_heartbeat_tasks: set[asyncio.Task[None]] = set()
_is_heartbeating = ContextVar("within", default=False)


@asynccontextmanager
async def auto_heartbeat(min_interval_s: float = _MIN_INTERVAL_S) -> AsyncIterator[None]:
    """Send heartbeats while the block runs. An activity learns of cancellation only through heartbeats.

    The first heartbeat is delayed, so short activities send none. Local activities and nested blocks send none
    either.
    """
    if activity.info().is_local or _is_heartbeating.get():
        yield
        return
    task = asyncio.create_task(_heartbeat_loop(min_interval_s))
    _heartbeat_tasks.add(task)
    token = _is_heartbeating.set(True)
    try:
        yield
    finally:
        _is_heartbeating.reset(token)
        _heartbeat_tasks.remove(task)
        task.cancel()


def heartbeat_interval_s(active: int) -> float:
    """Return the seconds between heartbeats when `active` activities are heartbeating.

    Each heartbeat is a Temporal transaction that competes for the same machine, so the interval grows with the load.
    """
    return min(max(_MIN_INTERVAL_S, active / _TARGET_HEARTBEATS_PER_S), _MAX_INTERVAL_S)


async def _heartbeat_loop(min_interval_s: float) -> None:
    while True:
        # Wait briefly before counting, so that activities that started together are included.
        await asyncio.sleep(_INITIAL_DELAY_S)
        await asyncio.sleep(heartbeat_interval_s(len(_heartbeat_tasks)) - _MIN_INTERVAL_S)
        activity.heartbeat()
        await asyncio.sleep(min_interval_s - _INITIAL_DELAY_S)
