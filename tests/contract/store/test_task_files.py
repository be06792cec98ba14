"""The files of tasks, and how long they are kept."""

import os
from collections.abc import AsyncIterator
from datetime import timedelta

import pytest

from iarnet.errors import InsufficientCapacity, NotFound
from iarnet.models.resources import MIB
from iarnet.models.task_files import FileSet, TaskFile, TaskInput, build_outputs_id
from iarnet.scheduling.queue.task_lifecycle import request_stop
from iarnet.store.sql import SqlStore
from tests.unit.scheduling.queue.test_task_queue import NOW, build_spec, build_tasks

_UPLOAD = "a" * 64
_LATER = NOW + timedelta(hours=1)


async def put(store: SqlStore, id: str, content: bytes, *, digest: str = "d", fails: bool = False) -> None:
    async def read() -> AsyncIterator[bytes]:
        yield content[: MIB + 7]
        if fails:
            raise ConnectionError
        yield content[MIB + 7 :]

    file_set = FileSet(id=id, digest=digest, files=(TaskFile(path="f", size_bytes=len(content)),))
    await store.task_files.put(file_set, read(), _LATER if id == _UPLOAD else NOW, 3 * MIB)


async def read_range(store: SqlStore, id: str, start: int, size: int) -> bytes:
    return b"".join([part async for part in store.task_files.read(id, start, size)])


async def remove_task(store: SqlStore, id: str) -> None:
    await store.tasks.update(id, lambda current: request_stop(current, NOW))
    await store.tasks.delete(id)
    await store.task_files.delete_unused(_LATER)


async def test_interrupted_write_is_invisible_and_can_be_repeated_or_replaced(store: SqlStore) -> None:
    content = os.urandom(2 * MIB + 5)
    with pytest.raises(ConnectionError):
        await put(store, "set", content, fails=True)
    with pytest.raises(NotFound):
        await store.task_files.get("set")
    await put(store, "set", content)
    assert await read_range(store, "set", MIB - 3, MIB + 8) == content[MIB - 3 :]
    with pytest.raises(InsufficientCapacity):
        await put(store, "other", bytes(MIB))
    await put(store, "set", b"new", digest="e")
    assert ((await store.task_files.get("set")).size_bytes, await read_range(store, "set", 0, 3)) == (3, b"new")


async def test_files_are_kept_until_their_last_task_is_deleted(store: SqlStore) -> None:
    producer = build_spec(name="first", outputs=True, inputs=(TaskInput(upload=_UPLOAD),))
    tasks = build_tasks(producer, build_spec(inputs=(TaskInput(task="first"),)))
    with pytest.raises(NotFound):
        await store.tasks.submit(tasks)
    await put(store, _UPLOAD, b"in")
    await store.task_files.delete_unused(NOW)
    first, second = await store.tasks.submit(tasks)
    assert second.dependencies == (first.id,)
    await put(store, outputs := build_outputs_id(first.id), b"out")
    await store.task_files.delete_unused(_LATER)
    assert await read_range(store, _UPLOAD, 0, 2) == b"in"

    await remove_task(store, first.id)
    with pytest.raises(NotFound):
        await read_range(store, _UPLOAD, 0, 2)
    assert await read_range(store, outputs, 0, 3) == b"out"
    await remove_task(store, second.id)
    with pytest.raises(NotFound):
        await read_range(store, outputs, 0, 3)
