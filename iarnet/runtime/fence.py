"""The fence that keeps a former leader from changing anything outside the store; see decision 0342.

The store checks the epoch in each transaction. Providers cannot, so the leader checks its own lease before each call.
The fence is a context variable, which every task that a leader starts inherits and keeps after the term has ended.
"""

import asyncio
import math
import time
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from iarnet.errors import StoreUnavailable

_current: ContextVar["Fence | None"] = ContextVar("fence", default=None)


class Fence:
    """The knowledge that one process has of its lease with this epoch. Times are those of `read_uptime`."""

    def __init__(self, epoch: int, valid_until: float = math.inf) -> None:
        self.epoch = epoch
        self.is_closed = False
        self._valid_until = valid_until
        self._changed = asyncio.Event()

    @property
    def is_current(self) -> bool:
        """Whether no other process can have taken the lease."""
        return not self.is_closed and read_uptime() < self._valid_until

    def extend(self, valid_until: float) -> None:
        """Record a renewal of the lease."""
        self._valid_until = valid_until
        self._changed.set()

    def close(self) -> None:
        """Refuse everything from now on."""
        self.is_closed = True
        self._changed.set()

    async def confirm(self) -> None:
        """Wait until the lease is known to be current. Raises `StoreUnavailable` once the fence is closed."""
        while not self.is_current:
            if self.is_closed:
                raise build_fenced_error(self.epoch)
            self._changed.clear()
            await self._changed.wait()

    async def wait_closed(self) -> None:
        """Wait until the fence is closed."""
        while not self.is_closed:
            self._changed.clear()
            await self._changed.wait()

    @contextmanager
    def apply(self) -> Iterator[None]:
        """Subject the block, and all tasks that it creates, to this fence."""
        token = _current.set(self)
        try:
            yield
        finally:
            _current.reset(token)


async def confirm_leadership() -> None:
    """Confirm the caller's fence, if it has one, before an effect outside the store. See `Fence.confirm`."""
    if fence := _current.get():
        await fence.confirm()


def build_fenced_error(epoch: int) -> StoreUnavailable:
    """Return the retryable error with which a former leader's work is refused."""
    return StoreUnavailable(
        "This process no longer leads the node.",
        where=f"epoch {epoch}",
        hint="Try again; another process takes over.",
    )


def read_uptime() -> float:
    """Return monotonic seconds that, on Linux, include the time for which the machine was suspended."""
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))
