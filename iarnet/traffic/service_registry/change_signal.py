"""Wakes the watchers of services when the store changes. One watch of the store serves all of them."""

import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing, suppress

from iarnet.errors import IarnetError
from iarnet.store.base import Store

_RELEVANT_KINDS = frozenset({"app", "provider", "resource", "service"})
_RETRY_INTERVAL_S = 1.0
_MIN_INTERVAL_S = 0.2
"""Bounds how often a watcher reads the store during a deployment."""


class ChangeSignal:
    """Watches the store while there are watchers."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._watchers: set[asyncio.Event] = set()
        self._task: asyncio.Task[None] | None = None

    async def follow(self) -> AsyncGenerator[None, None]:
        """Yield at once, and again whenever a service may have changed since the previous yield."""
        is_changed = asyncio.Event()
        self._watchers.add(is_changed)
        self._task = self._task or asyncio.create_task(self._watch_store())
        try:
            while True:
                is_changed.clear()
                yield
                await asyncio.sleep(_MIN_INTERVAL_S)
                await is_changed.wait()
        finally:
            self._watchers.remove(is_changed)
            if not self._watchers and self._task:
                self._task.cancel()
                self._task = None

    async def _watch_store(self) -> None:
        while True:
            # The first batch of a new watch is None, so nothing is missed during an outage.
            with suppress(IarnetError):
                async with aclosing(self._store.watch_changes()) as batches:
                    async for batch in batches:
                        if batch is None or any(notice.kind in _RELEVANT_KINDS for notice in batch):
                            for watcher in self._watchers:
                                watcher.set()
            await asyncio.sleep(_RETRY_INTERVAL_S)
