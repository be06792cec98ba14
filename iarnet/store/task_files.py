"""SQL storage of the indexes of tasks' files. Their content is in `tasks.directory`."""

from collections.abc import Sequence
from datetime import UTC, datetime

from sqlalchemy import Connection, bindparam, delete, exists, select, update

from iarnet.errors import Conflict, NotFound
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.task import WAITING_STATES, Task
from iarnet.models.task_files import FileSet, build_outputs_id
from iarnet.store.database import Database
from iarnet.store.statements import delete_rows, select_rows
from iarnet.store.tables import file_set_references, file_sets
from iarnet.store.tables import tasks as task_rows

# Only the references of tasks keep outputs.
_EXPIRED = datetime(2000, 1, 1, tzinfo=UTC)

_set = file_sets.c
_SETS = select(_set.file_set)
_IDS = select(_set.id)
_ARCHIVES = select(_set.archive)
_TASKS = select(task_rows.c.task)
_USERS = select(file_set_references.c.task_id)
_RENEW = update(file_sets).where(_set.id == bindparam("set_id"))
_DELETE_UNUSED = (
    delete(file_sets)
    .where(_set.expires_at <= bindparam("now"), ~exists().where(file_set_references.c.file_set_id == _set.id))
    .returning(_set.archive)
)


class SqlTaskFileRepository:
    """SQL implementation of `TaskFileRepository`."""

    def __init__(self, database: Database) -> None:
        self._database = database

    async def put_upload(self, file_set: FileSet, expires_at: datetime, *, replace: bool = False) -> FileSet:
        """Insert the row, or change its expiry."""

        def work(connection: Connection) -> FileSet:
            found: FileSet | None = None if replace else select_rows(connection, _SETS, id=file_set.id).scalar()
            if found:
                connection.execute(_RENEW, {"set_id": file_set.id, "expires_at": expires_at})
            else:
                _replace(connection, file_set, expires_at)
            return found or file_set

        return await self._database.write_serializable(work)

    async def put_outputs(self, task_id: str, attempt: int, file_set: FileSet) -> None:
        """Check the attempt, and write the rows and their references in one transaction."""

        def work(connection: Connection) -> None:
            task = _require_task(connection, task_id)
            _replace(connection, file_set, _EXPIRED)
            users = [task_id]
            if task.state not in WAITING_STATES and task.next_attempt_number == attempt + 1:
                id = build_outputs_id(task_id)
                result = FileSet(id=id, archive=file_set.archive, project=file_set.project, files=(), bases=ids)
                _replace(connection, result, _EXPIRED)
                users = [*select_rows(connection, _USERS, file_set_id=id).scalars()]
            for reference in ({"task_id": user, "file_set_id": each} for user in users for each in ids):
                delete_rows(connection, file_set_references, **reference)
                connection.execute(file_set_references.insert(), reference)

        ids = (*file_set.bases, file_set.id)
        await self._database.write_serializable(work)

    async def put_volume(self, task_id: str, file_set: FileSet) -> None:
        """Write the row and its reference in one transaction."""

        def work(connection: Connection) -> None:
            _require_task(connection, task_id)
            _replace(connection, file_set, _EXPIRED)
            delete_rows(connection, file_set_references, task_id=task_id, file_set_id=file_set.id)
            connection.execute(file_set_references.insert(), {"task_id": task_id, "file_set_id": file_set.id})

        await self._database.write_serializable(work)

    async def get(self, id: str, project: str = DEFAULT_PROJECT) -> FileSet:
        """Read one set."""
        found: FileSet | None = await self._database.read(lambda c: select_rows(c, _SETS, id=id).scalar())
        if not (found and found.project == project):
            raise _not_found_error(id)
        return found

    async def list_archives(self) -> set[str]:
        """Read the names without the indexes."""
        return await self._database.read(lambda connection: {*connection.execute(_ARCHIVES).scalars()})

    async def delete_unused(self, now: datetime) -> list[str]:
        """Delete the rows."""
        return await self._database.write_serializable(lambda c: sorted({*c.scalars(_DELETE_UNUSED, {"now": now})}))


def add_file_references(connection: Connection, tasks: Sequence[Task]) -> None:
    """Keep the files of new tasks until the tasks are deleted. Raises `NotFound` for a missing upload."""
    for id in sorted({each.upload for task in tasks for each in task.spec.inputs if each.upload}):
        if not select_rows(connection, _IDS, id=id).first():
            raise _not_found_error(id)
    pairs = {(task.id, each.file_set) for task in tasks for each in task.inputs}
    for id in {each.file_set for task in tasks for each in task.inputs}:
        if found := select_rows(connection, _SETS, id=id).scalar():
            pairs |= {(user, base) for user, each in pairs if each == id for base in found.bases}
    pairs |= {(task.id, build_outputs_id(task.id)) for task in tasks if task.spec.outputs}
    if pairs:
        connection.execute(file_set_references.insert(), [{"task_id": a, "file_set_id": b} for a, b in pairs])


def _require_task(connection: Connection, task_id: str) -> Task:
    task: Task | None = select_rows(connection, _TASKS, id=task_id).scalar()
    if not task:
        message = f"Task {task_id} has been removed, so its files are not stored."
        raise Conflict(message, where=task_id, hint="Submit it again.")
    return task


def _replace(connection: Connection, file_set: FileSet, expires_at: datetime) -> None:
    delete_rows(connection, file_sets, id=file_set.id)
    row = {"id": file_set.id, "archive": file_set.archive, "expires_at": expires_at, "file_set": file_set}
    connection.execute(file_sets.insert(), row)


def _not_found_error(id: str) -> NotFound:
    hint = "An upload expires unless a task uses it, and outputs are deleted with their task. Create them again."
    return NotFound(f"The files {id} do not exist.", where="inputs", hint=hint)
