"""Copies the output of a task's instance to the store, where it outlives the instance."""

import asyncio
from collections.abc import AsyncIterator, Callable
from datetime import datetime

from iarnet.models.instance import LogLine, LogQuery
from iarnet.models.task import TaskAttempt, TaskLogLine
from iarnet.providers.base import Provider
from iarnet.store.base import Clock, TaskLogRepository

_MAX_TAIL = 100_000
_MAX_BATCH_LINES = 1000
_MAX_LINES_PER_INSTANT = 1000


class TaskLogCollector:
    """Stores each line once, also when it is restarted. `redact` removes secrets from a line."""

    def __init__(self, logs: TaskLogRepository, redact: Callable[[str], str], max_bytes: int, clock: Clock) -> None:
        self._logs = logs
        self._redact = redact
        self._max_bytes = max_bytes
        self._clock = clock

    async def collect(self, task_id: str, attempt: TaskAttempt, provider: Provider, *, follow: bool) -> None:
        """Store the lines that are not stored yet. With `follow`, return when the provider ends the stream."""
        stored = await self._logs.read_tail(task_id, _MAX_LINES_PER_INSTANT)
        offset = stored[-1].offset if stored else 0
        times = [line.time for line in stored if line.attempt == attempt.number]
        since = max(times, default=None)
        source = provider.logs(attempt.instance, LogQuery(tail=_MAX_TAIL, follow=follow, since=since))
        buffer: asyncio.Queue[LogLine | None] = asyncio.Queue(_MAX_BATCH_LINES)
        reader = asyncio.create_task(_read_new_lines(source, buffer, since, times.count(since) if since else 0))
        try:
            while True:
                # A batch is whatever has arrived during the previous write.
                received = [await buffer.get(), *(buffer.get_nowait() for _ in range(buffer.qsize()))]
                batch = []
                for line in filter(None, received):
                    text = self._redact(line.text)
                    offset += len(text.encode(errors="replace")) + 1
                    fields = {"time": line.time or self._clock(), "stream": line.stream, "text": text}
                    batch.append(TaskLogLine(offset=offset, attempt=attempt.number, **fields))
                await self._logs.append(task_id, batch, self._max_bytes)
                if received[-1] is None:
                    return await reader
        finally:
            reader.cancel()


async def _read_new_lines(
    source: AsyncIterator[LogLine], buffer: asyncio.Queue[LogLine | None], since: datetime | None, known: int
) -> None:
    """Buffer the lines after the `known` ones that have the time `since`, and then None."""
    try:
        async for line in source:
            if since and line.time and (line.time < since or (line.time == since and (known := known - 1) >= 0)):
                continue
            await buffer.put(line)
    except Exception:
        await buffer.put(None)
        raise
    await buffer.put(None)
