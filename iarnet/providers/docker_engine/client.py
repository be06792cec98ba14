"""An asyncio wrapper of the blocking Docker SDK, shared by the Docker provider and the image builder."""

import asyncio
import time
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager
from typing import Any, TypeVar

import docker
import requests

from iarnet.errors import IarnetError, ImageUnavailable, NotFound, ProviderUnavailable
from iarnet.providers.docker_engine.connection import DockerEngineConnection
from iarnet.providers.docker_engine.errors import SDK_ERRORS, translate_docker_error
from iarnet.providers.docker_engine.raw_requests import open_engine_stream
from iarnet.providers.docker_engine.stream import BlockingStream, iterate_in_thread
from iarnet.runtime.fence import confirm_leadership

T = TypeVar("T")

EngineAddress = str | DockerEngineConnection
"""The URL of the node's own engine, or the connection of a registered provider, which has its credentials."""

_EXPORT_CHUNK_BYTES = 1 << 20
_EXPORT_BUFFERED_CHUNKS = 8


class DockerEngineClient:
    """An asynchronous client of one Docker engine. SDK exceptions are raised as `IarnetError`.

    `threads` limits the number of concurrent calls. Each stream has a thread of its own.
    """

    def __init__(self, connection: DockerEngineConnection, *, threads: int = 16) -> None:
        self.connection = connection
        self._pool = ThreadPoolExecutor(threads, thread_name_prefix="docker")
        self._answered_at = 0.0

    async def call(self, operation: Callable[[docker.APIClient], T]) -> T:
        """Run an SDK call that changes state. Cancellation waits for the call, so cleanup never races with it."""
        await confirm_leadership()
        future = asyncio.get_running_loop().run_in_executor(self._pool, self._run, operation)
        try:
            return await asyncio.shield(future)
        except asyncio.CancelledError:
            await asyncio.wait([future])
            # Retrieve the exception, or asyncio logs it as never retrieved.
            future.cancelled() or future.exception()
            raise

    async def query(self, operation: Callable[[docker.APIClient], T]) -> T:
        """Run an SDK call that is safe to abandon, such as a read. Cancellation takes effect immediately."""
        return await asyncio.get_running_loop().run_in_executor(self._pool, self._run, operation)

    def stream(
        self, start: Callable[[docker.APIClient], BlockingStream[T]], *, max_buffered: int = 1000
    ) -> AsyncGenerator[T, None]:
        """Iterate over the streaming response that `start` opens, reading at most `max_buffered` items ahead."""
        return iterate_in_thread(lambda: self._run(start), self._translate, max_buffered)

    async def inspect_container(self, name: str) -> dict[str, Any] | None:
        """Return the `docker inspect` data of a container, or None if it doesn't exist."""
        container: dict[str, Any] | None = await none_if_not_found(self.query(lambda c: c.inspect_container(name)))
        return container

    async def inspect_image(self, image: str) -> dict[str, Any] | None:
        """Return the `docker inspect` data of an image, or None if the engine doesn't have it."""
        try:
            return await self.query(lambda c: c.inspect_image(image))  # type: ignore[no-untyped-call]
        except (ImageUnavailable, NotFound):
            return None

    async def has_image(self, image: str) -> bool:
        """Return whether the engine has the image."""
        return await self.inspect_image(image) is not None

    def export_image(self, image: str) -> AsyncGenerator[bytes, None]:
        """Stream the image as a `docker save` archive."""
        return self.stream(lambda c: _start_export(c, image), max_buffered=_EXPORT_BUFFERED_CHUNKS)

    async def aclose(self, *, keep_connection: bool = False) -> None:
        """Cancel queued calls, and close the connection unless others still use it."""
        self._pool.shutdown(wait=False, cancel_futures=True)
        if not keep_connection:
            await asyncio.to_thread(self.connection.close)

    def _run(self, operation: Callable[[docker.APIClient], T]) -> T:
        try:
            result = operation(self.connection.client())
            self._answered_at = time.monotonic()
            return result
        except SDK_ERRORS as e:
            raise self._translate(e) from e

    def _translate(self, error: Exception) -> Exception:
        if isinstance(error, IarnetError):
            return error
        translated = translate_docker_error(error, self.connection.url)
        if isinstance(translated, ProviderUnavailable):
            self.connection.reset()
            # An engine that accepts a request and doesn't respond for a minute is hung; that is no brief outage.
            translated.answered_at = 0.0 if isinstance(error, requests.ReadTimeout) else self._answered_at
        return translated


@asynccontextmanager
async def connect_docker_engine(address: EngineAddress) -> AsyncIterator[DockerEngineClient]:
    """Yield a client for a single operation on an engine. A URL is `unix:///path` or `tcp://host:port`."""
    engine = DockerEngineClient(DockerEngineConnection(address) if isinstance(address, str) else address, threads=1)
    try:
        yield engine
    except ProviderUnavailable as error:
        # A response within the failed operation doesn't show that the engine recovered between two attempts.
        error.answered_at = 0.0
        raise
    finally:
        await engine.aclose(keep_connection=not isinstance(address, str))


async def read_engine_id(address: EngineAddress) -> str:
    """Return the ID that tells an engine from all others. Raises `ProviderError`."""
    async with connect_docker_engine(address) as engine:
        info = await engine.query(lambda client: client.info())
    # Before Docker 23, the ID was the fingerprint of a key that all engines of a machine share.
    return f"{info['ID']}:{info['DockerRootDir']}" if ":" in info["ID"] else str(info["ID"])


async def none_if_not_found(call: Awaitable[T]) -> T | None:
    """Await an engine call and return None instead of raising `NotFound`."""
    try:
        return await call
    except NotFound:
        return None


def _start_export(client: docker.APIClient, image: str) -> BlockingStream[bytes]:
    path = f"/images/{image}/get"
    return open_engine_stream(client, "GET", path, lambda r: r.iter_content(_EXPORT_CHUNK_BYTES), strict=True)
