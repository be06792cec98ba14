"""`server.py sockets | calls`: an echo server for WebSocket on port 8080, or for gRPC streams on port 50051."""

import asyncio
import signal
import sys
from collections.abc import AsyncIterator
from typing import Any

import grpc
from websockets.asyncio.server import ServerConnection, serve


async def serve_websocket() -> None:
    async with serve(_echo_websocket, "", 8080):
        await _wait_for_sigterm()


async def serve_grpc() -> None:
    server = grpc.aio.server()
    echo = grpc.stream_stream_rpc_method_handler(_echo_grpc)
    server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("bench.Echo", {"Talk": echo}),))
    server.add_insecure_port("0.0.0.0:50051")
    await server.start()
    await _wait_for_sigterm()
    await server.stop(grace=0)


async def _echo_websocket(connection: ServerConnection) -> None:
    async for message in connection:
        await connection.send(message)


async def _echo_grpc(messages: AsyncIterator[bytes], _: Any) -> AsyncIterator[bytes]:
    async for message in messages:
        yield message


async def _wait_for_sigterm() -> None:
    terminated = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, terminated.set)
    await terminated.wait()


if __name__ == "__main__":
    asyncio.run({"sockets": serve_websocket, "calls": serve_grpc}[sys.argv[1]]())
