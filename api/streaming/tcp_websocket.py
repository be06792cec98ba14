"""Relays a TCP connection over a WebSocket."""

import asyncio
from contextlib import suppress

from starlette.websockets import WebSocket, WebSocketDisconnect

from iarnet.errors import NotReady
from iarnet.providers.base import ByteStream
from iarnet.providers.port_relay import relay_connection
from iarnet.runtime.exec_protocol import CLOSE, STDOUT, encode_exec_frame


class _ClientStream:
    """A `ByteStream` over a WebSocket."""

    def __init__(self, socket: WebSocket) -> None:
        self._socket = socket
        self._half_closed = asyncio.Event()

    async def send(self, data: bytes) -> None:
        await self._socket.send_bytes(encode_exec_frame(STDOUT, data))

    async def close_send(self) -> None:
        await self._socket.close()

    async def receive(self) -> bytes | None:
        if (frame := await self._socket.receive_bytes())[0] != CLOSE:
            return frame[1:]
        self._half_closed.set()
        return None

    async def wait_for_disconnect(self) -> None:
        """Return once a client that has finished sending is gone. Until then, `receive` notices that."""
        await self._half_closed.wait()
        await self._socket.receive()


async def relay_tcp_connection(socket: WebSocket, server: ByteStream) -> None:
    """Copy both directions until the server has sent everything or the client is gone, and close the socket.

    Raises:
        NotReady: The server has refused the connection. The socket is still open.
    """
    client = _ClientStream(socket)
    work = [asyncio.create_task(relay_connection(client, server)), asyncio.create_task(client.wait_for_disconnect())]
    try:
        await asyncio.wait(work, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for each in work:
            each.cancel()
        refusal, _ = await asyncio.gather(*work, return_exceptions=True)
    if isinstance(refusal, NotReady):
        raise refusal
    with suppress(WebSocketDisconnect, RuntimeError):  # the client has closed it first
        await client.close_send()
