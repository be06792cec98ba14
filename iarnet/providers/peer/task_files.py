"""Both ends of the transfer of a task's files. `docs/peer-providers.md` describes the protocol.

The inputs travel with the deployment, so an owner never keeps files for which nothing is reserved.
"""

import asyncio
import time
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from contextlib import aclosing, asynccontextmanager
from typing import IO

from iarnet.errors import InvalidInput, PayloadTooLarge, ProviderUnavailable
from iarnet.models.instance import Instance
from iarnet.network.base import CALL_TIMEOUT_S, MAX_MESSAGE_BYTES, PeerStream
from iarnet.providers import file_archive
from iarnet.providers.capabilities import require_task_files
from iarnet.providers.peer.base import ProviderScope
from iarnet.providers.peer.codec import encode_result
from iarnet.providers.peer.connection import PeerConnection
from iarnet.providers.peer.methods import DEPLOY_WITH_FILES, EXPORT_OUTPUTS, DeployArguments, InstanceArguments

_TRANSFER_TIMEOUT_S = 1800.0


async def deploy_with_files(connection: PeerConnection, arguments: DeployArguments, inputs: IO[bytes]) -> Instance:
    """Deploy an instance on a peer, sending the archive of its inputs."""
    async with connection.open_stream(DEPLOY_WITH_FILES, arguments) as stream, connection.guard(_TRANSFER_TIMEOUT_S):
        await _send_file(inputs, stream.send)
        await stream.send(b"")
        instance: Instance = await stream.receive_reply(Instance)
        return instance


async def export_outputs(connection: PeerConnection, name: str) -> AsyncGenerator[bytes, None]:
    """Stream the archive of an instance's outputs from a peer. The caller limits its size."""
    async with connection.open_stream(EXPORT_OUTPUTS, InstanceArguments(name=name)) as stream:
        async with connection.guard(_TRANSFER_TIMEOUT_S):
            await stream.receive_reply(None)
        while (chunk := await stream.receive(CALL_TIMEOUT_S)) is not None:
            yield chunk


async def serve_deployment(scope: ProviderScope, arguments: DeployArguments, stream: PeerStream) -> None:
    """Receive a borrower's inputs and deploy its instance. The provider gets only a rewritten archive."""
    require_task_files(scope.provider)
    if not arguments.spec.task_files:
        raise InvalidInput("The instance takes no files.", where="spec.task_files", hint="Call provider.deploy.")
    async with _open_transfer(scope) as received:
        await file_archive.spool_stream(_receive_file(stream), received, scope.file_limits)
        entries, skipped = await asyncio.to_thread(file_archive.read_index, received, scope.file_limits)
        if skipped:
            raise InvalidInput(f"{skipped[0]} is not a regular file.", where="inputs", hint="Send only files.")
        with file_archive.open_spool() as inputs:
            await asyncio.to_thread(file_archive.write_archive, received, entries, inputs, int(time.time()))
            spec = arguments.spec.model_copy(update={"owner": scope.owner})
            await stream.send(encode_result(await scope.deploy(spec, arguments.secrets, inputs)))


async def serve_outputs(scope: ProviderScope, arguments: InstanceArguments, stream: PeerStream) -> None:
    """Send the outputs of a borrower's instance, once they are known to be within the owner's limits."""
    async with _open_transfer(scope) as outputs:
        async with aclosing(require_task_files(scope.provider).export_outputs(arguments.name)) as chunks:
            await file_archive.spool_stream(chunks, outputs, scope.file_limits)
        await asyncio.to_thread(file_archive.read_index, outputs, scope.file_limits)
        await stream.send(encode_result(None))
        outputs.seek(0)
        await _send_file(outputs, stream.send)


@asynccontextmanager
async def _open_transfer(scope: ProviderScope) -> AsyncIterator[IO[bytes]]:
    """Yield a temporary file, of which a borrower can occupy only a few, and not indefinitely."""
    try:
        async with asyncio.timeout(_TRANSFER_TIMEOUT_S), scope.transfer_slots:
            with file_archive.open_spool() as file:
                yield file
    except TimeoutError:
        raise ProviderUnavailable("The transfer of files timed out.", hint="See `iarnet network peers ls`.") from None
    except PayloadTooLarge as error:
        error.hint = f"Use fewer or smaller files, or ask the owner of the provider to raise {error.where}."
        raise


async def _send_file(file: IO[bytes], send: Callable[[bytes], Awaitable[None]]) -> None:
    while chunk := await asyncio.to_thread(file.read, MAX_MESSAGE_BYTES):
        await send(chunk)


async def _receive_file(stream: PeerStream) -> AsyncIterator[bytes]:
    while chunk := await stream.receive():
        yield chunk
