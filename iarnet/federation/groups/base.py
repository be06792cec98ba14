"""The interface between groups and the node around them, and the intervals of the protocol."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Protocol

from iarnet.models.network import Peer
from iarnet.network.base import NodeCredentials


class GroupHost(Protocol):
    """The node's network."""

    def get_credentials(self) -> NodeCredentials | None:
        """Return the node's credentials, or None while it is not a member of a network."""

    def list_peers(self) -> Sequence[Peer]:
        """Return the other nodes that gossip knows."""


@dataclass(frozen=True, kw_only=True)
class GroupTiming:
    """The intervals of the protocol, in seconds.

    Attributes:
        tick_s: How often the peer table is read, and the pause after a failed call.
        heartbeat_s: How often an unchanged update is repeated.
        election_delay_s: How long gossip must have reported the leader as failed. It bounds the rate of elections.
        silence_s: How long to wait for a node that gossip does not list yet, or that is alive but sends nothing.
    """

    tick_s: float = 1.0
    heartbeat_s: float = 5.0
    election_delay_s: float = 2.0
    silence_s: float = 15.0
