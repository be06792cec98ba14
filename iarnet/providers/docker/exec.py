"""Commands run in a container, as with `docker exec`."""

from collections.abc import Sequence
from dataclasses import dataclass

from iarnet.errors import ProviderUnavailable
from iarnet.models.instance import OutputChunk
from iarnet.providers.docker.exec_stream import STDOUT_STREAM_ID, ExecStream, open_exec_stream
from iarnet.providers.docker_engine.client import DockerEngineClient

COMMAND_NOT_FOUND_CODES = (126, 127)
"""Exit codes of a command that can't be executed or doesn't exist."""


async def open_exec_session(
    engine: DockerEngineClient, container: str, command: Sequence[str], *, stdin: bool = False, tty: bool = False
) -> "DockerExecSession":
    """Start a command in a container. Raises `NotFound`, or `Conflict` if the container is not running."""
    return DockerExecSession(engine, await open_exec_stream(engine, container, command, stdin=stdin, tty=tty))


@dataclass(frozen=True)
class DockerExecSession:
    """An `ExecSession` backed by a Docker exec instance."""

    engine: DockerEngineClient
    stream: ExecStream

    async def read(self) -> OutputChunk:
        """Return the next chunk of stdout or stderr. With a TTY, all output is stdout."""
        stream_id, data = await self.stream.read_frame()
        return OutputChunk("stdout" if stream_id == STDOUT_STREAM_ID else "stderr", data)

    async def write(self, data: bytes) -> None:
        """Write to the command's stdin."""
        await self.stream.write(data)

    async def close_stdin(self) -> None:
        """Half-close the connection, so that the command reads end of file."""
        await self.stream.close_stdin()

    async def resize(self, columns: int, rows: int) -> None:
        """Resize the exec instance's TTY."""
        await self.engine.query(lambda c: c.exec_resize(self.stream.id, height=rows, width=columns))

    async def exit_code(self) -> int:
        """Return the exit code. Raises `ProviderUnavailable` if the connection ended before the command did."""
        code = (await self.engine.query(lambda c: c.exec_inspect(self.stream.id)))["ExitCode"]
        if code is None:
            raise ProviderUnavailable(
                "The connection to the command was lost before it exited.",
                where="Docker engine",
                hint="The command may still be running. Check its effects before you run it again.",
            )
        return int(code)

    def close(self) -> None:
        """Close the connection to the command."""
        self.stream.close()
