"""Both ends of the export of an instance's written files. `docs/peer-providers.md` describes the protocol."""

from collections.abc import AsyncGenerator
from contextlib import aclosing

from iarnet.network.base import MAX_MESSAGE_BYTES, PeerStream
from iarnet.providers.capabilities import require_written_files
from iarnet.providers.peer.base import ProviderScope
from iarnet.providers.peer.codec import decode_reply, encode_result
from iarnet.providers.peer.connection import PeerConnection
from iarnet.providers.peer.methods import EXPORT_FILES, ExportArguments

_DATA = b"\0"
_SILENCE_TIMEOUT_S = 300.0


async def receive_files(connection: PeerConnection, arguments: ExportArguments) -> AsyncGenerator[bytes, None]:
    """Stream the archive from a peer, and raise unless the peer confirms its end. The caller limits its size."""
    async with connection.open_stream(EXPORT_FILES, arguments) as stream:
        while (message := await stream.receive(_SILENCE_TIMEOUT_S) or b"").startswith(_DATA):
            yield message[1:]
        decode_reply(None, message, connection.provider_id)


async def serve_files(scope: ProviderScope, arguments: ExportArguments, stream: PeerStream) -> None:
    """Send the written files of a borrower's instance."""
    files, size = require_written_files(scope.provider), MAX_MESSAGE_BYTES - len(_DATA)
    async with scope.transfer_slots, aclosing(files.export_files(arguments.name, arguments.include)) as chunks:
        async for chunk in chunks:
            for start in range(0, len(chunk), size):
                await stream.send(_DATA + chunk[start : start + size])
    await stream.send(encode_result(None))
