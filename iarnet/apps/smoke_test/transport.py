"""An HTTP client transport that reaches one server, whatever the URL of a request."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress

import h11
import httpx

from iarnet.errors import IarnetError
from iarnet.providers.base import ByteStream
from iarnet.providers.port_relay import SocketStream
from iarnet.providers.probe import dial_tcp

Connector = Callable[[], AbstractAsyncContextManager[ByteStream]]

_MAX_BODY_BYTES = 256 * 1024
_BODY_TIMEOUT_S = 2.0


class SingleServerTransport(httpx.AsyncBaseTransport):
    """Sends each request without a body on a new connection, as the gateway would forward it.

    Only HTML and error responses have a body, which is cut off after 256 KiB or 2 s, and is never decompressed.
    """

    def __init__(self, connect: Connector, *, timeout_s: float) -> None:
        self._connect = connect
        self._timeout_s = timeout_s

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        """Return the response.

        Raises:
            httpx.TimeoutException: Its headers did not arrive in time.
            httpx.TransportError: The connection failed, or the server does not speak HTTP.
        """
        headers = [*request.headers.raw, (b"X-Forwarded-Proto", request.url.raw_scheme)]
        client = h11.Connection(h11.CLIENT)
        try:
            head = h11.Request(method=request.method, target=request.url.raw_path, headers=headers)
            async with asyncio.timeout(self._timeout_s) as deadline, self._connect() as stream:
                await stream.send(client.send(head) + client.send(h11.EndOfMessage()))
                while not isinstance(response := await _read_event(client, stream), h11.Response):
                    pass  # such as 103 Early Hints
                deadline.reschedule(None)
                received = httpx.Headers([each for each in response.headers if each[0] != b"content-encoding"])
                is_needed = response.status_code >= 400 or "html" in received.get("content-type", "")
                body = await _read_body(client, stream) if is_needed else b""
        except TimeoutError:
            raise httpx.ReadTimeout(f"no response within {self._timeout_s:g} s") from None
        except IarnetError as error:
            raise httpx.ConnectError(error.message) from None
        except (OSError, h11.ProtocolError) as error:
            raise httpx.NetworkError(str(error)) from None
        return httpx.Response(response.status_code, headers=received, content=body)


@asynccontextmanager
async def connect_address(host: str, port: int) -> AsyncIterator[ByteStream]:
    """Connect to a TCP address for the block."""
    async with dial_tcp(host, port) as (reader, writer):
        yield SocketStream(reader, writer)


async def _read_event(client: h11.Connection, stream: ByteStream) -> object:
    while (event := client.next_event()) is h11.NEED_DATA:
        client.receive_data(await stream.receive() or b"")
    if event is h11.PAUSED or isinstance(event, h11.ConnectionClosed):
        raise ConnectionError("the server sent no HTTP response")
    return event


async def _read_body(client: h11.Connection, stream: ByteStream) -> bytes:
    body = b""
    with suppress(OSError, h11.ProtocolError):  # includes the timeout; a part of the body is still evidence
        async with asyncio.timeout(_BODY_TIMEOUT_S):
            while len(body) < _MAX_BODY_BYTES and isinstance(event := await _read_event(client, stream), h11.Data):
                body += event.data
    return body[:_MAX_BODY_BYTES]
