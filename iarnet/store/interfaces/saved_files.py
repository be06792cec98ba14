"""The interface of the storage of saved files."""

from collections.abc import AsyncGenerator, AsyncIterable
from typing import Protocol

from iarnet.models.written_files import SavedFiles


class SavedFileRepository(Protocol):
    """Storage of the files of removed instances. A record outlives its app, and keeps the name in its project."""

    async def put(self, saved: SavedFiles, archive: AsyncIterable[bytes] | None = None) -> None:
        """Replace a record and its archive. The record is `incomplete` until all of the archive is stored."""

    async def update(self, saved: SavedFiles) -> None:
        """Replace a record, if it exists, and keep its archive."""

    def read_archive(self, id: str) -> AsyncGenerator[bytes, None]:
        """Stream an archive. Raises `NotFound` if it is missing or incomplete, or is deleted meanwhile."""
        ...

    async def delete(self, id: str) -> None:
        """Delete a record and its archive, if they exist."""

    async def list(self, app: str | None = None) -> list[SavedFiles]:
        """Return the records, newest first."""
        ...
