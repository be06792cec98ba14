"""Both ends of a stream that carries an archive from an owner to its borrower: chunks, and then a reply."""

from collections.abc import AsyncGenerator
from contextlib import aclosing

from iarnet.models.base import Value
from iarnet.network.base import MAX_MESSAGE_BYTES, PeerStream
from iarnet.providers.peer.base import ProviderScope
from iarnet.providers.peer.codec import decode_reply, encode_result
from iarnet.providers.peer.connection import PeerConnection

_DATA = b"\0"


async def receive_archive(
    connection: PeerConnection, method: str, arguments: Value, silence_s: float | None = None
) -> AsyncGenerator[bytes, None]:
    """Stream an archive from a peer, and raise unless the peer confirms its end. The caller limits its size."""
    async with connection.open_stream(method, arguments) as stream:
        while (message := await stream.receive(silence_s) or b"").startswith(_DATA):
            yield message[1:]
        decode_reply(None, message, connection.provider_id)


async def send_archive(scope: ProviderScope, chunks: AsyncGenerator[bytes, None], stream: PeerStream) -> None:
    """Send an archive as it is read, and confirm its end. Chunks are split, but never joined."""
    async with scope.transfer_slots, aclosing(chunks):
        async for chunk in chunks:
            for start in range(0, len(chunk), MAX_MESSAGE_BYTES):
                await stream.send(_DATA + chunk[start : start + MAX_MESSAGE_BYTES])
    await stream.send(encode_result(None))
