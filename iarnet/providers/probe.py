"""TCP and HTTP health checks over a pluggable connection."""

import asyncio
import os
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress

from iarnet.models.component import HEALTH_CHECK_HOST, HealthCheck
from iarnet.models.instance import ProbeResult

StreamPair = tuple[asyncio.StreamReader, asyncio.StreamWriter]
Dialer = Callable[[str, int], AbstractAsyncContextManager[StreamPair]]


@asynccontextmanager
async def dial_tcp(host: str, port: int) -> AsyncIterator[StreamPair]:
    """Open a plain TCP connection and close it on exit."""
    # No timeout: the caller applies the health check's `timeout_s`.
    reader, writer = await asyncio.open_connection(host, port)
    try:
        yield reader, writer
    finally:
        writer.close()
        with suppress(OSError):
            await writer.wait_closed()


async def probe_port(check: HealthCheck, host: str, port: int, dial: Dialer = dial_tcp) -> ProbeResult:
    """Run a TCP or HTTP health check once. Server and connection errors are reported in the result."""
    target = f"http://{host}:{port}{check.path}" if check.type == "http" else f"tcp {host}:{port}"
    try:
        async with asyncio.timeout(check.timeout_s), dial(host, port) as (reader, writer):
            if check.type != "http":
                return ProbeResult(ready=True, detail=f"{target}: connected")
            return evaluate_status_line(
                check.min_failure_status, target, await _read_status_line(reader, writer, check.path)
            )
    except TimeoutError:
        return ProbeResult(ready=False, detail=f"{target}: no response within {check.timeout_s:g} s")
    except OSError as e:
        return ProbeResult(ready=False, detail=f"{target}: {os.strerror(e.errno) if e.errno else e}")


def build_http_request(path: str) -> bytes:
    """Return the request of an HTTP health check."""
    head = (
        f"GET {path} HTTP/1.1",
        f"Host: {HEALTH_CHECK_HOST}",
        "User-Agent: iarnet",
        "Accept: */*",
        "Connection: close",
    )
    return "\r\n".join((*head, "", "")).encode()


async def _read_status_line(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, path: str) -> bytes:
    writer.write(build_http_request(path))
    await writer.drain()
    try:
        return await reader.readline()
    except ValueError:  # the line exceeds the reader's buffer limit
        return b""


def evaluate_status_line(healthy_below: int, target: str, status_line: bytes) -> ProbeResult:
    """Return the result of an HTTP health check of `target`, which passes with a status below `healthy_below`."""
    fields = status_line.decode("latin-1").split(maxsplit=2)
    if len(fields) < 2 or not fields[0].startswith("HTTP/") or not fields[1].isdigit():
        return ProbeResult(ready=False, detail=f"{target}: not an HTTP response ({status_line[:80]!r})")
    status = int(fields[1])
    return ProbeResult(ready=status < healthy_below, detail=f"{target}: status {status}", server_error=status == 500)
