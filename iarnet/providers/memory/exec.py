"""What every command on a `memory` provider does."""

import asyncio
from collections.abc import Sequence

from iarnet.models.instance import Printed


class Echo:
    """Prints its arguments and then, if it `reads`, its input. Implements `iarnet.providers.base.Execution`."""

    def __init__(self, arguments: Sequence[str], *, reads: bool) -> None:
        self._printed: asyncio.Queue[bytes] = asyncio.Queue()
        if arguments:
            self._printed.put_nowait((" ".join(arguments) + "\n").encode())
        if not reads:
            self._printed.put_nowait(b"")

    async def read(self) -> Printed:
        return Printed("stdout", await self._printed.get())

    async def write(self, data: bytes) -> None:
        self._printed.put_nowait(data)

    async def end_input(self) -> None:
        self._printed.put_nowait(b"")

    async def resize(self, columns: int, rows: int) -> None:
        self._printed.put_nowait(f"{columns}x{rows}\n".encode())

    async def exit_code(self) -> int:
        return 0

    def close(self) -> None:
        self._printed.put_nowait(b"")
