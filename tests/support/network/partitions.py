"""Network partitions between members in one process. Use them through `Members.partition` and `Members.heal`."""

from collections.abc import Mapping
from contextlib import AbstractAsyncContextManager
from weakref import WeakSet

from iarnet.errors import NodeUnreachable
from iarnet.network.base import CALL_TIMEOUT_S, Dialer, Link, PeerCalls, PeerStream
from iarnet.network.engine import GossipEngine


class Firewall:
    """Rejects one member's outgoing gossip links and calls to the blocked members.

    It rejects them at once instead of dropping packets, so no test waits for a timeout. Calls and streams that are
    already open continue.
    """

    def __init__(self) -> None:
        self._addresses_by_id: dict[str, str] = {}
        self._links: WeakSet[Link] = WeakSet()

    def filter_links(self, engine: GossipEngine) -> None:
        """Apply the firewall to the links that an engine opens from now on."""
        engine._dialer = _FilteredDialer(engine._dialer, self._addresses_by_id, self._links)

    def filter_calls(self, calls: PeerCalls) -> PeerCalls:
        """Return a client whose calls to the blocked members raise `NodeUnreachable`."""
        return _FilteredCalls(calls, self._addresses_by_id)

    def block(self, node_id: str, address: str) -> None:
        """Block a member, and close the links that were opened to it."""
        self._addresses_by_id[node_id] = address
        for link in self._links:
            if link.peer.id == node_id:
                link.close("the network is partitioned")

    def unblock_all(self) -> None:
        """Allow links and calls to all members."""
        self._addresses_by_id.clear()


class _FilteredDialer:
    """Implements `Dialer`, and adds each link that it opens to `links`."""

    def __init__(self, dialer: Dialer, blocked: Mapping[str, str], links: WeakSet[Link]) -> None:
        self._dialer = dialer
        self._blocked = blocked
        self._links = links

    async def dial(self, address: str) -> Link:
        if address in self._blocked.values():
            raise _build_partition_error(address)
        link = await self._dialer.dial(address)

        # The partition may have begun during the handshake.
        if link.peer.id in self._blocked:
            link.close("the network is partitioned")
            raise _build_partition_error(address)
        self._links.add(link)
        return link


class _FilteredCalls:
    """Implements `PeerCalls`."""

    def __init__(self, calls: PeerCalls, blocked: Mapping[str, str]) -> None:
        self._calls = calls
        self._blocked = blocked

    async def call(
        self,
        node_id: str,
        method: str,
        payload: bytes = b"",
        *,
        provider_id: str = "",
        timeout_s: float = CALL_TIMEOUT_S,
    ) -> bytes:
        if node_id in self._blocked:
            raise _build_partition_error(node_id)
        return await self._calls.call(node_id, method, payload, provider_id=provider_id, timeout_s=timeout_s)

    def open_stream(
        self, node_id: str, method: str, payload: bytes = b"", *, provider_id: str = ""
    ) -> AbstractAsyncContextManager[PeerStream]:
        if node_id in self._blocked:
            raise _build_partition_error(node_id)
        return self._calls.open_stream(node_id, method, payload, provider_id=provider_id)


def _build_partition_error(target: str) -> NodeUnreachable:
    return NodeUnreachable(f"Cannot reach {target}: the network is partitioned.", where=target)
