"""The interface through which the membership reaches gossip and the peer port."""

from collections.abc import Sequence
from typing import Protocol

from iarnet.errors import IarnetError
from iarnet.models.network import Peer


class NetworkHooks(Protocol):
    """The parts of the running network that the membership uses."""

    @property
    def advertised_address(self) -> str:
        """The peer address that other nodes dial, or empty."""

    def list_peers(self) -> Sequence[Peer]:
        """Return the peers that gossip knows, without this node."""

    def list_problems(self) -> Sequence[IarnetError]:
        """Return the network's own problems, such as a peer port that is in use."""

    async def apply_membership(self) -> None:
        """Act on the current credentials, revocations, lists, addresses and remote-access switch. Never raises.

        `Membership.credentials` is a new object after init and join, and None after leave. Other changes are made in
        place. The method must not call init, join, leave or renew.
        """

    async def probe_address(self, address: str) -> None:
        """Open and close a link to `host:port`. Raises like `Dialer.dial`."""

    async def announce_departure(self) -> None:
        """Tell the other members that this node leaves."""
