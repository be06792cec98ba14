"""Filling the volume of a model server with its weights (decision 0330)."""

import asyncio
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from contextlib import aclosing
from dataclasses import dataclass

from iarnet.data.volumes.mounts import MountedVolumes
from iarnet.errors import IarnetError, ProviderRefused
from iarnet.models.model_serving import ModelFile
from iarnet.models.resource_type import WEIGHTS_DIRECTORY
from iarnet.models.volume_transfer import FileState

ReadFile = Callable[[str, int], AsyncGenerator[bytes, None]]
"""Streams the file with a path from a byte offset."""

_RETRY_DELAYS_S = (1, 2, 5)
_POLL_INTERVAL_S, _MAX_IDLE_POLLS = 1.0, 600


@dataclass(frozen=True)
class WeightsTransfer:
    """The transfer of files into a volume. `report` gets the bytes that it has, but only if any were missing."""

    volume: MountedVolumes
    files: Sequence[ModelFile]
    report: Callable[[int], Awaitable[None]]

    async def download(self, read: ReadFile) -> None:
        """Fetch what is missing. An interrupted file is continued for as long as that makes progress.

        Raises:
            InsufficientCapacity: The volume is full.
            ProviderRefused: A checksum does not match.
            IarnetError: The source or the provider has failed several times.
        """
        await self._prune()
        done_bytes = 0
        for file in self.files:
            failures, kept_bytes = 0, 0
            while not (state := await self._check(file)).is_complete:
                if state.partial_bytes > kept_bytes:
                    failures, kept_bytes = 0, state.partial_bytes
                offset = state.partial_bytes if state.partial_bytes <= file.size_bytes else 0
                try:
                    await self._append(file, offset, read, done_bytes)
                    break
                except IarnetError as error:
                    if not error.retryable or failures == len(_RETRY_DELAYS_S):
                        raise
                await asyncio.sleep(_RETRY_DELAYS_S[failures])
                failures += 1
            done_bytes += file.size_bytes

    async def wait_for_upload(self) -> None:
        """Wait until a client has stored all files. Raises `ProviderRefused` after ten minutes without progress."""
        await self._prune()
        done_bytes = 0
        for file in self.files:
            idle_polls, kept_bytes = 0, 0
            while not (state := await self._check(file)).is_complete:
                idle_polls = idle_polls + 1 if state.partial_bytes == kept_bytes else 0
                if idle_polls > _MAX_IDLE_POLLS:
                    message = f"The upload of {file.path} has stopped, or the file has changed."
                    raise ProviderRefused(message, where=file.path, hint="Repeat the command to resume.")
                await self.report(done_bytes + (kept_bytes := state.partial_bytes))
                await asyncio.sleep(_POLL_INTERVAL_S)
            done_bytes += file.size_bytes

    async def _prune(self) -> None:
        """Delete what no checksum covers. Without a server, any member of the project could write to the volume."""
        await self.volume.prune_files([f"{WEIGHTS_DIRECTORY}/{file.path}" for file in self.files])

    async def _check(self, file: ModelFile) -> FileState:
        return await self.volume.check_file(f"{WEIGHTS_DIRECTORY}/{file.path}", file.size_bytes, file.checksum)

    async def _append(self, file: ModelFile, offset: int, read: ReadFile, done_bytes: int) -> None:
        async def count() -> AsyncGenerator[bytes, None]:
            await self.report(position := done_bytes + offset)
            if offset == file.size_bytes:
                return
            async with aclosing(read(file.path, offset)) as chunks:
                async for chunk in chunks:
                    yield chunk
                    await self.report(position := position + len(chunk))

        async with aclosing(count()) as counted:
            path = f"{WEIGHTS_DIRECTORY}/{file.path}"
            await self.volume.append_file(path, file.size_bytes, file.checksum, offset=offset, chunks=counted)
