import asyncio

import pytest

from iarnet.models.component import HealthCheck
from iarnet.providers.probe import probe_port


@pytest.mark.parametrize(
    ("response", "ready", "detail"),
    [
        (b"HTTP/1.1 204 No Content\r\n", True, "status 204"),
        (b"HTTP/1.1 500 Broken\r\n", False, "status 500"),
        (b"HTTP/1.1 503 Not Yet\r\n", False, "status 503"),
        (b"220 mail\r\n", False, "not an HTTP response (b'220 mail"),
        (b"", False, "not an HTTP response"),
        (b"x" * 100_000, False, "not an HTTP response"),
    ],
)
async def test_evaluates_http_status_line(response: bytes, ready: bool, detail: str) -> None:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        writer.write(response)
        writer.close()

    async with await asyncio.start_server(serve, "127.0.0.1") as server:
        port = server.sockets[0].getsockname()[1]
        result = await probe_port(HealthCheck(type="http", path="/", timeout_s=10), "127.0.0.1", port)
    assert result.ready is ready
    assert result.server_error is (detail == "status 500")
    assert detail in result.detail
