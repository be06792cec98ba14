"""Copies the output of a task's instance to the store, where it outlives the instance."""

import asyncio
from collections.abc import AsyncIterator, Callable
from datetime import datetime

from iarnet.models.instance import LogLine, LogQuery
from iarnet.models.task import Task, TaskLogLine
from iarnet.planning.task_lifecycle import list_task_secrets
from iarnet.providers.base import Provider
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, TaskLogRepository

_MAX_BATCH_LINES = 1000
_MAX_LINES_PER_INSTANT = 1000
_MIN_MASKED_LENGTH = 6


class TaskLogCollector:
    """Stores each line once, also when it is restarted. Secrets are masked."""

    def __init__(self, logs: TaskLogRepository, secrets: SecretStore, max_bytes: int, clock: Clock) -> None:
        self._logs = logs
        self._secrets = secrets
        self._max_bytes = max_bytes
        self._clock = clock

    async def collect(self, task: Task, provider: Provider, *, follow: bool) -> None:
        """Store the last attempt's new lines. With `follow`, return when the provider ends the stream."""
        attempt, redact = task.attempts[-1], await self._create_redactor(task)
        stored = await self._logs.read_tail(task.id, _MAX_LINES_PER_INSTANT)
        offset = stored[-1].offset if stored else 0
        times = [line.time for line in stored if line.attempt == attempt.number]
        since = max(times, default=None)
        source = provider.logs(attempt.instance, LogQuery(tail=None, follow=follow, since=since))
        buffer: asyncio.Queue[LogLine | None] = asyncio.Queue(_MAX_BATCH_LINES)
        reader = asyncio.create_task(_read_new_lines(source, buffer, since, times.count(since) if since else 0))
        try:
            while True:
                # A batch is whatever has arrived during the previous write.
                received = [await buffer.get(), *(buffer.get_nowait() for _ in range(buffer.qsize()))]
                batch = []
                for line in filter(None, received):
                    text = redact(line.text)
                    offset += len(text.encode(errors="replace")) + 1
                    fields = {"time": line.time or self._clock(), "stream": line.stream, "text": text}
                    batch.append(TaskLogLine(offset=offset, attempt=attempt.number, **fields))
                await self._append(task.id, batch)
                if received[-1] is None:
                    return await reader
        finally:
            reader.cancel()

    async def _append(self, task_id: str, batch: list[TaskLogLine]) -> None:
        """Finish the write also when cancelled, because the next collection continues at the last stored line."""
        write = asyncio.ensure_future(self._logs.append(task_id, batch, self._max_bytes))
        try:
            await asyncio.shield(write)
        except asyncio.CancelledError:
            await asyncio.gather(write, return_exceptions=True)
            raise

    async def _create_redactor(self, task: Task) -> Callable[[str], str]:
        """Mask the short lines of the task's own secrets too. In all other logs, they would hide ordinary words."""
        names = [name for name in list_task_secrets(task).values() if await self._secrets.get_version(name)]
        lines = {line.strip() for name in names for line in (await self._secrets.get(name)).splitlines()}
        masked = sorted((line for line in lines if len(line) >= _MIN_MASKED_LENGTH), key=len, reverse=True)

        def redact(text: str) -> str:
            text = self._secrets.redact(text)
            for line in masked:
                text = text.replace(line, "***")
            return text

        return redact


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
