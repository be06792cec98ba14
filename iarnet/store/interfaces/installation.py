"""The store's interface for the identity of the installation."""

from datetime import datetime
from typing import Protocol


class InstallationRepository(Protocol):
    """Storage of the installation's identity."""

    async def get_or_create_owner(self, proposed: str) -> str:
        """Return the owner label of this installation's resources. The first call stores `proposed`."""
        ...

    async def get_identity(self) -> bytes | None:
        """Return the encrypted copy of the node's network identity, or None if there is none yet."""
        ...

    async def put_identity(self, sealed: bytes) -> None:
        """Replace that copy, so that it survives a power loss. The installation must have an owner."""
        ...

    async def get_restore_time(self) -> datetime | None:
        """Return when the store was last restored from a backup, or None if it never was."""
