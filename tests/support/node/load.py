"""A constant HTTP load generator."""

import asyncio
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field

_TIMEOUT_S = 40.0
# Limit the backlog to this many seconds of requests, so that a slow server can catch up.
_QUEUE_S = 10


@dataclass
class LoadResult:
    """Results so far: `answers` counts response bodies, `failures` lists errors and `failed` their start times."""

    answers: dict[str, int] = field(default_factory=dict)
    failures: list[str] = field(default_factory=list)
    failed: list[float] = field(default_factory=list)

    @property
    def count(self) -> int:
        return sum(self.answers.values())


@contextmanager
def generate_load(port: int, *, per_s: int = 50, path: str = "/", host: str = "127.0.0.1") -> Iterator[LoadResult]:
    """Send `per_s` requests a second to a port, one connection each, until the block ends."""
    seen = LoadResult()
    done = threading.Event()
    thread = threading.Thread(target=lambda: asyncio.run(_generate(host, port, path, per_s, seen, done)))
    thread.start()
    try:
        yield seen
    finally:
        done.set()
        thread.join()


async def _generate(host: str, port: int, path: str, per_s: int, seen: LoadResult, done: threading.Event) -> None:
    waiting: set[asyncio.Task[None]] = set()
    async with asyncio.TaskGroup() as group:
        while not done.is_set():
            if len(waiting) < _QUEUE_S * per_s:
                waiting.add(one := group.create_task(_send_request(host, port, path, seen)))
                one.add_done_callback(waiting.discard)
            await asyncio.sleep(1 / per_s)


async def _send_request(host: str, port: int, path: str, seen: LoadResult) -> None:
    begun = time.monotonic()
    try:
        async with asyncio.timeout(_TIMEOUT_S):
            status, body = await get(port, path, host)
        problem = "" if status == 200 else f"{status} {body}"
    except (OSError, TimeoutError, ValueError) as error:
        problem = repr(error)
    if problem:
        seen.failures.append(problem)
        seen.failed.append(begun)
    else:
        seen.answers[body] = seen.answers.get(body, 0) + 1


async def get(port: int, path: str = "/", host: str = "127.0.0.1") -> tuple[int, str]:
    """Return status and body. Raises `ValueError` for a truncated response."""
    reader, writer = await asyncio.open_connection(host, port)
    try:
        writer.write(f"GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n".encode())
        head, separator, body = (await reader.read(-1)).partition(b"\r\n\r\n")
    finally:
        writer.close()
    if not separator:
        raise ValueError(f"cut off after {head[:80]!r}")
    return int(head.split()[1]), body.decode().strip()
