"""The indexes of tasks' files, and how long they are kept."""

from datetime import timedelta

import pytest

from iarnet.errors import Conflict, NotFound
from iarnet.models.task import Task
from iarnet.models.task_files import FileSet, TaskFile, TaskInput, build_outputs_id
from iarnet.scheduling.queue import task_lifecycle as lifecycle
from iarnet.store.sql import SqlStore
from tests.unit.scheduling.queue.test_task_queue import NOW, build_spec, build_tasks

_UPLOAD = "a" * 64
_LATER = NOW + timedelta(hours=1)


def build_set(id: str, archive: str) -> FileSet:
    return FileSet(id=id, archive=archive, files=(TaskFile(path="f", size_bytes=2**40, sha256="0" * 64, offset=512),))


def begin(task: Task) -> Task:
    return lifecycle.begin_attempt(task, "local", NOW)


def fail(task: Task) -> Task:
    return lifecycle.end_attempt(lifecycle.decide_attempt(task, "failed"), NOW)


async def remove_task(store: SqlStore, id: str) -> list[str]:
    await store.tasks.update(
        id, lambda task: fail(task) if task.active_attempt else lifecycle.request_stop(task, NOW)
    )
    await store.tasks.delete(id)
    return await store.task_files.delete_unused(_LATER)


async def test_repeated_upload_renews_the_stored_one_unless_it_replaces_it(store: SqlStore) -> None:
    first, second = build_set(_UPLOAD, "first"), build_set(_UPLOAD, "second")
    assert await store.task_files.put_upload(first, NOW) == first
    assert await store.task_files.put_upload(second, _LATER) == first
    assert await store.task_files.delete_unused(NOW) == []
    assert await store.task_files.put_upload(second, _LATER, replace=True) == second
    assert (await store.task_files.get(_UPLOAD), await store.task_files.list_archives()) == (second, {"second"})
    with pytest.raises(NotFound):
        await store.task_files.get(_UPLOAD, "other")


async def test_only_the_last_attempt_sets_the_result_and_its_users_keep_the_bases(store: SqlStore) -> None:
    specs = build_spec(name="first", outputs=True, retries=1), build_spec(inputs=(TaskInput(task="first"),))
    task, user = await store.tasks.submit(build_tasks(*specs))
    first, second = (build_set(build_outputs_id(task.id, number), str(number)) for number in (1, 2))
    await store.tasks.update(task.id, lambda each: fail(begin(each)))
    await store.task_files.put_outputs(task.id, 1, first)
    with pytest.raises(NotFound):
        await store.task_files.get(build_outputs_id(task.id))
    await store.tasks.update(task.id, begin)
    await store.task_files.put_outputs(task.id, 2, second.model_copy(update={"bases": (first.id,)}))
    await store.task_files.put_outputs(task.id, 1, first)
    assert (await store.task_files.get(build_outputs_id(task.id))).bases == (first.id, second.id)
    assert (await remove_task(store, task.id), await remove_task(store, user.id)) == ([], ["1", "2"])
    with pytest.raises(Conflict):
        await store.task_files.put_outputs(task.id, 1, first)


async def test_files_are_kept_until_their_last_task_is_deleted(store: SqlStore) -> None:
    producer = build_spec(name="first", outputs=True, inputs=(TaskInput(upload=_UPLOAD),))
    tasks = build_tasks(producer, build_spec(inputs=(TaskInput(task="first"),)))
    with pytest.raises(NotFound):
        await store.tasks.submit(tasks)
    await store.task_files.put_upload(build_set(_UPLOAD, "in"), _LATER)
    first, second = await store.tasks.submit(tasks)
    assert second.dependencies == (first.id,)
    await store.tasks.update(first.id, begin)
    await store.task_files.put_outputs(first.id, 1, build_set(build_outputs_id(first.id, 1), "out"))
    assert await store.task_files.delete_unused(_LATER) == []
    assert await remove_task(store, first.id) == ["in"]
    assert await remove_task(store, second.id) == ["out"]
    assert await store.task_files.list_archives() == set()
