"""Both ends of the transfer of a task's files. `docs/peer-providers.md` describes the protocol.

The inputs travel with the deployment, so an owner never keeps files for which nothing is reserved.
"""

import asyncio
import time
from collections.abc import AsyncIterator
from typing import IO

from iarnet.errors import InsufficientCapacity, InvalidInput, PayloadTooLarge, ProviderUnavailable
from iarnet.models.instance import Instance
from iarnet.network.base import MAX_MESSAGE_BYTES, PeerStream
from iarnet.providers.capabilities import require_task_files
from iarnet.providers.file_archive import open_archive
from iarnet.providers.file_transfer import SILENCE_TIMEOUT_S, IncomingFile, open_upload
from iarnet.providers.peer.archives import send_archive
from iarnet.providers.peer.base import ProviderScope
from iarnet.providers.peer.codec import encode_result
from iarnet.providers.peer.connection import PeerConnection
from iarnet.providers.peer.methods import DEPLOY_WITH_FILES, DeployArguments, OutputArguments

_DEPLOY_TIMEOUT_S = 1800.0


async def deploy_with_files(connection: PeerConnection, arguments: DeployArguments, inputs: IO[bytes]) -> Instance:
    """Deploy an instance on a peer, sending the archive of its inputs."""
    async with connection.open_stream(DEPLOY_WITH_FILES, arguments) as stream:
        while True:
            chunk = await asyncio.to_thread(inputs.read, MAX_MESSAGE_BYTES)
            async with connection.guard(SILENCE_TIMEOUT_S):
                await stream.send(chunk)
            if not chunk:
                break
        async with connection.guard(_DEPLOY_TIMEOUT_S):
            instance: Instance = await stream.receive_reply(Instance)
        return instance


async def serve_deployment(scope: ProviderScope, arguments: DeployArguments, stream: PeerStream) -> None:
    """Receive a borrower's inputs and deploy its instance. The provider gets only a rewritten archive."""
    require_task_files(scope.provider)
    if not arguments.spec.task_files:
        raise InvalidInput("The instance takes no files.", where="spec.task_files", hint="Call provider.deploy.")
    async with scope.transfer_slots, open_upload(scope.file_storage) as received:
        with await _receive_inputs(stream, received) as inputs:
            spec = arguments.spec.model_copy(update={"owner": scope.owner})
            instance = await scope.deploy(spec, arguments.secrets, inputs)
    await stream.send(encode_result(instance))


async def serve_outputs(scope: ProviderScope, arguments: OutputArguments, stream: PeerStream) -> None:
    """Send the outputs of a borrower's instance. The owner stores none of them, so it does not limit them."""
    chunks = require_task_files(scope.provider).export_outputs(arguments.name, arguments.offset)
    await send_archive(scope, chunks, stream)


async def _receive_inputs(stream: PeerStream, received: IncomingFile) -> IO[bytes]:
    async def read() -> AsyncIterator[bytes]:
        while chunk := await stream.receive():
            yield chunk

    try:
        files, skipped = await received.receive_archive(read())
        # The instance gets a copy, usually on the same disk.
        await asyncio.to_thread(received.require_room, sum(file.size_bytes for file in files))
    except TimeoutError:
        raise ProviderUnavailable("The transfer of files stalled.", hint="See `iarnet network peers ls`.") from None
    except (InsufficientCapacity, PayloadTooLarge) as error:
        # As `InsufficientCapacity`, it would queue the task again, which would send its inputs without end.
        message = f"The owner of the provider does not accept the inputs. {error.message}"
        raise PayloadTooLarge(message, where="inputs", hint="Use fewer files, or another provider.") from None
    if skipped:
        raise InvalidInput(f"{skipped[0]} is not a regular file.", where="inputs", hint="Send only files.")
    return await asyncio.to_thread(open_archive, [(file, received.path) for file in files], int(time.time()))
