"""The handle through which objects reach the node's network, which starts after the workers (decision 0257)."""

import asyncio
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from iarnet.models.network import Member, Peer
from iarnet.network.base import PeerMethods, SealingCredentials
from iarnet.network.calls import NodePeerCalls
from iarnet.network.loopback import LoopbackCalls

if TYPE_CHECKING:
    from workers.adapters.network import NetworkService

_START_TIMEOUT_S = 30.0


class NetworkHandle:
    """Implements `GroupHost`. Until the network has started, it answers as a node without an ID and without peers.

    Attributes:
        service: None until the network has started, and in a process that runs none.
        methods: What members can call.
        calls: Calls other members.
        loopback_calls: Also calls this node's own methods.
        list_models: Returns the AI models to advertise. It is set before the network starts.
    """

    def __init__(self, *, will_start: bool) -> None:
        self.service: NetworkService | None = None
        self.methods = PeerMethods()
        self.calls = NodePeerCalls()
        self.loopback_calls = LoopbackCalls(self.calls, self.methods, self._get_member)
        self.list_models: Callable[[], Sequence[str]] = tuple
        self._is_started = asyncio.Event()
        if not will_start:
            self.calls.set_client(None)

    def connect(self, service: "NetworkService") -> None:
        """Answer from the started network from now on."""
        self.service = service
        self._is_started.set()

    async def wait_until_started(self) -> None:
        """Wait until the network has started, for at most 30 s."""
        with suppress(TimeoutError):
            await asyncio.wait_for(self._is_started.wait(), _START_TIMEOUT_S)

    def get_node_id(self) -> str:
        """Return this node's ID."""
        return self.service.membership.node_id if self.service else ""

    def get_address(self) -> str:
        """Return the `host:port` that the node advertises, or ""."""
        return self.service.advertised_address if self.service else ""

    def get_credentials(self) -> SealingCredentials | None:
        """Return the node's credentials, or None while it is not a member."""
        return self.service.membership.credentials if self.service else None

    def list_peers(self) -> Sequence[Peer]:
        """Return the members that gossip knows."""
        return self.service.list_peers() if self.service else ()

    def is_revoked(self, node_id: str) -> bool:
        """Return whether a node's membership was revoked."""
        return self.service is not None and self.service.membership.is_revoked(node_id)

    def is_trusted_with_secrets(self, node_id: str, name: str) -> bool:
        """Look a member up in the trust list."""
        return self.service is not None and self.service.membership.is_trusted_with_secrets(node_id, name)

    def allows_remote_access(self) -> bool:
        """Return whether members may use this node's providers."""
        return self.service is not None and self.service.membership.allow_remote_access

    def _get_member(self) -> Member | None:
        return credentials.member if (credentials := self.get_credentials()) else None
