"""Commands that run in a container beside its program."""

from collections.abc import Sequence
from dataclasses import dataclass

from iarnet.models.instance import Printed
from iarnet.providers.docker.client import Engine
from iarnet.providers.docker.exec_stream import OUTPUT, Channel, run

NO_SUCH_PROGRAM = (126, 127)


async def execute(
    engine: Engine, container: str, command: Sequence[str], *, reads: bool = False, terminal: bool = False
) -> "Command":
    """Raises `NotFound`, `Conflict` when the container does not run, `ProviderUnavailable`."""
    return Command(engine, await run(engine, container, command, reads=reads, terminal=terminal))


@dataclass(frozen=True)
class Command:
    """Implements `iarnet.providers.base.Execution`."""

    engine: Engine
    channel: Channel

    async def read(self) -> Printed:
        source, data = await self.channel.receive()
        return Printed("stdout" if source == OUTPUT else "stderr", data)

    async def write(self, data: bytes) -> None:
        await self.channel.write(data)

    async def end_input(self) -> None:
        await self.channel.end_input()

    async def resize(self, columns: int, rows: int) -> None:
        await self.engine.ask(lambda c: c.exec_resize(self.channel.id, height=rows, width=columns))

    async def exit_code(self) -> int:
        return int((await self.engine.ask(lambda c: c.exec_inspect(self.channel.id)))["ExitCode"])

    def close(self) -> None:
        self.channel.close()
