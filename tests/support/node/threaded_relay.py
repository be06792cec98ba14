"""A TCP relay in a background thread, for synchronous tests."""

import asyncio
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager

from tests.support.providers.remote_engine import Relay, relay


class ThreadedRelay:
    """A relay that can be cut and restored."""

    def __init__(self, loop: asyncio.AbstractEventLoop, relay: Relay) -> None:
        self._loop, self._relay = loop, relay

    @property
    def port(self) -> int:
        return self._relay.port

    def cut(self) -> None:
        asyncio.run_coroutine_threadsafe(self._relay.cut(), self._loop).result(10)

    def restore(self) -> None:
        asyncio.run_coroutine_threadsafe(self._relay.start(), self._loop).result(10)


@contextmanager
def run_relay(to: str, context: ssl.SSLContext | None = None) -> Iterator[ThreadedRelay]:
    """Relay a port of 127.0.0.1 to `unix:///path` or `host:port`."""
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    opened = relay(to, context)
    try:
        made = asyncio.run_coroutine_threadsafe(opened.__aenter__(), loop).result(10)
        try:
            yield ThreadedRelay(loop, made)
        finally:
            asyncio.run_coroutine_threadsafe(opened.__aexit__(None, None, None), loop).result(10)
    finally:
        loop.call_soon_threadsafe(loop.stop)
        thread.join(10)
        loop.close()
