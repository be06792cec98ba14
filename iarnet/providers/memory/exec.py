"""The simulated exec session of the in-memory provider."""

import asyncio
from collections.abc import Sequence

from iarnet.models.instance import OutputChunk


class EchoExecSession:
    """An `ExecSession` that echoes its arguments and then, if `stdin` is set, its input."""

    def __init__(self, arguments: Sequence[str], *, stdin: bool) -> None:
        self._output: asyncio.Queue[bytes] = asyncio.Queue()
        if arguments:
            self._output.put_nowait((" ".join(arguments) + "\n").encode())
        if not stdin:
            self._output.put_nowait(b"")

    async def read(self) -> OutputChunk:
        """Return the next echoed chunk as stdout."""
        return OutputChunk("stdout", await self._output.get())

    async def write(self, data: bytes) -> None:
        """Queue the data to be echoed."""
        self._output.put_nowait(data)

    async def close_stdin(self) -> None:
        """End the output after the data written so far."""
        self._output.put_nowait(b"")

    async def resize(self, columns: int, rows: int) -> None:
        """Echo the new size as `COLUMNSxROWS`."""
        self._output.put_nowait(f"{columns}x{rows}\n".encode())

    async def exit_code(self) -> int:
        """Return 0; the simulated command always succeeds."""
        return 0

    def close(self) -> None:
        """End the output."""
        self._output.put_nowait(b"")
