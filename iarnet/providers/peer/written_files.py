"""Both ends of the export of an instance's written files. `docs/peer-providers.md` describes the protocol."""

from collections.abc import AsyncGenerator

from iarnet.network.base import PeerStream
from iarnet.providers.capabilities import require_written_files
from iarnet.providers.file_transfer import SILENCE_TIMEOUT_S
from iarnet.providers.peer.archives import receive_archive, send_archive
from iarnet.providers.peer.base import ProviderScope
from iarnet.providers.peer.connection import PeerConnection
from iarnet.providers.peer.methods import EXPORT_FILES, ExportArguments


def receive_files(connection: PeerConnection, arguments: ExportArguments) -> AsyncGenerator[bytes, None]:
    """Stream the archive from a peer. The caller limits its size."""
    return receive_archive(connection, EXPORT_FILES, arguments, SILENCE_TIMEOUT_S)


async def serve_files(scope: ProviderScope, arguments: ExportArguments, stream: PeerStream) -> None:
    """Send the written files of a borrower's instance."""
    files = require_written_files(scope.provider)
    await send_archive(scope, files.export_files(arguments.name, arguments.include), stream)
