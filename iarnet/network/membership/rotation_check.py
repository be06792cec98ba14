"""Asks admin nodes for a rotation of the CA that gossip could not deliver, because this node had no link."""

import asyncio
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress

from iarnet.errors import IarnetError
from iarnet.network.membership.client import JoinClient
from iarnet.network.membership.credentials import Credentials
from iarnet.runtime.local_health import loop_time

# Links prove nothing: the holder of the old key can surround a node with members of its own.
_ROUTINE_INTERVAL_S = 300.0
_URGENT_INTERVAL_S = 5.0


class RotationCheck:
    """Passes the documents that it finds to the credentials, and awaits `on_rotated` after they accept one."""

    def __init__(self, client: JoinClient, on_rotated: Callable[[], Awaitable[None]]) -> None:
        self._client = client
        self._on_rotated = on_rotated
        self._task: asyncio.Task[None] | None = None
        self._started_at = float("-inf")

    def start_if_due(self, credentials: Credentials, addresses: Collection[str], *, is_urgent: bool) -> None:
        """Start `run` in the background, so that an admin node that is down does not delay a renewal."""
        is_due = loop_time() >= self._started_at + (_URGENT_INTERVAL_S if is_urgent else _ROUTINE_INTERVAL_S)
        if addresses and is_due and (self._task is None or self._task.done()):
            self._started_at = loop_time()
            self._task = asyncio.create_task(self.run(credentials, addresses))

    async def run(self, credentials: Credentials, addresses: Collection[str]) -> None:
        """Ask all join addresses concurrently. Those that fail are ignored."""

        async def ask(address: str) -> None:
            with suppress(IarnetError):
                document = await self._client.fetch_rotation(
                    address, certificate=credentials.certificate, known=credentials.authorities
                )
                if document and credentials.add_rotation(document):
                    await self._on_rotated()

        await asyncio.gather(*map(ask, addresses))

    async def aclose(self) -> None:
        """End a check that runs in the background."""
        if self._task:
            self._task.cancel()
            await asyncio.wait([self._task])
