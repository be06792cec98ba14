"""The numbered feed of changes to a node's peer table, and what the `Gossip` workflow derives from it."""

from typing import Literal

from iarnet.models.base import Timestamp, Value
from iarnet.models.network import AdvertisedProvider, Peer, PeerStatus
from iarnet.models.provider import ProviderStatus

PeerChangeKind = Literal[
    "joined", "suspected", "refuted", "failed", "returned", "left", "revoked", "updated", "removed"
]
"""`refuted` ends a suspicion. `updated` is any other change of a peer's identity, providers or status."""

DiscoveredProviderStatus = Literal[ProviderStatus, "unverified", "suspect"]

MAX_BATCH_BYTES = 64_000
"""The largest signal that the `Gossip` workflow receives."""


class PeerChange(Value):
    """An entry of the feed. Numbers are consecutive per observing node, from 1. `name` is untrusted text."""

    number: int
    time: Timestamp
    kind: PeerChangeKind
    peer_id: str
    name: str
    status: PeerStatus


class PeerChangeBatch(Value):
    """The changes that follow the number `after`, up to and including `cursor`.

    With `resynchronize`, the feed does not continue from `after`: `changes` is empty, `cursor` is the newest number,
    and any peer may have changed.
    """

    after: int
    cursor: int
    changes: tuple[PeerChange, ...] = ()
    resynchronize: bool = False


class DiscoveredProvider(Value):
    """A provider of another node. Those of members are also placement candidates, with a `ProviderState`.

    `status` is `unverified` if no member signed the description, `suspect` while its node is not known to be alive,
    and otherwise what its node reports.
    """

    node_id: str
    node_name: str
    status: DiscoveredProviderStatus
    provider: AdvertisedProvider


def describe_discovered_provider(owner: Peer, provider: AdvertisedProvider) -> DiscoveredProvider:
    """Return a peer's provider with the status that this node attributes to it."""
    return DiscoveredProvider(
        node_id=owner.info.id,
        node_name=owner.info.name,
        status="unverified" if not owner.verified else provider.status if owner.status == "alive" else "suspect",
        provider=provider,
    )


class PeerTableSize(Value):
    """The number of a node's peers that are alive or suspect, and of their providers."""

    peers: int = 0
    providers: int = 0


class FollowPeersInput(Value):
    """Input of the activity that follows a node's feed after `cursor`."""

    node: str
    cursor: int


class SyncProvidersInput(Value):
    """Input of the activity that updates the discovered providers of some peers, or of all if `peer_ids` is None."""

    node: str
    peer_ids: tuple[str, ...] | None


class GossipState(Value):
    """State that `Gossip` carries across continue-as-new. Its size does not depend on the size of the network.

    Attributes:
        cursor: The number of the last change that was applied.
        tables: The size of the tables when that change was applied.
        changes: How many changes of each kind were applied.
        resynchronizations: How often the whole table was read because the feed did not continue from the cursor.
        recent: The last changes, oldest first.
    """

    node: str
    cursor: int = 0
    tables: PeerTableSize = PeerTableSize()
    changes: dict[str, int] = {}
    resynchronizations: int = 0
    recent: tuple[PeerChange, ...] = ()
