"""Tells the caches and open streams of this process that it may have changed somebody's access."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import suppress

from sqlalchemy import Connection

from iarnet.models.change_notice import ChangeBatch
from iarnet.store.database import Database, T


class AccessDatabase:
    """The `Database` of users, credentials, projects and bindings. It implements `AccessChanges`."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._waiters: set[asyncio.Event] = set()
        self.count = 0

    async def wait(self, count: int, timeout_s: float) -> None:
        """Wait until `self.count` differs from `count`, or for the timeout."""
        if count != self.count:
            return
        changed = asyncio.Event()
        self._waiters.add(changed)
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(timeout_s):
                    await changed.wait()
        finally:
            self._waiters.remove(changed)

    async def read(self, work: Callable[[Connection], T]) -> T:
        """Run a read-only transaction."""
        return await self._database.read(work)

    async def write(self, work: Callable[[Connection], T]) -> T:
        """Run a write transaction, and count it."""
        return await self._count(self._database.write(work))

    async def write_serializable(self, work: Callable[[Connection], T]) -> T:
        """Run a serializable write transaction, and count it."""
        return await self._count(self._database.write_serializable(work))

    async def write_durable(self, work: Callable[[Connection], T]) -> T:
        """Run a durable write transaction, and count it."""
        return await self._count(self._database.write_durable(work))

    def watch_changes(self) -> AsyncGenerator[ChangeBatch, None]:
        """Watch the underlying database."""
        return self._database.watch_changes()

    async def aclose(self) -> None:
        """Close the underlying database."""
        await self._database.aclose()

    async def _count(self, transaction: Awaitable[T]) -> T:
        try:
            return await transaction
        finally:
            # A transaction may have committed even if the call fails.
            self.count += 1
            for changed in self._waiters:
                changed.set()
