"""The store's interface for the records of idempotency keys."""

from datetime import timedelta
from typing import Protocol


class IdempotencyRepository(Protocol):
    """Opaque records that expire. A change names the record that it expects, so it cannot affect a newer one."""

    async def claim(self, key: str, record: bytes, lifetime: timedelta) -> bytes:
        """Store a record unless the key has one, and return the key's record. Expired records are deleted first.

        Of concurrent calls in any number of processes, exactly one gets its own record back.
        """
        ...

    async def replace(self, key: str, expected: bytes, record: bytes) -> None:
        """Replace the key's record if it is `expected`. Its expiry time stays the same."""
        ...

    async def release(self, key: str, expected: bytes) -> None:
        """Delete the key's record if it is `expected`."""
        ...
