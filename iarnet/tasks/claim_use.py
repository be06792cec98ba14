"""Counts the traffic of a claim's sessions and forwarded connections as use, which resets its idle time.

Use is written to the claim's row, because the process that relays a session need not be the one that stops claims.
"""

from dataclasses import dataclass
from datetime import timedelta
from functools import partial

import structlog

from iarnet.errors import IarnetError
from iarnet.models.instance import OutputChunk
from iarnet.models.task import Task
from iarnet.providers.base import ByteStream, ExecSession
from iarnet.scheduling.queue.claim_lifecycle import record_use
from iarnet.store.base import Clock
from iarnet.store.interfaces.tasks import TaskRepository

_MAX_WRITE_INTERVAL_S = 30.0
_SSH_BANNER = b"SSH-2.0-"
# The packets of `ServerAliveInterval` with OpenSSH's default cipher, chacha20-poly1305 (RFC 4253, section 6). The
# reply is shorter than any packet with data, so a command's output is never taken for it.
_SSH_KEEPALIVE_BYTES, _SSH_KEEPALIVE_REPLY_BYTES = 52, 28

log = structlog.get_logger()


class ClaimUseRecorder:
    """Records the use of one connection. It does nothing for a task, or for a claim without an idle timeout."""

    def __init__(self, tasks: TaskRepository, task: Task, clock: Clock) -> None:
        self._tasks = tasks
        self._id = task.id
        self._clock = clock
        self._timeout_s = task.claim.options.idle_timeout_s if task.claim else None
        self._used_at = task.claim.used_at if task.claim else None
        self._is_ssh: bool | None = None

    async def note_input(self, data: bytes) -> None:
        """Record what the client has sent, unless it is an SSH keepalive."""
        if self._is_ssh is None:
            self._is_ssh = data.startswith(_SSH_BANNER)
        if data and not (self._is_ssh and len(data) == _SSH_KEEPALIVE_BYTES):
            await self.record()

    async def note_output(self, data: bytes) -> None:
        """Record what the container has sent, unless it is the reply to an SSH keepalive."""
        if data and not (self._is_ssh and len(data) == _SSH_KEEPALIVE_REPLY_BYTES):
            await self.record()

    async def record(self) -> None:
        """Store that the claim is in use, unless that was stored a moment ago. Never raises."""
        if not self._timeout_s:
            return
        now, interval = self._clock(), timedelta(seconds=min(self._timeout_s / 10, _MAX_WRITE_INTERVAL_S))
        if self._used_at and now < self._used_at + interval:
            return
        self._used_at = now
        try:
            await self._tasks.update(self._id, partial(record_use, now=now))
        except IarnetError as error:
            log.warning("recording the use of a claim failed", claim=self._id, problem=error.message)


@dataclass(frozen=True)
class RecordedStream:
    """A `ByteStream` to a container whose traffic counts as use."""

    stream: ByteStream
    use: ClaimUseRecorder

    async def send(self, data: bytes) -> None:
        """Send data to the container."""
        await self.stream.send(data)
        await self.use.note_input(data)

    async def close_send(self) -> None:
        """Half-close the connection."""
        await self.stream.close_send()

    async def receive(self) -> bytes | None:
        """Return the next data from the container, or None at the end."""
        data = await self.stream.receive()
        await self.use.note_output(data or b"")
        return data


@dataclass(frozen=True)
class RecordedExecSession:
    """An `ExecSession` whose input and output count as use."""

    session: ExecSession
    use: ClaimUseRecorder

    async def read(self) -> OutputChunk:
        """Return the next chunk of output; its data is empty once the command has exited."""
        chunk = await self.session.read()
        await self.use.note_output(chunk.data)
        return chunk

    async def write(self, data: bytes) -> None:
        """Write to the command's stdin."""
        await self.session.write(data)
        await self.use.note_input(data)

    async def close_stdin(self) -> None:
        """Close the command's stdin."""
        await self.session.close_stdin()

    async def resize(self, columns: int, rows: int) -> None:
        """Resize the command's TTY."""
        await self.session.resize(columns, rows)

    async def exit_code(self) -> int:
        """Return the exit code. Valid only after the output has ended."""
        return await self.session.exit_code()

    def close(self) -> None:
        """Close the connection to the command."""
        self.session.close()
