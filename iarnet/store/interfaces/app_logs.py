"""The interface of the storage of retained log lines."""

from collections.abc import Sequence
from datetime import datetime
from typing import Protocol

from iarnet.models.app_log import LogChunk, LogSource, RetainedLine


class AppLogRepository(Protocol):
    """The retained log lines of applications, which `iarnet logs` shows. They are deleted with their application."""

    async def append(self, source: LogSource, lines: Sequence[RetainedLine], max_bytes: int) -> None:
        """Store the lines that are later than the instance's last stored line, so a call can be repeated.

        Lines with the same time must therefore be passed in one call. The caller masks secrets first. While the
        application's lines exceed `max_bytes` (the setting `logs.max_size`), the oldest lines of the replica that
        has the most are deleted. Raises `NotFound` if the application does not exist.
        """
        ...

    async def get_last_time(self, source: LogSource) -> datetime | None:
        """Return the time of an instance's last stored line, or None."""
        ...

    async def list_chunks(self, app: str, written_since: datetime | None = None) -> list[LogChunk]:
        """Return an application's chunks, ordered by `last_time`. A chunk counts as written when it grows, too."""
        ...

    async def read_chunk(self, chunk_id: int) -> Sequence[RetainedLine]:
        """Return a chunk's lines, oldest first, or no lines if it has been deleted."""
        ...
