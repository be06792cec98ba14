"""Tells the user of a command that a process was killed for memory while it ran."""

import asyncio

from iarnet.models.instance import Instance, OutputChunk
from iarnet.models.problem import Problem
from iarnet.planning.instance_problems import MEMORY_KILL, describe_memory_kill
from iarnet.providers.base import ExecSession
from iarnet.store.base import Clock, Store

_KILLED_STATUS = 137
_POLL_DELAYS_S = (0.0, 0.1, 0.2, 0.4, 0.8, 1.0)


class MemoryKillReportingSession:
    """An `ExecSession` that appends a line to stderr after such a kill. `instance` is as stored before it started."""

    def __init__(
        self, session: ExecSession, instance: Instance, store: Store, clock: Clock, *, terminal: bool
    ) -> None:
        self._session = session
        self._instance = instance
        self._store = store
        self._clock = clock
        self._newline = "\r\n" if terminal else "\n"
        self._exit_code: int | None = None

    async def read(self) -> OutputChunk:
        """Return the next chunk of output; its data is empty once the command has exited."""
        if self._exit_code is not None:
            return OutputChunk("stdout", b"")
        if (chunk := await self._session.read()).data:
            return chunk
        self._exit_code = await self._session.exit_code()
        message = await self._explain_exit()
        return OutputChunk("stderr", f"iarnet: {message}{self._newline}".encode()) if message else chunk

    async def write(self, data: bytes) -> None:
        """Write to the command's stdin."""
        await self._session.write(data)

    async def close_stdin(self) -> None:
        """Close the command's stdin."""
        await self._session.close_stdin()

    async def resize(self, columns: int, rows: int) -> None:
        """Resize the command's TTY."""
        await self._session.resize(columns, rows)

    def close(self) -> None:
        """Close the connection to the command."""
        self._session.close()

    async def exit_code(self) -> int:
        """Return the exit code. Valid only after the output has ended."""
        assert self._exit_code is not None, "the output has ended"
        return self._exit_code

    async def _explain_exit(self) -> str:
        was_killed = self._exit_code == _KILLED_STATUS
        # The provider's event can arrive after the command's status.
        for delay_s in _POLL_DELAYS_S if was_killed else (0.0,):
            await asyncio.sleep(delay_s)
            if problem := await self._find_new_kill():
                return f"{problem.message} {problem.remedy}"
        return await self._explain_unreported_kill() if was_killed else ""

    async def _find_new_kill(self) -> Problem | None:
        rows = await self._store.instances.list(provider_id=self._instance.provider_id, names=[self._instance.name])
        kills = (each for row in rows for each in row.problems if each.code == MEMORY_KILL)
        return next((each for each in kills if each not in self._instance.problems), None)

    async def _explain_unreported_kill(self) -> str:
        """Kubernetes reports no kill that the container survives."""
        if (spec := await self._store.instances.get_spec(self._instance.name)) is None:
            return ""
        is_resource = await self._store.resources.find(spec.app) is not None
        remedy = describe_memory_kill(spec, self._instance, self._clock(), is_resource=is_resource).remedy
        return f"The command was killed (exit code {_KILLED_STATUS}), possibly because it ran out of memory. {remedy}"
