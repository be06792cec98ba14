"""SQL storage of the files of tasks. Each chunk has its own transaction, so a large file delays no other write."""

from collections.abc import AsyncGenerator, AsyncIterable, Sequence
from datetime import datetime
from functools import partial

from sqlalchemy import Connection, bindparam, delete, exists, func, select, update

from iarnet.errors import InsufficientCapacity, NotFound
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.quantity import format_size
from iarnet.models.task import Task
from iarnet.models.task_files import FileSet, build_outputs_id
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, insert_if_absent, select_rows
from iarnet.store.tables import file_chunks, file_set_references, file_sets

_CHUNK_BYTES = 1024 * 1024

_set = file_sets.c
_BY_ID = _set.id == bindparam("set_id")
_SETS = select(_set.file_set, _set.is_complete)
_COMPLETE_IDS = select(_set.id).where(_set.is_complete)
_TOTAL_BYTES = select(func.coalesce(func.sum(_set.size_bytes), 0))
_UPDATE = update(file_sets).where(_BY_ID)
_CHUNKS = select(file_chunks.c.data)
_DELETE_UNUSED = delete(file_sets).where(
    _set.expires_at <= bindparam("now"), ~exists().where(file_set_references.c.file_set_id == _set.id)
)


class SqlTaskFileRepository:
    """SQL implementation of `TaskFileRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def put(
        self, file_set: FileSet, content: AsyncIterable[bytes], expires_at: datetime, max_total_bytes: int
    ) -> None:
        """Reserve the space, insert the missing chunks, and mark the set as complete."""
        if await self._database.write_serializable(lambda c: _begin(c, file_set, expires_at, max_total_bytes)):
            return
        pending, position = bytearray(), 0
        async for part in content:
            pending += part
            while len(pending) >= _CHUNK_BYTES:
                await self._insert_chunk(file_set.id, position, bytes(pending[:_CHUNK_BYTES]))
                del pending[:_CHUNK_BYTES]
                position += 1
        if pending:
            await self._insert_chunk(file_set.id, position, bytes(pending))
        values = {"set_id": file_set.id, "is_complete": True}
        await self._database.write(lambda connection: connection.execute(_UPDATE, values))

    async def get(self, id: str, project: str = DEFAULT_PROJECT) -> FileSet:
        """Read the description of a complete set."""
        row = await self._database.read(lambda connection: select_rows(connection, _SETS, id=id).first())
        if not (row and row.is_complete and row.file_set.project == project):
            raise _not_found_error(id)
        found: FileSet = row.file_set
        return found

    async def read(self, id: str, start: int, size: int) -> AsyncGenerator[bytes, None]:
        """Read the chunks that cover the range, one at a time."""
        end = start + size
        while start < end:
            position, skip = divmod(start, _CHUNK_BYTES)
            chunk = await self._database.read(partial(_read_chunk, id=id, position=position))
            if not (part := chunk[skip : skip + end - start]):
                raise _not_found_error(id)
            start += len(part)
            yield part

    async def delete_unused(self, now: datetime) -> None:
        """Delete the rows, which their chunks follow."""
        await self._database.write_serializable(lambda connection: connection.execute(_DELETE_UNUSED, {"now": now}))

    async def _insert_chunk(self, id: str, position: int, data: bytes) -> None:
        row = {"file_set_id": id, "position": position, "data": data}
        await self._database.write(lambda connection: insert_if_absent(connection, file_chunks, row))


def add_file_references(connection: Connection, tasks: Sequence[Task]) -> None:
    """Keep the files of new tasks until the tasks are deleted. Raises `NotFound` for a missing upload."""
    for id in sorted({each.upload for task in tasks for each in task.spec.inputs if each.upload}):
        if not select_rows(connection, _COMPLETE_IDS, id=id).first():
            raise _not_found_error(id)
    pairs = {(task.id, each.file_set) for task in tasks for each in task.inputs}
    pairs |= {(task.id, build_outputs_id(task.id)) for task in tasks if task.spec.outputs}
    if pairs:
        connection.execute(file_set_references.insert(), [{"task_id": a, "file_set_id": b} for a, b in pairs])


def _begin(connection: Connection, file_set: FileSet, expires_at: datetime, max_total_bytes: int) -> bool:
    """Create or renew a set's row, and return whether its content is already there."""
    row = select_rows(connection, _SETS, id=file_set.id).first()
    if row and row.file_set.digest == file_set.digest:
        connection.execute(_UPDATE, {"set_id": file_set.id, "expires_at": expires_at})
        return bool(row.is_complete)
    delete_rows(connection, file_sets, id=file_set.id)
    if connection.execute(_TOTAL_BYTES).scalar_one() + file_set.size_bytes > max_total_bytes:
        raise InsufficientCapacity(
            f"The files of all tasks would exceed {format_size(max_total_bytes)}.",
            where="tasks.max_file_storage",
            hint="Remove finished tasks with `iarnet tasks rm`, or raise tasks.max_file_storage.",
        )
    values = {"size_bytes": file_set.size_bytes, "is_complete": False, "expires_at": expires_at}
    connection.execute(file_sets.insert(), values | {"id": file_set.id, "file_set": file_set})
    return False


def _read_chunk(connection: Connection, id: str, position: int) -> bytes:
    return select_rows(connection, _CHUNKS, file_set_id=id, position=position).scalar() or b""


def _not_found_error(id: str) -> NotFound:
    hint = "An upload expires unless a task uses it, and outputs are deleted with their task. Create them again."
    return NotFound(f"The files {id} do not exist.", where="inputs", hint=hint)
