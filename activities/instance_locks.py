"""Per-instance locks. They need only span one process, because only the leader uses providers."""

import asyncio
from weakref import WeakValueDictionary


class InstanceLocks:
    """One lock per instance name, kept only while it is in use."""

    def __init__(self) -> None:
        self._locks: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    def get(self, name: str) -> asyncio.Lock:
        """Return the lock of the named instance."""
        return self._locks.setdefault(name, asyncio.Lock())
