"""The node's `PeerCalls`, which exists before the network starts and outlives joining and leaving."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

from iarnet.errors import NodeUnreachable, StoreUnavailable
from iarnet.network.base import CALL_TIMEOUT_S, PeerCalls, PeerStream
from iarnet.runtime.fence import confirm_leadership

_STARTUP_TIMEOUT_S = 10.0


class NodePeerCalls:
    """Passes calls to the client of the current membership.

    The network starts after the workers, so an early call waits for it. Nothing on the path of the node's startup may
    wait for a call.
    """

    def __init__(self) -> None:
        self._client: PeerCalls | None = None
        self._is_started = asyncio.Event()

    def set_client(self, client: PeerCalls | None) -> None:
        """Use `client` from now on. None means that this process is not a member of a network."""
        self._client = client
        self._is_started.set()

    async def call(
        self,
        node_id: str,
        method: str,
        payload: bytes = b"",
        *,
        provider_id: str = "",
        timeout_s: float = CALL_TIMEOUT_S,
    ) -> bytes:
        """Call a member's method. See `PeerCalls.call`."""
        client = await self._require_client(node_id, min(timeout_s, _STARTUP_TIMEOUT_S))
        return await client.call(node_id, method, payload, provider_id=provider_id, timeout_s=timeout_s)

    @asynccontextmanager
    async def open_stream(
        self, node_id: str, method: str, payload: bytes = b"", *, provider_id: str = ""
    ) -> AsyncIterator[PeerStream]:
        """Open a stream to a member's method. See `PeerCalls.open_stream`."""
        client = await self._require_client(node_id, _STARTUP_TIMEOUT_S)
        async with client.open_stream(node_id, method, payload, provider_id=provider_id) as stream:
            yield stream

    async def _require_client(self, node_id: str, timeout_s: float) -> PeerCalls:
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                await self._is_started.wait()
        try:
            async with asyncio.timeout(timeout_s):
                await confirm_leadership()
        except TimeoutError:
            message = f"Cannot call the node {node_id}: this process cannot confirm that it leads its node."
            raise StoreUnavailable(message, where="database_url", hint="Check that the database answers.") from None
        if self._client is None:
            message = f"Cannot call the node {node_id}: this node is not connected to a network."
            raise NodeUnreachable(message, where=node_id, hint="See `iarnet network show`.")
        return self._client
