"""The queue of xDS responses that are waiting to be sent to Envoy."""

import asyncio
from collections import deque
from collections.abc import Callable, Iterable

from envoy.service.discovery.v3.discovery_pb2 import DeltaDiscoveryResponse

from iarnet.traffic.gateway.envoy.xds.delta_stream import DeltaXdsStream


class XdsResponseQueue:
    """A FIFO queue of xDS responses that merges consecutive responses where possible.

    `enqueue_updates` adds the responses that are due for an app. It is called only when Envoy can receive more, so
    Envoy processes the first of a thousand apps while the rest are still being prepared.
    """

    def __init__(self, stream: DeltaXdsStream, enqueue_updates: Callable[[str], None]) -> None:
        self._stream = stream
        self._enqueue_updates = enqueue_updates
        self._dirty_apps: dict[str, None] = {}
        self._queue: deque[DeltaDiscoveryResponse | None] = deque()
        self._changed = asyncio.Event()

    def mark_dirty(self, apps: Iterable[str]) -> None:
        """Schedule a check for updates of these apps."""
        self._dirty_apps.update(dict.fromkeys(apps))
        self._changed.set()

    def put(self, response: DeltaDiscoveryResponse | None) -> None:
        """Queue a response. None ends the stream."""
        last = self._queue[-1] if self._queue else None
        if last is None or response is None or not self._stream.try_merge(last, response):
            self._queue.append(response)
        self._changed.set()

    async def get(self) -> DeltaDiscoveryResponse | None:
        """Wait for the next response. None means that the stream has ended."""
        while True:
            while self._dirty_apps and len(self._queue) < 2:  # the last response can still be merged
                app = next(iter(self._dirty_apps))
                del self._dirty_apps[app]
                self._enqueue_updates(app)
            if self._queue:
                return self._queue.popleft()
            self._changed.clear()
            await self._changed.wait()
