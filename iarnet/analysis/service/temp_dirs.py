"""Temporary checkouts in the workspace directory, which exist for the duration of an analysis."""

import asyncio
import shutil
import tarfile
import tempfile
import time
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import IO, cast

from iarnet.sources.base import SourceStore

_BUFFER_BYTES = 1 << 20
# Longer than any analysis, so older directories were left behind by a killed process.
_STALE_AFTER_S = 3600


class TempDirectories:
    """Creates temporary directories in `directory`, which is created on first use and is private to this user."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory.absolute()

    @asynccontextmanager
    async def create(self) -> AsyncIterator[Path]:
        """Yield a new temporary directory and delete it on exit. Stale directories are deleted first."""
        path = await asyncio.to_thread(self._create_directory)
        try:
            yield path
        finally:
            await asyncio.to_thread(shutil.rmtree, path, True)

    def _create_directory(self) -> Path:
        self._directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        for entry in self._directory.iterdir():
            with suppress(FileNotFoundError):
                if entry.stat().st_mtime < time.time() - _STALE_AFTER_S:
                    shutil.rmtree(entry, ignore_errors=True)
        return Path(tempfile.mkdtemp(dir=self._directory))


async def extract_git_tree(sources: SourceStore, app: str, tree: str, subdir: str, destination: Path) -> None:
    """Extract a directory of a Git tree into `destination`. No symbolic link points outside it.

    Raises:
        NotFound: The tree or directory does not exist.
        OSError: The files could not be written.
    """
    loop = asyncio.get_running_loop()
    reader = _BlockingReader(sources.archive(app, tree, subdir or "."), loop)
    # Use a dedicated thread: it blocks on work in the default executor, so sharing that could deadlock.
    executor = ThreadPoolExecutor(1)
    try:
        await loop.run_in_executor(executor, _extract, reader, destination)
    except tarfile.TarError as error:
        raise OSError(f"cannot extract the source tree: {error}") from error
    finally:
        executor.shutdown(wait=False)


class _BlockingReader:
    """A blocking file-like reader, for use in a thread, over an async stream of chunks."""

    def __init__(self, stream: AsyncIterator[bytes], loop: asyncio.AbstractEventLoop) -> None:
        self._stream, self._loop, self._buffer = stream, loop, b""

    def read(self, size: int) -> bytes:
        while len(self._buffer) < size and (chunk := self._next_chunk()):
            self._buffer += chunk
        data, self._buffer = self._buffer[:size], self._buffer[size:]
        return data

    def _next_chunk(self) -> bytes:
        return asyncio.run_coroutine_threadsafe(self._receive_chunk(), self._loop).result()

    async def _receive_chunk(self) -> bytes:
        return await anext(self._stream, b"")


def _extract(reader: _BlockingReader, destination: Path) -> None:
    with tarfile.open(mode="r|", fileobj=cast("IO[bytes]", reader), bufsize=_BUFFER_BYTES) as archive:
        # Python 3.11.2 (Debian 12) has no extraction filters. The archive contains no escaping links in any case.
        archive.extraction_filter = getattr(tarfile, "data_filter", None)
        archive.extractall(destination)
