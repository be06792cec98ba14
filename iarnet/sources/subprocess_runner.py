"""Running of a subprocess to completion, killing its process group on error or cancellation."""

import asyncio
import contextlib
import os
import signal
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from iarnet.errors import SourceError

_STDERR_TAIL_BYTES = 64_000
_WATCH_INTERVAL_S = 0.1


@dataclass(frozen=True)
class ProcessResult:
    """The exit code and output of a process. `stderr` holds only the last 64 kB."""

    returncode: int
    stdout: bytes
    stderr: str


async def run_process(
    argv: Sequence[str],
    *,
    env: Mapping[str, str],
    cwd: str = "/",
    watch: Callable[[], None] | None = None,
    out_limit: int = 64_000_000,
) -> ProcessResult:
    """Run a program and collect its output.

    Args:
        argv: The program and its arguments.
        env: The complete environment; nothing is inherited.
        cwd: The working directory.
        watch: Called ten times per second. If it raises, the process group is killed, as it is on cancellation.
        out_limit: Maximum size of stdout in bytes.

    Raises:
        SourceError: The output exceeds `out_limit`.
    """
    process = await _start(argv, env, cwd)
    try:
        async with asyncio.TaskGroup() as tasks:
            out = tasks.create_task(_read_all(process.stdout, out_limit))
            err = tasks.create_task(_read_tail(process.stderr))
            exited = tasks.create_task(process.wait())
            while watch and not exited.done():
                await asyncio.wait({exited}, timeout=_WATCH_INTERVAL_S)
                watch()
    except ExceptionGroup as group:
        raise group.exceptions[0] from None
    finally:
        await _kill(process)
    return ProcessResult(exited.result(), out.result(), err.result())


async def _start(argv: Sequence[str], env: Mapping[str, str], cwd: str) -> asyncio.subprocess.Process:
    starting = asyncio.create_task(
        asyncio.create_subprocess_exec(
            *argv,
            env=dict(env),
            cwd=cwd,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            start_new_session=True,
        )
    )
    try:
        return await asyncio.shield(starting)
    except asyncio.CancelledError:
        # The process may already have children, which asyncio does not track.
        await _kill(await starting)
        raise


async def _read_all(stream: asyncio.StreamReader | None, limit: int) -> bytes:
    chunks = bytearray()
    while stream and (chunk := await stream.read(65_536)):
        chunks += chunk
        if len(chunks) > limit:
            raise SourceError("The Git server's response is too large.", hint="Specify a full commit SHA as the ref.")
    return bytes(chunks)


async def _read_tail(stream: asyncio.StreamReader | None) -> str:
    tail = b""
    while stream and (chunk := await stream.read(65_536)):
        tail = (tail + chunk)[-_STDERR_TAIL_BYTES:]
    return tail.decode("utf-8", "replace")


async def _kill(process: asyncio.subprocess.Process) -> None:
    """Kill the process group even if its leader has exited, because children may still be running."""
    with contextlib.suppress(ProcessLookupError, PermissionError):
        os.killpg(process.pid, signal.SIGKILL)
    await asyncio.shield(process.wait())
