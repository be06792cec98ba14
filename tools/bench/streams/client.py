"""`client.py http://… ws://… grpc://…`: use each address continuously and print a JSON report every second.

An `http` address gets `PER_S` requests per second, each on a new connection. Other addresses get `STREAMS` concurrent
streams that send a message every 0.1 s for `STREAM_DURATION_S`; a draining gateway must let them finish.
"""

import asyncio
import json
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from urllib.parse import urlsplit

import grpc
from websockets.asyncio.client import connect

PER_S = 25
STREAMS = 5
STREAM_DURATION_S = 3.0
PAUSE_S = 0.1
TIMEOUT_S = 20.0
MAX_ERRORS = 10


class Report:
    """Successes and failures by URL scheme, and the time and error of the first failures."""

    def __init__(self) -> None:
        self.succeeded = {"http": 0, "ws": 0, "grpc": 0}
        self.failed = dict(self.succeeded)
        self.first_errors: list[str] = []

    async def attempt(self, address: str, use: Callable[[str], Awaitable[None]]) -> None:
        started_at = time.time()
        try:
            await use(address)
        except Exception as error:  # any error would be visible to a user
            self.failed[urlsplit(address).scheme] += 1
            if len(self.first_errors) < MAX_ERRORS:
                self.first_errors.append(
                    f"{started_at:.3f} {address} after {time.time() - started_at:.2f} s: {error!r:.300}"
                )
        else:
            self.succeeded[urlsplit(address).scheme] += 1


async def main(addresses: list[str]) -> None:
    report = Report()
    async with asyncio.TaskGroup() as group:
        for address in addresses:
            if address.startswith("http"):
                group.create_task(_request_loop(report, address))
            else:
                use = {"ws": websocket_stream, "grpc": grpc_stream}[urlsplit(address).scheme]
                for _ in range(STREAMS):
                    group.create_task(_stream_loop(report, address, use))
        while True:
            await asyncio.sleep(1)
            print(json.dumps(vars(report)), flush=True)


async def _request_loop(report: Report, address: str) -> None:
    async with asyncio.TaskGroup() as group:
        while True:
            group.create_task(report.attempt(address, http_get))
            await asyncio.sleep(1 / PER_S)


async def _stream_loop(report: Report, address: str, use: Callable[[str], Awaitable[None]]) -> None:
    while True:
        await report.attempt(address, use)
        await asyncio.sleep(PAUSE_S)


async def http_get(address: str) -> None:
    url = urlsplit(address)
    async with asyncio.timeout(TIMEOUT_S):
        reader, writer = await asyncio.open_connection(url.hostname, url.port)
        try:
            writer.write(f"GET {url.path} HTTP/1.1\r\nHost: {url.netloc}\r\nConnection: close\r\n\r\n".encode())
            response = await reader.read(-1)
        finally:
            writer.close()
    if b" 200 " not in response[:16]:
        raise ValueError(response[:200].decode(errors="replace"))


async def websocket_stream(address: str) -> None:
    async with connect(address, open_timeout=TIMEOUT_S) as connection:
        async for message in _messages():
            await connection.send(message)
            _expect_equal(message, await asyncio.wait_for(connection.recv(), TIMEOUT_S))


async def grpc_stream(address: str) -> None:
    async with grpc.aio.insecure_channel(urlsplit(address).netloc) as channel:
        stream = channel.stream_stream("/bench.Echo/Talk")(timeout=STREAM_DURATION_S + TIMEOUT_S)
        async for message in _messages():
            await stream.write(message)
            _expect_equal(message, await stream.read())
        await stream.done_writing()
        _expect_equal(grpc.aio.EOF, await stream.read())


async def _messages() -> AsyncIterator[bytes]:
    end = time.monotonic() + STREAM_DURATION_S
    while time.monotonic() < end:
        yield str(time.monotonic()).encode()
        await asyncio.sleep(PAUSE_S)


def _expect_equal(sent: object, got: object) -> None:
    if sent != got:
        raise ValueError(f"expected {sent!r}, got {got!r}")


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1:]))
