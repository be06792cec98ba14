"""The store's interface for the identity of the installation."""

from datetime import datetime
from typing import Protocol


class InstallationRepository(Protocol):
    """Storage of the installation's identity."""

    async def get_or_create_owner(self, proposed: str) -> str:
        """Return the owner label of this installation's resources. The first call stores `proposed`."""
        ...

    async def get_restore_time(self) -> datetime | None:
        """Return when the store was last restored from a backup, or None if it never was."""
