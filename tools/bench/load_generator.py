"""Wrapper for the Go load generator, which sends requests, serves them, or holds idle connections."""

import asyncio
import json
import shutil
import struct
from asyncio.subprocess import PIPE, Process
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

GO_SOURCE_DIR = Path(__file__).parent / "load"
_RECORD = struct.Struct("<3q")
_STOP_TIMEOUT_S = 5.0
# Run under SCHED_BATCH. By default a waking process preempts the running one, so on a small machine each new request
# would interrupt the measured process, which remote clients don't do.
_SCHED_BATCH = ("chrt", "--batch", "0")
# Longer than the load generator's own request timeout.
_REPORT_GRACE_S = 60.0


@dataclass(frozen=True)
class RequestRecord:
    """One request. Times are nanoseconds since the epoch; `backend` is the responder's name, or "" on failure."""

    sent: int
    ended: int
    backend: str


@dataclass(frozen=True)
class LoadReport:
    """The summary of a load run.

    `per_s` is the rate of successful responses, and `responses` counts them by backend. `ms` holds latency
    percentiles, measured from each request's scheduled time.
    """

    requests: int
    per_s: float
    ms: dict[str, float]
    responses: dict[str, int]
    failed: int
    failures: list[dict[str, Any]]

    def __str__(self) -> str:
        return f"{self.per_s:,.0f}/s, p50 {self.ms['p50']:.1f} ms, p99 {self.ms['p99']:.1f} ms, {self.failed} failed"


@dataclass(frozen=True)
class LoadGenerator:
    path: Path

    async def send_requests(
        self,
        to: str,
        *,
        seconds: float,
        rate: float = 0,
        connections: int = 64,
        path: str = "/",
        log: str = "",
        header: str = "",
    ) -> LoadReport:
        """Send requests for `seconds`. With `rate` 0, each connection sends the next request as soon as it can."""
        async with (
            self.start_load(
                to, seconds=seconds, rate=rate, connections=connections, path=path, log=log, header=header
            ) as load,
            asyncio.timeout(seconds + _REPORT_GRACE_S),
        ):
            return await load.wait_for_report()

    @asynccontextmanager
    async def start_load(self, to: str, **options: Any) -> AsyncIterator["RunningLoad"]:
        """Start a load like `send_requests` in the background, so that it can be stopped early."""
        flags = {"to": to, "for": f"{options.pop('seconds')}s", **options}
        async with self._run("request", *(f"-{name}={value}" for name, value in flags.items())) as process:
            yield RunningLoad(process)

    @asynccontextmanager
    async def run_backends(self, *instances: str, after_ms: float = 0) -> AsyncIterator[Process]:
        """Run one process that serves each `name=address:port` and responds with its name."""
        async with self._run("serve", f"-after={after_ms}ms", *instances) as process:
            await _read_message(process)
            yield process

    @asynccontextmanager
    async def hold_connections(self, to: str, *, connections: int, source: str) -> AsyncIterator["IdleConnections"]:
        """Hold idle connections from the address `source`, each of which has served one request."""
        flags = {"to": to, "connections": connections, "from": source}
        async with self._run("hold", *(f"-{name}={value}" for name, value in flags.items())) as process:
            yield IdleConnections(process, **await _read_message(process))

    @asynccontextmanager
    async def _run(self, *arguments: str) -> AsyncIterator[Process]:
        process = await asyncio.create_subprocess_exec(
            *_SCHED_BATCH, self.path, *arguments, stdin=PIPE, stdout=PIPE, limit=1 << 26, start_new_session=True
        )
        try:
            yield process
        finally:
            await stop_process(process)


@dataclass(frozen=True)
class RunningLoad:
    process: Process

    async def wait_for_report(self) -> LoadReport:
        """Wait for the load to end and return its report."""
        message = await _read_message(self.process)
        await self.process.wait()
        return LoadReport(**{name: message[name] for name in LoadReport.__dataclass_fields__})

    async def stop(self) -> LoadReport:
        self.process.terminate()
        return await self.wait_for_report()


@dataclass(frozen=True)
class IdleConnections:
    """Idle connections held by the load generator. `problem` is the error that prevented opening more."""

    process: Process
    held: int
    problem: str

    async def count_alive(self) -> tuple[int, str]:
        """Reuse and close each connection. Return how many still worked, and the first error."""
        assert self.process.stdin
        self.process.stdin.write(b"\n")
        message = await _read_message(self.process)
        await self.process.wait()
        return int(message["alive"]), str(message["problem"])


async def build_load_generator(directory: Path) -> LoadGenerator:
    go = shutil.which("go") or "/usr/local/go/bin/go"
    path = directory / "load"
    process = await asyncio.create_subprocess_exec(go, "build", "-o", path, ".", cwd=GO_SOURCE_DIR)
    if await process.wait():
        raise SystemExit("Cannot build the load generator. Go 1.19 or later is required.")
    return LoadGenerator(path)


def read_request_log(log: Path, backends: Iterable[str]) -> list[RequestRecord]:
    """Read a request log, in the order in which the requests were sent."""
    names = [*sorted(backends), ""]  # -1 is a failure
    return [RequestRecord(sent, ended, names[index]) for sent, ended, index in _RECORD.iter_unpack(log.read_bytes())]


async def stop_process(process: Process) -> None:
    if process.returncode is None:
        process.terminate()
        try:
            await asyncio.wait_for(process.wait(), _STOP_TIMEOUT_S)
        except TimeoutError:
            process.kill()
            await process.wait()


async def _read_message(process: Process) -> dict[str, Any]:
    assert process.stdout
    if line := await process.stdout.readline():
        message: dict[str, Any] = json.loads(line)
        return message
    raise SystemExit(f"The load generator exited with code {await process.wait()}; see its output above.")
