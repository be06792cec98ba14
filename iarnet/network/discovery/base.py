"""The interfaces of discovery mechanisms."""

from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from typing import Protocol

from iarnet.models.network import NodeInfo

DescribeNode = Callable[[], Awaitable[NodeInfo]]

REQUEST_TIMEOUT_S = 5.0

MAX_CANDIDATES = 1024
"""The number of entries that a source keeps. Gossip supplies the rest of a larger network."""

EXPIRY_INTERVALS = 3
"""The number of missed renewals after which a registration or an announcement expires."""


class DiscoverySource(Protocol):
    """Finds addresses at which peers may listen."""

    @property
    def name(self) -> str:
        """The configuration key or entry that the source comes from, for the log."""

    def watch_addresses(self) -> AsyncGenerator[Sequence[str], None]:
        """Yield all `host:port` addresses that the source knows, at first and whenever they may have changed.

        The caller validates and caps the addresses, and starts a new watch after an error.

        Raises:
            DiscoveryFailed: The source is unreachable, refuses the request or sends a malformed response.
        """


class Registration(Protocol):
    """This node's entry in a registry in which other nodes look for peers."""

    @property
    def name(self) -> str:
        """The configuration key that the registry comes from, for the log."""

    async def renew(self, node: NodeInfo) -> None:
        """Create, update or extend the entry. It expires after `EXPIRY_INTERVALS` intervals without a call.

        Raises:
            DiscoveryFailed: The registry is unreachable or refuses the request.
        """

    async def remove(self) -> None:
        """Remove the entry, if there is one. Raises like `renew`."""
