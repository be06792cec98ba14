"""Progress bars in a container's output (decision 0327).

A platform logs a line only when it ends, and a progress bar redraws one line with carriage returns. Its states are
therefore read from the container's live output.
"""

import asyncio
import time
from collections.abc import AsyncGenerator, Awaitable, Callable
from contextlib import aclosing, closing, suppress
from typing import Literal

from iarnet.errors import IarnetError
from iarnet.models.instance import LogLine, select_visible_text
from iarnet.providers.base import ExecSession

_Stream = Literal["stdout", "stderr"]

_ATTACH_DELAY_S = 1.0
_INTERVAL_S, _LATE_INTERVAL_S, _LATE_AFTER_S = 1.0, 5.0, 60.0
_MAX_TAIL_BYTES = 4096
_BUFFERED_LINES = 64


async def add_progress(
    lines: AsyncGenerator[LogLine, None], attach: Callable[[], Awaitable[ExecSession]], instance: str
) -> AsyncGenerator[LogLine, None]:
    """Yield `lines`, and between them the states of progress bars: one a second at first, later one in five.

    `attach` connects to the container's output. If it fails, there are only the lines.
    """
    merged: asyncio.Queue[LogLine | None] = asyncio.Queue(_BUFFERED_LINES)
    reader = asyncio.create_task(_copy_lines(lines, merged))
    watcher = asyncio.create_task(_watch_progress(attach, instance, merged))
    try:
        while (line := await merged.get()) is not None:
            yield line
        await reader
    finally:
        reader.cancel()
        watcher.cancel()
        await asyncio.gather(reader, watcher, return_exceptions=True)


async def _copy_lines(lines: AsyncGenerator[LogLine, None], merged: asyncio.Queue[LogLine | None]) -> None:
    try:
        async with aclosing(lines):
            async for line in lines:
                await merged.put(line)
    except Exception:
        await merged.put(None)
        raise
    await merged.put(None)


async def _watch_progress(
    attach: Callable[[], Awaitable[ExecSession]], instance: str, merged: asyncio.Queue[LogLine | None]
) -> None:
    await asyncio.sleep(_ATTACH_DELAY_S)  # most short tasks have ended by then
    tails: dict[_Stream, bytes] = {}
    shown: dict[_Stream, str] = {}
    late_at = time.monotonic() + _LATE_AFTER_S
    with suppress(IarnetError), closing(await attach()) as session:
        # It never waits for the queue, because the program would block on output that is not read.
        drain = asyncio.create_task(_keep_tails(session, tails))
        try:
            while not drain.done():
                await asyncio.wait([drain], timeout=_INTERVAL_S if time.monotonic() < late_at else _LATE_INTERVAL_S)
                for stream, tail in list(tails.items()):
                    text = select_visible_text(tail.decode(errors="replace")) if b"\r" in tail else ""
                    if text and text != shown.get(stream):
                        await merged.put(LogLine(instance=instance, stream=stream, text=text, is_progress=True))
                    shown[stream] = text
        finally:
            drain.cancel()
            await asyncio.gather(drain, return_exceptions=True)


async def _keep_tails(session: ExecSession, tails: dict[_Stream, bytes]) -> None:
    """Keep the end of the unfinished line of each stream."""
    while (chunk := await session.read()).data:
        tail = (tails.get(chunk.stream, b"") + chunk.data).rpartition(b"\n")[2]
        tails[chunk.stream] = tail[-_MAX_TAIL_BYTES:]
