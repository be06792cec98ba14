"""The node's end of a command of `iarnet.data.volumes.agent`. A helper on a peer is untrusted."""

import asyncio
import json
from collections.abc import AsyncGenerator, AsyncIterable, Sequence
from contextlib import aclosing, closing, suppress
from typing import Any, TypeVar

from pydantic import BaseModel, ValidationError

from iarnet.data.volumes.agent import DATA, END, FRAME_HEADER, MAX_FRAME_BYTES, RESULT
from iarnet.errors import IarnetError, InsufficientCapacity, InvalidInput, NotFound, ProviderError, ProviderRefused
from iarnet.providers.base import Exec, ExecSession

Model = TypeVar("Model", bound=BaseModel)

# The agent sends a frame at least every five seconds.
_SILENCE_TIMEOUT_S = 120.0
_MAX_MESSAGE_CHARS = 500


class AgentCall:
    """One command in a helper. `result` is set once its output has ended."""

    def __init__(self, runner: Exec, instance: str, command: Sequence[str], provider_id: str) -> None:
        self._runner = runner
        self._instance = instance
        self._command = command
        self._provider_id = provider_id
        self._buffer = bytearray()
        self._stderr = b""
        self.result: dict[str, Any] = {}

    async def stream(self) -> AsyncGenerator[bytes, None]:
        """Run a command without input, and yield its output. Raises like `run`."""
        with closing(await self._runner.execute(self._instance, self._command, stdin=True)) as session:
            while (data := await self._read_data(session)) is not None:
                yield data

    async def run(self, chunks: AsyncIterable[bytes] | None = None) -> None:
        """Run a command that has no output but its result. An error of `chunks` aborts it, and is raised.

        Raises:
            InsufficientCapacity: The volume is full.
            ProviderRefused: The data cannot be copied.
            ProviderError: The connection was lost, or reading or writing failed. The error is retryable.
        """
        with closing(await self._runner.execute(self._instance, self._command, stdin=True)) as session:
            tasks = [asyncio.create_task(self._discard_output(session))]
            tasks += [] if chunks is None else [asyncio.create_task(_write_input(session, chunks))]
            try:
                for finished in asyncio.as_completed(tasks):
                    await finished
            finally:
                for task in tasks:
                    task.cancel()
                await asyncio.gather(*tasks, return_exceptions=True)

    async def run_from(self, source: AsyncGenerator[bytes, None]) -> None:
        """Run the command with the output of another one, which ends with it."""
        async with aclosing(source):
            await self.run(source)

    def parse_result(self, model: type[Model]) -> Model:
        """Return the result as a model. Raises `ProviderError` if it is malformed."""
        try:
            return model.model_validate(self.result)
        except ValidationError:
            raise self._build_lost_error("its result is malformed") from None

    async def _discard_output(self, session: ExecSession) -> None:
        while await self._read_data(session) is not None:
            continue

    async def _read_data(self, session: ExecSession) -> bytes | None:
        """Return the next output, or None after a successful result."""
        while True:
            kind, length = FRAME_HEADER.unpack(await self._read(session, FRAME_HEADER.size))
            if length > MAX_FRAME_BYTES:
                raise self._build_lost_error("its output is malformed")
            data = await self._read(session, length)
            if kind == RESULT:
                self._accept_result(data)
                return None
            if kind == DATA and data:
                return data

    async def _read(self, session: ExecSession, size: int) -> bytes:
        while len(self._buffer) < size:
            try:
                async with asyncio.timeout(_SILENCE_TIMEOUT_S):
                    chunk = await session.read()
            except TimeoutError:
                raise self._build_lost_error(f"it was silent for {_SILENCE_TIMEOUT_S:g} s") from None
            if not chunk.data:
                raise self._build_lost_error(self._stderr.decode(errors="replace").strip() or "it ended early")
            if chunk.stream == "stdout":
                self._buffer += chunk.data
            else:
                self._stderr = (self._stderr + chunk.data)[-_MAX_MESSAGE_CHARS:]
        data = bytes(self._buffer[:size])
        del self._buffer[:size]
        return data

    def _accept_result(self, data: bytes) -> None:
        try:
            self.result = dict(json.loads(data))
        except (ValueError, TypeError):
            raise self._build_lost_error("its result is malformed") from None
        if "error" in self.result:
            raise self._build_error(self.result["error"], str(self.result.get("message"))[:_MAX_MESSAGE_CHARS])

    def _build_error(self, kind: object, message: str) -> IarnetError:
        where = self._provider_id
        if kind == "space":
            hint = "Free up disk space there, or use another provider."
            return InsufficientCapacity(f"A volume on {where} has no space left.", where=where, hint=hint)
        if kind in ("missing", "invalid"):
            error = NotFound if kind == "missing" else InvalidInput
            return error(f"In the volume, {message}.", where="path", hint="Check the path.")
        if kind == "refused":
            hint = "Remove the cause, then try again."
            return ProviderRefused(f"The volume data on {where} cannot be copied: {message}", where=where, hint=hint)
        return self._build_lost_error(message)

    def _build_lost_error(self, reason: str) -> ProviderError:
        return ProviderError(
            f"The volume helper on {self._provider_id} failed: {reason}",
            where=self._provider_id,
            hint="Check the provider's disk and the connection to it, then try again.",
        )


async def _write_input(session: ExecSession, chunks: AsyncIterable[bytes]) -> None:
    async for chunk in chunks:
        for start in range(0, len(chunk), MAX_FRAME_BYTES):
            if not await _write_frame(session, DATA, chunk[start : start + MAX_FRAME_BYTES]):
                return
    await _write_frame(session, END, b"")


async def _write_frame(session: ExecSession, kind: bytes, data: bytes) -> bool:
    """Return False if the command is gone. Its output then tells why."""
    with suppress(OSError):
        await session.write(FRAME_HEADER.pack(kind, len(data)) + data)
        return True
    return False
