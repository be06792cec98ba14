"""The controller of each application, as this node knows it. Every call of a borrower is checked against it."""

import asyncio

from iarnet.errors import IarnetError, ProviderUnavailable, StaleEpoch
from iarnet.models.control import ControlEntry
from iarnet.store.interfaces.peers import ControlRepository


class ControlTable:
    """Keeps the stored control entries in memory.

    Attributes:
        lock: Held while an entry is read and then replaced.
        changed: Set when an entry is saved. Its reader clears it.
        yielding: The applications whose objects on this node are not ready for their adopter yet.
    """

    def __init__(self, repository: ControlRepository, node: str) -> None:
        self.lock = asyncio.Lock()
        self.changed = asyncio.Event()
        self.yielding: set[tuple[str, str]] = set()
        self._repository = repository
        self._node = node
        self._entries: dict[tuple[str, str], ControlEntry] = {}

    async def load(self) -> None:
        """Read the entries. It must be called before members can call."""
        self._entries = {entry.claim.key: entry for entry in await self._repository.list()}
        self.yielding = {key for key, entry in self._entries.items() if entry.role == "yielded"}

    def find(self, key: tuple[str, str]) -> ControlEntry | None:
        """Return the entry with a `ControlClaim.key`, or None."""
        return self._entries.get(key)

    def list_entries(self) -> list[ControlEntry]:
        """Return all entries."""
        return list(self._entries.values())

    async def save(self, entry: ControlEntry) -> None:
        """Store an entry, and apply it to all further calls."""
        await self._repository.save(entry)
        self._entries[entry.claim.key] = entry
        self.changed.set()

    async def delete(self, key: tuple[str, str]) -> None:
        """Delete an entry."""
        await self._repository.delete(*key)
        self._entries.pop(key, None)

    def is_own_app_adopted(self, app: str) -> bool:
        """Return whether the objects of `app` that have this node's own owner label belong to an adopter."""
        return any(e.is_origin and e.claim.app == app and e.claim.is_adopted for e in self._entries.values())

    def has_adopted_apps(self, origin_id: str) -> bool:
        """Return whether any application of an origin is adopted."""
        return any(e.claim.origin_id == origin_id and e.claim.is_adopted for e in self._entries.values())

    def is_adopter(self, member_id: str, key: tuple[str, str]) -> bool:
        """Return whether a member has adopted an application and may act on it."""
        entry = self._entries.get(key)
        is_adopted = entry is not None and entry.claim.is_adopted and entry.claim.controller_id == member_id
        return is_adopted and key not in self.yielding

    def require_adopter_of_any(self, member_id: str, origin_id: str) -> None:
        """Raise `ProviderUnavailable` unless a member has adopted an application of the origin."""
        if not any(key[0] == origin_id and self.is_adopter(member_id, key) for key in self._entries):
            raise self._unknown_adoption_error()

    def find_refusal(self, member_id: str, key: tuple[str, str], *, as_adopter: bool) -> IarnetError | None:
        """Return why a member may not act on an application, or None. Without `as_adopter`, it is the origin."""
        entry = self._entries.get(key)
        claim = entry.claim if entry and entry.claim.is_adopted else None
        if self.is_adopter(member_id, key) if as_adopter else claim is None:
            return None
        if claim is None or (as_adopter and claim.controller_id == member_id):
            return self._unknown_adoption_error()
        return StaleEpoch(
            f"{claim.app} was adopted by node {claim.controller_name}, which controls it now.",
            where=self._node,
            hint=f"Manage it on {claim.controller_name}.",
        )

    def _unknown_adoption_error(self) -> ProviderUnavailable:
        message = f"Node {self._node} has not accepted the adoption yet."
        return ProviderUnavailable(message, where=self._node, hint="Try again in a few seconds.")
