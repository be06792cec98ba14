"""The interface of the storage of the audit log."""

from collections.abc import Callable
from datetime import datetime
from typing import Protocol

from iarnet.models.audit import AuditCheckpoint, AuditEntry, AuditFilter, AuditRecord

LinkEntries = Callable[[AuditCheckpoint, list[AuditEntry]], list[AuditRecord]]
"""Returns the records that continue a chain after its head."""


class AuditRepository(Protocol):
    """A queue of entries, and the chain of records that they become.

    A row that cannot be parsed is read with the action `audit.unreadable`, so that it hides and blocks no other.
    """

    async def enqueue(
        self, entry: AuditEntry, *, hold_until: datetime | None = None, replaces: int | None = None
    ) -> int:
        """Queue an entry in place of `replaces`, and return its ID. It is not sealed before `hold_until`."""
        ...

    async def seal(self, link: LinkEntries, now: datetime, limit: int) -> int:
        """Move up to `limit` entries to the chain, atomically and one process at a time. Return how many."""
        ...

    async def get_head(self) -> AuditCheckpoint:
        """Return the sequence number and hash of the last record."""
        ...

    async def list_before(self, filter: AuditFilter, before: int | None, limit: int) -> list[AuditRecord]:
        """Return matching records with a sequence number below `before`, newest first."""
        ...

    async def list_after(self, filter: AuditFilter, after: int | None, limit: int) -> list[AuditRecord]:
        """Return matching records with a sequence number above `after`, oldest first."""
        ...
