"""The interface of the storage of groups."""

from typing import Protocol

from iarnet.models.group import GroupEntry


class GroupRepository(Protocol):
    """The groups that this node has joined or is invited to. They fill `ProviderState.groups`."""

    async def save(self, entry: GroupEntry) -> None:
        """Create or replace the entry with this ID."""

    async def delete(self, group_id: str) -> None:
        """Delete an entry if it exists."""

    async def list_entries(self) -> list[GroupEntry]:
        """Return all entries, ordered by ID."""
        ...

    async def require_membership(self, name: str) -> None:
        """Raise `NotFound` unless this node is a member of a group with this name."""
