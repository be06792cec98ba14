"""The store's interface for peers, their leases and their control records."""

from collections.abc import Collection, Sequence
from datetime import datetime
from typing import Protocol

from iarnet.models.control import AppState, ControlEntry
from iarnet.models.deployment import Deployment
from iarnet.models.network import Peer
from iarnet.models.peer_feed import DiscoveredProvider, PeerChangeBatch, PeerTableSize
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.sharing import PeerLease, Scope


class PeerRepository(Protocol):
    """Storage of what each node knows about its peers. `node` is always the name of the observing node."""

    async def record(self, node: str, changed: Sequence[Peer], removed: Sequence[str] = ()) -> None:
        """Store peers and delete the IDs in `removed`. Repeating the call has no further effect.

        A change of a peer's status, identity or providers is appended to the node's feed; measurements are not.
        Joins, failures, returns, departures and revocations are also recorded as events.
        """
        ...

    async def list_peers(self, node: str) -> list[Peer]:
        """Return the peers, sorted by name and ID. One that is alive but unconfirmed is returned as `suspect`."""
        ...

    async def mark_unconfirmed(self, node: str) -> None:
        """Mark all peers as unconfirmed until they are recorded again. This causes no change and no event."""
        ...

    async def expire_unconfirmed(self, node: str) -> None:
        """Record unconfirmed peers as dead, and delete those that were already gone and not seen for three days."""
        ...

    async def read_changes(self, node: str, after: int, *, limit: int = 200, wait_s: float = 0) -> PeerChangeBatch:
        """Return up to `limit` changes after the number `after`, waiting up to `wait_s` seconds for the first.

        If the next change was pruned, or `after` is ahead of the feed, the batch has `resynchronize` set.
        """
        ...

    async def sync_providers(self, node: str, peer_ids: Collection[str] | None = None) -> PeerTableSize:
        """Update the discovered providers of these peers, or of all. Only a live peer has any."""
        ...

    async def list_providers(self, node: str) -> list[DiscoveredProvider]:
        """Return the discovered providers, sorted by the name and ID of their node and by their own ID."""
        ...

    async def add_address(self, node: str, address: str, peer_id: str = "") -> None:
        """Store a `host:port` that a user added, with the ID of the peer that answered there."""
        ...

    async def list_addresses(self, node: str) -> dict[str, str]:
        """Return the addresses that users added, sorted, each with its peer's ID."""
        ...

    async def delete_address(self, node: str, address: str) -> None:
        """Delete an address that a user added. Unknown addresses are ignored."""
        ...


class PeerLeaseRepository(Protocol):
    """The leases that this node has granted to other members. Their resources are in the `ResourceLedger`."""

    async def save(self, lease: PeerLease) -> None:
        """Insert or replace a lease."""

    async def renew(self, scope: Scope, time: datetime, controller_id: str | None = None) -> None:
        """Set `renewed_at` of the leases in a scope, or only of those with this controller."""

    async def delete(self, lease_id: str) -> None:
        """Delete a lease if it exists."""

    async def find(self, lease_id: str) -> PeerLease | None:
        """Return a lease, or None."""

    async def list(self, origin_id: str | None = None, provider_id: str | None = None) -> list[PeerLease]:
        """Return the leases, ordered by ID."""


class ControlRepository(Protocol):
    """Which node controls each application that runs on peers, by origin and name."""

    async def save(self, entry: ControlEntry) -> None:
        """Insert or replace an entry."""

    async def delete(self, origin_id: str, app: str) -> None:
        """Delete an entry if it exists."""

    async def import_app(
        self, entry: ControlEntry, state: AppState, deployment: Deployment, project: str = DEFAULT_PROJECT
    ) -> None:
        """Store an adopted application with its entry, its providers and the record of its adoption, or nothing.

        Raises:
            AlreadyExists: Its name, or that of one of its instances or routes, is in use.
        """

    async def remove_app(self, app: str) -> None:
        """Delete the records of an application that another node controls, including those of its volumes."""

    async def list(self, app: str | None = None) -> list[ControlEntry]:
        """Return the entries, ordered by application and origin."""
