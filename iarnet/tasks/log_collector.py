"""Copies the output of a task's instance to the store, where it outlives the instance."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from datetime import datetime, timedelta

from iarnet.errors import NotFound
from iarnet.models.app_log import LogSource, RetainedLine
from iarnet.models.instance import LogLine, LogQuery, select_visible_text
from iarnet.models.task import Task, TaskLogLine
from iarnet.providers.base import Provider
from iarnet.scheduling.queue.task_lifecycle import list_task_secrets
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock
from iarnet.store.interfaces.app_logs import AppLogRepository
from iarnet.store.interfaces.tasks import TaskLogRepository

_MAX_BATCH_LINES = 1000
_MAX_LINES_PER_INSTANT = 1000


class TaskLogCollector:
    """Stores each line once, also when it is restarted. Secrets are masked.

    The lines of a scheduled job also go to `app_logs`, where an application may have `max_app_bytes`.
    """

    def __init__(
        self,
        logs: TaskLogRepository,
        secrets: SecretStore,
        max_bytes: int,
        clock: Clock,
        *,
        app_logs: AppLogRepository | None = None,
        max_app_bytes: int = 0,
    ) -> None:
        self._logs = logs
        self._app_logs, self._max_app_bytes = app_logs, max_app_bytes
        self._secrets = secrets
        self._max_bytes = max_bytes
        self._clock = clock

    async def collect(self, task: Task, provider: Provider, *, follow: bool) -> None:
        """Store the last attempt's new lines. With `follow`, return when the provider ends the stream."""
        attempt, redact = task.attempts[-1], await self._create_redactor(task)
        stored = await self._logs.read_tail(task.id, _MAX_LINES_PER_INSTANT)
        offset = stored[-1].offset if stored else 0
        # The node's own notes have the time of the assignment, by another clock than the instance's.
        own = (line for line in stored if line.attempt == attempt.number and line.time != attempt.assigned_at)
        times = [line.time for line in own if not line.text.endswith("\r")]
        since = max(times, default=None)
        if not times and len(stored) == _MAX_LINES_PER_INSTANT and stored[0].attempt == attempt.number:
            since = stored[0].time  # only progress has been written since long before then
        query = LogQuery(tail=None, follow=follow, since=since, progress=follow and not task.job)
        source = provider.logs(attempt.instance, query)
        buffer: asyncio.Queue[LogLine | None] = asyncio.Queue(_MAX_BATCH_LINES)
        reader = asyncio.create_task(_read_new_lines(source, buffer, since, times.count(since) if since else 0))
        try:
            while True:
                # A batch is whatever has arrived during the previous write.
                received = [await buffer.get(), *(buffer.get_nowait() for _ in range(buffer.qsize()))]
                batch = []
                for line in filter(None, received):
                    text = select_visible_text(redact(line.text)) + ("\r" if line.is_progress else "")
                    offset += len(text.encode(errors="replace")) + 1
                    fields = {"time": line.time or self._clock(), "stream": line.stream, "text": text}
                    batch.append(TaskLogLine(offset=offset, attempt=attempt.number, **fields))
                await self._append(task, batch)
                if received[-1] is None:
                    return await reader
        finally:
            reader.cancel()

    async def _append(self, task: Task, batch: list[TaskLogLine]) -> None:
        """Finish the write also when cancelled, because the next collection continues at the last stored line."""
        write = asyncio.ensure_future(self._write(task, batch))
        try:
            await asyncio.shield(write)
        except asyncio.CancelledError:
            await asyncio.gather(write, return_exceptions=True)
            raise

    async def _write(self, task: Task, batch: list[TaskLogLine]) -> None:
        await self._logs.append(task.id, batch, self._max_bytes)
        if not (batch and self._app_logs and task.job and task.job.name):
            return
        source = LogSource(task.job.app, task.job.name, task.attempts[-1].instance)
        last, lines = await self._app_logs.get_last_time(source), []
        for line in batch:  # one that is not later than the last stored line would count as a repetition
            last = max(line.time, last + timedelta(microseconds=1)) if last else line.time
            lines.append(RetainedLine(last, line.stream, line.text))
        with suppress(NotFound):  # the application has been deleted
            await self._app_logs.append(source, lines, self._max_app_bytes)

    async def _create_redactor(self, task: Task) -> Callable[[str], str]:
        """Mask the short lines of the task's own secrets too."""
        names = [name for name in list_task_secrets(task).values() if await self._secrets.get_version(name)]
        if task.job:
            await self._secrets.load_app_redactor(task.job.app)
        return await self._secrets.get_redactor(task.project).extend(
            [await self._secrets.get(name) for name in names]
        )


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
