"""The groups that this node has joined or is invited to. Reads come from memory, and writes go to the store first."""

import asyncio
from collections.abc import Callable

import structlog

from iarnet.errors import AlreadyExists, NotFound
from iarnet.models.group import GroupEntry, GroupRecord
from iarnet.store.interfaces.groups import GroupRepository

log = structlog.get_logger()


class GroupTable:
    """The entries by group ID.

    Attributes:
        lock: Held from reading an entry until its replacement is saved.
        changed: Set when an entry has changed.
        unannounced: The IDs of the groups whose workflow has to be told of a change.
    """

    def __init__(self, repository: GroupRepository, changed: asyncio.Event) -> None:
        self.entries: dict[str, GroupEntry] = {}
        self.lock = asyncio.Lock()
        self.changed = changed
        self.unannounced: set[str] = set()
        self._repository = repository

    async def load(self) -> None:
        """Read the entries from the store."""
        self.entries = {entry.id: entry for entry in await self._repository.list_entries()}
        self.unannounced = {id for id, entry in self.entries.items() if entry.state != "invited"}

    def require_unused_name(self, name: str) -> None:
        """Raise `AlreadyExists` if `placement.group` would be ambiguous with another group of this name."""
        if self._is_name_used(name):
            hint = f"Use another group name, or run `iarnet network groups leave {name}` first."
            raise AlreadyExists(f"This node is already a member of a group named {name}.", where=name, hint=hint)

    async def update_record(self, group_id: str, change: Callable[[GroupRecord], GroupRecord]) -> GroupEntry:
        """Change a record, and derive this node's state from its own seat. Raises `NotFound`, or as `change` does."""
        async with self.lock:
            if (entry := self.entries.get(group_id)) is None:
                hint = "See `iarnet network groups ls` on that node."
                raise NotFound(f"The node does not know the group {group_id}.", where=group_id, hint=hint)
            record, state = change(entry.record), entry.state
            seat = record.members.get(entry.invitation.node_id)
            is_seated = seat is not None and seat.invitation == entry.invitation
            if state == "member" and not is_seated:
                state = "left"
            elif state == "invited" and is_seated and not self._is_name_used(entry.name):
                state = "member"
            if (state, record) != (entry.state, entry.record):
                await self.save(entry := entry.model_copy(update={"state": state, "record": record}))
            return entry

    async def save(self, entry: GroupEntry) -> None:
        """Store an entry. The caller holds the lock."""
        # A peer that hangs up cancels its handler, which must not leave the memory behind the store.
        await _complete(asyncio.create_task(self._save(entry)))

    async def delete(self, group_id: str) -> None:
        """Delete an entry. The caller holds the lock."""
        await self._repository.delete(group_id)
        self.entries.pop(group_id, None)
        self.changed.set()

    async def _save(self, entry: GroupEntry) -> None:
        await self._repository.save(entry)
        self.entries[entry.id] = entry
        if entry.state != "invited":
            self.unannounced.add(entry.id)
        self.changed.set()
        record = entry.record
        log.info("group changed", group=entry.name, state=entry.state, members=len(record.members), term=record.term)

    def _is_name_used(self, name: str) -> bool:
        return any(each.name == name and each.state != "invited" for each in self.entries.values())


async def _complete(write: "asyncio.Task[None]") -> None:
    """Wait for a write, also if the caller is cancelled."""
    try:
        await asyncio.shield(write)
    except asyncio.CancelledError:
        await asyncio.wait([write])
        raise
