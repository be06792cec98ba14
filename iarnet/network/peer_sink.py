"""The `PeerSink` that writes a node's peers to the store."""

import asyncio
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager

import structlog

from iarnet.errors import StoreUnavailable
from iarnet.models.network import Peer
from iarnet.store.interfaces.peers import PeerRepository

CONFIRMATION_TIMEOUT_S = 90.0
"""How long a peer from before a restart may stay silent: three exchanges at the default interval."""

log = structlog.get_logger()


class StorePeerSink:
    """Records the peers that the node named `node` observes."""

    def __init__(self, repository: PeerRepository, node: str) -> None:
        self._repository = repository
        self._node = node

    async def record(self, changed: Sequence[Peer], removed: Sequence[str]) -> None:
        """Store changed peers and forget the IDs in `removed`. Raises `StoreUnavailable`."""
        await self._repository.record(self._node, changed, removed)


@asynccontextmanager
async def open_peer_sink(
    repository: PeerRepository, node: str, *, confirmation_timeout_s: float = CONFIRMATION_TIMEOUT_S
) -> AsyncIterator[StorePeerSink]:
    """Yield a node's sink. Open it once per process, before the API serves requests.

    Peers that the previous process saw alive are `suspect` until they are recorded again, and `dead` if that does not
    happen within `confirmation_timeout_s`.
    """
    await repository.mark_unconfirmed(node)
    expiry = asyncio.create_task(_expire_unconfirmed(repository, node, confirmation_timeout_s))
    try:
        yield StorePeerSink(repository, node)
    finally:
        expiry.cancel()
        await asyncio.wait([expiry])


async def _expire_unconfirmed(repository: PeerRepository, node: str, timeout_s: float) -> None:
    while True:
        await asyncio.sleep(timeout_s)
        try:
            return await repository.expire_unconfirmed(node)
        except StoreUnavailable as error:
            log.warning("expiring the peers of the previous process failed", problem=error.message)
