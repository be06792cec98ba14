"""SQL storage of the output of tasks."""

from collections.abc import Sequence

from sqlalchemy import Connection, bindparam, delete, select

from iarnet.models.task import TaskLogLine
from iarnet.store.database import Database
from iarnet.store.tables import task_logs

# A row costs far more than a short line, so the number of lines is limited too, to one for this many bytes.
_BYTES_PER_LINE = 40
_COUNT_INTERVAL_BYTES = 32 * 1024

_log = task_logs.c
_OF_TASK = _log.task_id == bindparam("id")
_LINES = select(_log.line).where(_OF_TASK).limit(bindparam("count"))
_AFTER = _LINES.where(_log.end_offset > bindparam("after")).order_by(_log.end_offset)
_TAIL = _LINES.order_by(_log.end_offset.desc())
_NTH_LAST = select(_log.end_offset).where(_OF_TASK).order_by(_log.end_offset.desc()).offset(bindparam("n")).limit(1)
_PRUNE = delete(task_logs).where(_OF_TASK, _log.end_offset <= bindparam("until"))


class SqlTaskLogRepository:
    """SQL implementation of `TaskLogRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def append(self, task_id: str, lines: Sequence[TaskLogLine], max_bytes: int) -> None:
        """Insert lines and prune the log in one transaction."""
        rows = [{"task_id": task_id, "end_offset": line.offset, "line": line} for line in lines]

        def work(connection: Connection) -> None:
            connection.execute(task_logs.insert(), rows)
            start, end = lines[0].offset - len(lines[0].text) - 1, lines[-1].offset
            until = end - max_bytes
            if start // _COUNT_INTERVAL_BYTES < end // _COUNT_INTERVAL_BYTES > 0:
                parameters = {"id": task_id, "n": max_bytes // _BYTES_PER_LINE}
                until = max(until, connection.execute(_NTH_LAST, parameters).scalar() or 0)
            if until > 0:
                connection.execute(_PRUNE, {"id": task_id, "until": until})

        if rows:
            await self._database.write(work)

    async def read(self, task_id: str, after: int, limit: int) -> list[TaskLogLine]:
        """Read lines in the order of their offsets."""
        parameters = {"id": task_id, "after": after, "count": limit}
        return await self._database.read(lambda connection: [*connection.execute(_AFTER, parameters).scalars()])

    async def read_tail(self, task_id: str, count: int) -> list[TaskLogLine]:
        """Read the lines with the highest offsets."""
        parameters = {"id": task_id, "count": count}
        return await self._database.read(lambda connection: [*connection.execute(_TAIL, parameters).scalars()][::-1])
