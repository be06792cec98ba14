"""A cache of a measurement that is too slow to take for each request."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from datetime import datetime, timedelta
from typing import Generic, TypeVar

from iarnet.errors import IarnetError

_Key = TypeVar("_Key")
_Value = TypeVar("_Value")

REFRESH_INTERVAL = timedelta(minutes=5)
_MAX_AGE = 2 * REFRESH_INTERVAL
_WAIT_S = 1.0


class MeasurementCache(Generic[_Key, _Value]):
    """Measures in the background, at most once per `REFRESH_INTERVAL`, and only when a result is requested."""

    def __init__(self) -> None:
        self._task: asyncio.Task[None] | None = None
        self._started_at: datetime | None = None
        self._result: tuple[datetime, Mapping[_Key, _Value]] | None = None

    async def get(
        self, measure: Callable[[], Awaitable[Mapping[_Key, _Value]]], now: datetime
    ) -> Mapping[_Key, _Value]:
        """Return the last result, or nothing if it is too old. A call that starts a measurement waits briefly."""
        is_due = self._started_at is None or abs(now - self._started_at) >= REFRESH_INTERVAL
        if is_due and (self._task is None or self._task.done()):
            self._started_at, self._task = now, asyncio.create_task(self._refresh(measure, now))
            await asyncio.wait([self._task], timeout=_WAIT_S)
        return self._result[1] if self._result and abs(now - self._result[0]) <= _MAX_AGE else {}

    async def _refresh(self, measure: Callable[[], Awaitable[Mapping[_Key, _Value]]], now: datetime) -> None:
        # The result becomes absent, and the failure is reported where it has an effect.
        with suppress(IarnetError):
            self._result = now, await measure()
