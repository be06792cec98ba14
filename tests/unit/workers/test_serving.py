"""The socket on which the API is served."""

import asyncio
import socket

from iarnet.config.sections import Address
from workers.process.http_server import _listen


async def test_no_part_of_an_answer_is_held_back() -> None:
    at_once: asyncio.Future[int] = asyncio.get_running_loop().create_future()

    def accepted(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        at_once.set_result(writer.get_extra_info("socket").getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY))
        writer.close()

    listener = _listen(Address(host="127.0.0.1", port=0))
    async with await asyncio.start_server(accepted, sock=listener):
        with socket.create_connection(listener.getsockname()):
            assert await at_once
