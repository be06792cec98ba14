"""The listener of a gRPC server that accepts tokens.

gRPC can neither take over a socket nor close a chosen connection, so idle strangers could occupy all of its
connections. The node therefore accepts them itself, and relays their bytes to the server on loopback.
"""

import asyncio
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, closing, suppress
from contextvars import ContextVar
from urllib.parse import unquote

import grpc

from iarnet.runtime.connection_limits import Connection, ConnectionLimiter, ConnectionLimits

LIMITS = ConnectionLimits(connections=256, timeout_s=None)
"""Each connection takes three descriptors. gRPC's own timeouts end handshakes and idle connections."""

KeyPair = tuple[bytes, bytes]

_LOOPBACK = "127.0.0.1"
_CHUNK_BYTES = 64 * 1024
_BACKLOG = 2048
_RELAY: "ContextVar[_Relay | None]" = ContextVar("grpc_relay", default=None)


@asynccontextmanager
async def serve_grpc(
    server: grpc.aio.Server,
    listener: socket.socket,
    key_pair: KeyPair | None,
    *,
    grace_s: float | None,
    get_named_pair: Callable[[], KeyPair | None] = lambda: None,
) -> AsyncIterator[None]:
    """Run a server for the duration of the block.

    Args:
        server: A server without a port. Its handlers call `mark_call_authenticated`.
        listener: The listening socket, which is taken over.
        key_pair: The private key and the certificate chain, or None for plaintext.
        grace_s: How long the running calls may take at the end.
        get_named_pair: Returns a second pair, which may change, for the clients that ask for its host.
    """
    if key_pair:
        relay = _Relay(server.add_secure_port(f"{_LOOPBACK}:0", _create_credentials(key_pair, get_named_pair)))
    else:
        relay = _Relay(server.add_insecure_port(f"{_LOOPBACK}:0"))
    try:
        # The handlers inherit the context in which the server starts.
        previous = _RELAY.set(relay)
        await server.start()
        _RELAY.reset(previous)
        limited = relay.limiter.wrap_listener(listener)
        with closing(await asyncio.start_server(relay.accept, sock=limited, backlog=_BACKLOG)):
            yield
    finally:
        await server.stop(grace_s)
        await relay.aclose()


def read_source_address(context: grpc.aio.ServicerContext) -> str:
    """Return the IP address of a call's client."""
    if (relay := _RELAY.get()) and (client := relay.clients.get(context.peer())):
        return client.addresses[1][0].removeprefix("::ffff:")
    # The peer has the form `ipv4:192.0.2.7:50000` or `ipv6:%5B::1%5D:50000`.
    return unquote(context.peer()).partition(":")[2].rpartition(":")[0].strip("[]")


def mark_call_authenticated(context: grpc.aio.ServicerContext) -> None:
    """Exempt a call's connection from the limits for anonymous ones."""
    if (relay := _RELAY.get()) and (client := relay.clients.get(context.peer())):
        relay.limiter.release(client)


def _create_credentials(default: KeyPair, get_named_pair: Callable[[], KeyPair | None]) -> grpc.ServerCredentials:
    loaded: KeyPair | None = None

    def fetch_if_changed() -> grpc.ServerCertificateConfiguration | None:
        nonlocal loaded
        previous, loaded = loaded, get_named_pair()
        return grpc.ssl_server_certificate_configuration([default, loaded]) if loaded and loaded != previous else None

    return grpc.dynamic_ssl_server_credentials(grpc.ssl_server_certificate_configuration([default]), fetch_if_changed)


class _Relay:
    def __init__(self, port: int) -> None:
        self.limiter = ConnectionLimiter(LIMITS)
        # An entry stays until its loopback port is reused. Otherwise, the call of a client that has left would
        # appear to come from this machine. The number of ports bounds the size.
        self.clients: dict[str, Connection] = {}
        self._port = port
        self._tasks: set[asyncio.Task[None]] = set()

    def accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        client = self.limiter.find(writer.get_extra_info("sockname"), writer.get_extra_info("peername"))
        if client is None:
            return writer.close()
        task = asyncio.create_task(self._forward(client, reader, writer))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task.add_done_callback(lambda _: writer.close())

    async def aclose(self) -> None:
        if self._tasks:
            # The server's last messages may still be in transit.
            await asyncio.wait(self._tasks, timeout=0.5)
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)

    async def _forward(self, client: Connection, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError):
            # No timeout: it connects to this process, whose gRPC server closes idle connections.
            responses, requests = await asyncio.open_connection(_LOOPBACK, self._port)
            self.clients[f"ipv4:{_LOOPBACK}:{requests.get_extra_info('sockname')[1]}"] = client
            try:
                await asyncio.gather(_copy(reader, requests), _copy(responses, writer))
            finally:
                requests.transport.abort()


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with closing(writer):
        while data := await reader.read(_CHUNK_BYTES):
            writer.write(data)
            await writer.drain()
