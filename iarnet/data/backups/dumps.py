"""Dump and restore commands, run in an instance with their data as a stream."""

import asyncio
import secrets
from collections.abc import AsyncGenerator, AsyncIterable, Sequence
from contextlib import closing

from iarnet.errors import BackupError
from iarnet.models.instance import InstanceSpec
from iarnet.models.plan import WARNING_PREFIX
from iarnet.providers.base import Exec, ExecSession

# An engine may drop the unread output of a process that has exited, and still report success. So the command is
# followed by a marker, `$0`, and the process lives until the node has read it and closes the connection.
_MARKED = '"$@" < /dev/null && printf %s "$0" && read -r _'
_TAIL_BYTES = 8192
_LOG_LINES = 10


async def stream_dump(runner: Exec, spec: InstanceSpec, command: Sequence[str]) -> AsyncGenerator[bytes, None]:
    """Yield the stdout of a command. It is complete only if the stream ends without an error.

    Raises:
        BackupError: The command failed or wrote nothing, or the connection to it was lost.
        IarnetError: As `Exec.execute`.
    """
    marker = secrets.token_hex(16)
    ending, pending, errors, is_empty = marker.encode(), b"", b"", True
    with closing(await runner.execute(spec.name, ["sh", "-c", _MARKED, marker, *command], stdin=True)) as session:
        while (chunk := await session.read()).data:
            if chunk.stream == "stderr":
                errors = (errors + chunk.data)[-_TAIL_BYTES:]
                continue
            pending += chunk.data
            if data := pending[: -len(ending)]:
                pending, is_empty = pending[-len(ending) :], False
                yield data
            if pending == ending:
                break
    if pending != ending or is_empty:
        hint = f"Check that it is healthy, with `iarnet status {spec.app}`, then try again."
        raise _build_error(f"The dump of {spec.component} failed.", spec, hint, errors)


async def load_dump(
    runner: Exec, spec: InstanceSpec, command: Sequence[str], data: AsyncIterable[bytes]
) -> list[str]:
    """Run a command with `data` as its stdin. An error of `data` is raised, and the command sees a truncated input.

    Returns:
        The warnings at the end of its output.

    Raises:
        BackupError: The command failed, or exited before it had read everything.
        IarnetError: As `Exec.execute`.
    """
    with closing(await runner.execute(spec.name, command, stdin=True)) as session:
        output, writing = asyncio.create_task(_read_tail(session)), asyncio.create_task(_write_all(session, data))
        try:
            await asyncio.wait([output, writing], return_when=asyncio.FIRST_COMPLETED)
            # A command that has failed reads no more, and its stdin may then block instead of breaking.
            has_failed = output.done() and not writing.done() and await session.exit_code() != 0
            is_delivered = not has_failed and await writing
            tail = await output
        finally:
            output.cancel()
            writing.cancel()
            await asyncio.gather(output, writing, return_exceptions=True)
        if not is_delivered or await session.exit_code() != 0:
            hint = "Check that the server's version and settings match those at the time of the backup."
            raise _build_error("The server rejected the dump.", spec, hint, tail)
    lines = tail.decode(errors="replace").splitlines()
    return [line.removeprefix(WARNING_PREFIX) for line in lines if line.startswith(WARNING_PREFIX)]


async def _write_all(session: ExecSession, data: AsyncIterable[bytes]) -> bool:
    """Send the data and close stdin. Return False if the command has exited before."""
    try:
        async for chunk in data:
            await session.write(chunk)
        await session.close_stdin()
    except OSError:
        return False
    return True


async def _read_tail(session: ExecSession) -> bytes:
    tail = b""
    while data := (await session.read()).data:
        tail = (tail + data)[-_TAIL_BYTES:]
    return tail


def _build_error(message: str, spec: InstanceSpec, hint: str, output: bytes) -> BackupError:
    lines = [line[:500] for line in output.decode(errors="replace").splitlines() if line.strip()]
    return BackupError(message, where=spec.app, hint=hint, log=tuple(lines[-_LOG_LINES:]))
