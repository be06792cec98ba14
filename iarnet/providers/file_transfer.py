"""Transfers of a task's files into the directory of a node, which can be resumed (decision 0319).

An archive is stored as it arrives, and is never extracted or copied. Its index says where each file is in it.
"""

import asyncio
import errno
import fcntl
import hashlib
import io
import os
import shutil
from collections.abc import AsyncGenerator, AsyncIterable, AsyncIterator, Callable, Iterator
from contextlib import aclosing, asynccontextmanager, contextmanager, suppress
from pathlib import Path
from secrets import token_hex
from typing import IO

from iarnet.errors import InsufficientCapacity, PrerequisiteMissing
from iarnet.models.quantity import format_size
from iarnet.models.task_files import FileStorage, TaskFile
from iarnet.providers.file_archive import CHUNK_BYTES, ArchiveIndex, ArchiveReader
from iarnet.runtime import fault_injection

SILENCE_TIMEOUT_S = 300.0
"""How long a transfer may take for one chunk. Its total time has no limit."""

_LOCK_POLL_S = 0.2


class IncomingFile:
    """A file that is being received. The methods raise `InsufficientCapacity` and `PrerequisiteMissing` for its disk.

    Attributes:
        size: The bytes that it has, including those of an earlier transfer.
        is_kept: Whether `open_upload` leaves it in place.
    """

    def __init__(self, storage: FileStorage, path: Path, file: io.BufferedRandom) -> None:
        self.path = path
        self.size = file.seek(0, io.SEEK_END)
        self.is_kept = False
        self._storage = storage
        self._file = file

    async def receive_archive(self, chunks: AsyncIterable[bytes]) -> ArchiveIndex:
        """Append the rest of an untrusted archive, and return its index once it is durable.

        Raises:
            TimeoutError: The chunks have stalled.
            IarnetError: As `ArchiveReader.finish`.
        """
        reader = ArchiveReader(self._file, self._storage.max_files)

        def inspect(_: bytes) -> None:
            reader.advance(self.size)
            self.require_room(reader.expected_bytes - self.size)  # before a huge file has filled the disk
            if 2 * self.size >= reader.expected_bytes:
                fault_injection.crash_if_fault_armed("task.collecting")

        await self._receive(chunks, inspect)
        with translate_disk_errors(self._storage):
            index = await asyncio.to_thread(reader.finish, self.size)
        # Hard links take no room here, but they do wherever the files go next.
        await asyncio.to_thread(self.require_room, sum(file.size_bytes for file in index.files) - self.size)
        return index

    async def receive_file(self, chunks: AsyncIterable[bytes], *, is_executable: bool) -> TaskFile:
        """Store the content of a single file, and describe it once it is durable. Raises `TimeoutError`."""
        digest = hashlib.sha256()
        await self._receive(chunks, digest.update)
        return TaskFile(path="", size_bytes=self.size, is_executable=is_executable, sha256=digest.hexdigest())

    async def compute_digest(self) -> bytes:
        """Return the SHA-256 of what the file has."""
        with translate_disk_errors(self._storage):
            self._file.seek(0)
            return (await asyncio.to_thread(hashlib.file_digest, self._file, "sha256")).digest()

    async def clear(self) -> None:
        """Discard what the file has."""
        with translate_disk_errors(self._storage):
            self.size = await asyncio.to_thread(self._file.truncate, 0)

    def require_room(self, size_bytes: int) -> None:
        """Raise `InsufficientCapacity` unless this many more bytes leave the reserve free. Blocking."""
        if size_bytes > 0 and size_bytes > (room := measure_room(self._storage)):
            raise _build_full_error(
                self._storage,
                f"The files need at least another {format_size(size_bytes)}B, and the node has room for "
                f"{format_size(room)}B.",
            )

    async def _receive(self, chunks: AsyncIterable[bytes], inspect: Callable[[bytes], None]) -> None:
        """Write each chunk in a thread while the next one arrives."""
        source, writing = aiter(chunks), None
        try:
            while chunk := await _read_chunk(source, SILENCE_TIMEOUT_S):
                if writing:
                    await asyncio.shield(writing)
                writing = asyncio.create_task(asyncio.to_thread(self._append, chunk, inspect))
        finally:
            if writing:  # a thread cannot be cancelled, and must not outlive the lock on the file
                await asyncio.wait([writing])
                writing.result()
        await asyncio.to_thread(self._sync)

    def _append(self, chunk: bytes, inspect: Callable[[bytes], None]) -> None:
        self.require_room(len(chunk))
        with translate_disk_errors(self._storage):
            self._file.seek(self.size)
            self._file.write(chunk)
            self._file.flush()
            self.size += len(chunk)
            inspect(chunk)

    def _sync(self) -> None:
        with translate_disk_errors(self._storage):
            os.fsync(self._file.fileno())
            directory = os.open(self._storage.directory, os.O_RDONLY)
            try:
                os.fsync(directory)
            finally:
                os.close(directory)


@asynccontextmanager
async def open_incoming(storage: FileStorage, name: str) -> AsyncIterator[IncomingFile]:
    """Yield a file of the directory, which is created if necessary, once no other transfer uses it."""
    path = storage.directory / name
    with translate_disk_errors(storage):
        storage.directory.mkdir(0o700, parents=True, exist_ok=True)
        file = os.fdopen(os.open(path, os.O_RDWR | os.O_CREAT, 0o600), "r+b")
    try:
        with translate_disk_errors(storage):
            while not _try_lock(file):  # noqa: ASYNC110 - another process may hold it
                await asyncio.sleep(_LOCK_POLL_S)
        yield IncomingFile(storage, path, file)
    finally:
        with suppress(OSError):  # it repeats a write that has failed
            file.close()


@asynccontextmanager
async def open_upload(storage: FileStorage) -> AsyncIterator[IncomingFile]:
    """Yield a new file of the directory, which is deleted afterward unless it `is_kept`."""
    async with open_incoming(storage, f"upload.{token_hex(16)}") as incoming:
        try:
            yield incoming
        finally:
            if not incoming.is_kept:
                with suppress(OSError):  # it is removed as an orphan
                    incoming.path.unlink()


def measure_room(storage: FileStorage) -> int:
    """Return how many bytes the directory can take before only the reserve is free. Blocking."""
    with translate_disk_errors(storage):
        existing = next(each for each in (storage.directory, *storage.directory.parents) if each.exists())
        return max(shutil.disk_usage(existing).free - storage.reserve_bytes, 0)


@contextmanager
def translate_disk_errors(storage: FileStorage) -> Iterator[None]:
    """Raise `InsufficientCapacity` if the disk is full, and `PrerequisiteMissing` for any other `OSError`."""
    try:
        yield
    except OSError as error:
        if error.errno in (errno.ENOSPC, errno.EDQUOT):
            raise _build_full_error(storage, "The node has no room for the files.") from None
        message = f"The node cannot use its directory for the files of tasks: {error.strerror}."
        hint = "Make the directory writable for the node, or set tasks.directory."
        raise PrerequisiteMissing(message, where=str(storage.directory), hint=hint) from None


async def skip_prefix(archive: AsyncGenerator[bytes, None], offset: int) -> AsyncGenerator[bytes, None]:
    """Stream an archive in large chunks, with its first bytes replaced as `TaskFiles.export_outputs` specifies."""
    async with aclosing(archive):
        if offset:
            digest, rest = hashlib.sha256(), b""
            while offset and (chunk := await _read_chunk(archive)):
                await asyncio.to_thread(digest.update, memoryview(chunk)[:offset])
                offset, rest = max(offset - len(chunk), 0), chunk[offset:]
            yield digest.digest()
            if rest:
                yield rest
        while chunk := await _read_chunk(archive):
            yield chunk


async def _read_chunk(source: AsyncIterator[bytes], timeout_s: float | None = None) -> bytes:
    """Return at least `CHUNK_BYTES`, or the rest. A sender that trickles single bytes counts as silent."""
    parts, size = [], 0
    async with asyncio.timeout(timeout_s):
        while size < CHUNK_BYTES and (part := await anext(source, None)) is not None:
            if part:
                parts.append(part)
                size += len(part)
    return b"".join(parts)


def _try_lock(file: IO[bytes]) -> bool:
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def _build_full_error(storage: FileStorage, message: str) -> InsufficientCapacity:
    hint = "Free disk space, as with `iarnet tasks rm`, or change tasks.directory or system_reserve.storage."
    return InsufficientCapacity(message, where=str(storage.directory), hint=hint)
