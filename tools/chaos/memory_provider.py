"""The `memory` provider in a process outside the node, so that its instances survive when the node is killed.

Each call is one connection to a Unix socket: a pickled request, then one pickle per result, each with a length
prefix.
"""

import asyncio
import pickle
import threading
from collections.abc import AsyncGenerator, AsyncIterator, Iterator
from contextlib import aclosing, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any

from iarnet.errors import IarnetError
from iarnet.models.instance import LogLine, LogQuery
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.provider import ProviderEvent, ProviderInfo
from iarnet.providers.base import ImageSource
from iarnet.providers.memory.provider import MemoryProvider

PROVIDER_ID = "memory"

_LENGTH_BYTES = 4
# When the backlog overflows, asyncio mistakes a refused Unix socket for a connected one.
_BACKLOG = 4096


@contextmanager
def serve_memory_provider(socket: Path) -> Iterator[MemoryProvider]:
    """Serve an in-memory provider on a Unix socket, and yield it for direct inspection."""
    provider = MemoryProvider(PROVIDER_ID)
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    try:
        server = asyncio.start_unix_server(partial(_handle_call, provider), socket, backlog=_BACKLOG)
        asyncio.run_coroutine_threadsafe(server, loop).result(10)
        yield provider
    finally:
        asyncio.run_coroutine_threadsafe(_cancel_tasks(), loop).result(10)
        loop.call_soon_threadsafe(loop.stop)
        thread.join(10)
        loop.close()


class MemoryProviderProxy:
    """A `Provider` that forwards every call to the served provider. `home` is the owning node."""

    def __init__(self, socket: Path, home: str) -> None:
        self.info = ProviderInfo(id=PROVIDER_ID, name=PROVIDER_ID, type="memory", home=home)
        self._socket = socket

    def __getattr__(self, method: str) -> Any:
        """Forward any method that has a single result."""
        if method.startswith("_") or not hasattr(MemoryProvider, method):
            raise AttributeError(method)
        return partial(self._call, method)

    async def ensure_image(
        self, image: str, source: ImageSource | None = None, project: str = DEFAULT_PROJECT
    ) -> None:
        await self._call("ensure_image", image)

    def events(self, owner: str) -> AsyncIterator[ProviderEvent]:
        return self._stream("events", owner)

    def logs(self, name: str, query: LogQuery) -> AsyncIterator[LogLine]:
        return self._stream("logs", name, query)

    async def aclose(self) -> None:
        """Do nothing; the served provider keeps running."""

    async def _call(self, method: str, *arguments: Any) -> Any:
        async with aclosing(self._stream(method, *arguments)) as results:
            return await anext(results)

    async def _stream(self, method: str, *arguments: Any) -> AsyncGenerator[Any, None]:
        reader, writer = await asyncio.open_unix_connection(self._socket)
        try:
            await _send(writer, (method, arguments))
            while True:
                kind, result = await _receive(reader)
                if kind == "error":
                    raise result
                if kind == "end":
                    return
                yield result
        finally:
            writer.close()


async def _handle_call(provider: MemoryProvider, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    # The caller may be killed before the response is sent; the call has taken effect regardless.
    with suppress(ConnectionError, asyncio.IncompleteReadError, asyncio.CancelledError):
        method, arguments = await _receive(reader)
        try:
            returned = getattr(provider, method)(*arguments)
            if hasattr(returned, "__aiter__"):
                async with aclosing(returned) as results:
                    async for result in results:
                        await _send(writer, ("result", result))
            else:
                await _send(writer, ("result", await returned))
            await _send(writer, ("end", None))
        except IarnetError as error:
            await _send(writer, ("error", error))
    writer.close()


async def _cancel_tasks() -> None:
    tasks = asyncio.all_tasks() - {asyncio.current_task()}
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


async def _send(writer: asyncio.StreamWriter, message: object) -> None:
    body = pickle.dumps(message)
    writer.write(len(body).to_bytes(_LENGTH_BYTES) + body)
    await writer.drain()


async def _receive(reader: asyncio.StreamReader) -> Any:
    length = int.from_bytes(await reader.readexactly(_LENGTH_BYTES))
    return pickle.loads(await reader.readexactly(length))
