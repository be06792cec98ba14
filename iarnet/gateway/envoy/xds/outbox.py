"""What is to be sent to Envoy next."""

import asyncio
from collections import deque
from collections.abc import Callable, Iterable

from envoy.service.discovery.v3.discovery_pb2 import DeltaDiscoveryResponse

from iarnet.gateway.envoy.xds.delta_stream import Conversation


class Outbox:
    """In the order in which it was put; what has to wait is joined where that is possible.

    `look` puts what is due for an app. It is called only when Envoy can be told: so it works on the first of a
    thousand apps while the others are looked at.
    """

    def __init__(self, talk: Conversation, look: Callable[[str], None]) -> None:
        self._talk = talk
        self._look = look
        self._apps: dict[str, None] = {}
        self._waiting: deque[DeltaDiscoveryResponse | None] = deque()
        self._news = asyncio.Event()

    def consider(self, apps: Iterable[str]) -> None:
        """Something may be due for these."""
        self._apps.update(dict.fromkeys(apps))
        self._news.set()

    def put(self, response: DeltaDiscoveryResponse | None) -> None:
        """None ends the conversation."""
        last = self._waiting[-1] if self._waiting else None
        if last is None or response is None or not self._talk.join(last, response):
            self._waiting.append(response)
        self._news.set()

    async def get(self) -> DeltaDiscoveryResponse | None:
        while True:
            while self._apps and len(self._waiting) < 2:  # the last one may still be joined
                app = next(iter(self._apps))
                del self._apps[app]
                self._look(app)
            if self._waiting:
                return self._waiting.popleft()
            self._news.clear()
            await self._news.wait()
