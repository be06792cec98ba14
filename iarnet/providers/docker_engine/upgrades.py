"""Engine API requests that turn their connection into a two-way stream."""

import asyncio
from collections.abc import Iterable

from iarnet.errors import ProviderError
from iarnet.providers.docker_engine.connection import KEEPALIVE_OPTIONS, DockerEngineConnection
from iarnet.providers.docker_engine.errors import unreachable_error

_OPEN_TIMEOUT_S = 10.0


async def open_upgraded_connection(
    connection: DockerEngineConnection, path: str, headers: Iterable[str], *, body: bytes = b"", name: str, hint: str
) -> tuple[asyncio.StreamReader, asyncio.StreamWriter, asyncio.WriteTransport]:
    """Send a POST request with an `Upgrade` header, and return the stream and the transport of its socket.

    Raises:
        ProviderUnavailable: The engine is unreachable.
        ProviderError: The engine rejected the request. The error has the request's `name` and the `hint`.
    """
    lines = (f"POST {path} HTTP/1.1", "Host: docker", "Connection: Upgrade", *headers, f"Content-Length: {len(body)}")
    try:
        async with asyncio.timeout(_OPEN_TIMEOUT_S):
            reader, writer = await _connect(connection)
            socket_transport = writer.transport
            try:
                await _start_tls(writer, connection)
                writer.write("\r\n".join((*lines, "", "")).encode() + body)
                status = (await reader.readuntil(b"\r\n\r\n")).decode(errors="replace").partition("\r")[0]
                if status.split()[1:2] != ["101"]:
                    raise ProviderError(f"The Docker engine rejected the {name} request: {status}", hint=hint)
            except BaseException:
                writer.close()
                raise
    except (OSError, asyncio.IncompleteReadError, TimeoutError) as error:
        raise unreachable_error(str(error) or "no response", connection.url) from error
    return reader, writer, socket_transport


async def _connect(connection: DockerEngineConnection) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    if path := await asyncio.to_thread(connection.socket_path):
        # No timeout: the caller sets one.
        return await asyncio.open_unix_connection(path)
    # No timeout: the caller sets one.
    reader, writer = await asyncio.open_connection(connection.host, connection.port)
    for option in KEEPALIVE_OPTIONS:
        writer.get_extra_info("socket").setsockopt(*option)
    return reader, writer


async def _start_tls(writer: asyncio.StreamWriter, connection: DockerEngineConnection) -> None:
    if connection.tls:
        await writer.start_tls(
            await asyncio.to_thread(connection.tls.create_context), server_hostname=connection.host
        )
