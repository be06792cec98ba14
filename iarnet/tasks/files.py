"""The files of tasks on their way into and out of the store: uploads, staging, collection and downloads."""

import asyncio
import hashlib
from collections.abc import AsyncGenerator, AsyncIterable, AsyncIterator, Iterable, Sequence
from contextlib import aclosing, asynccontextmanager
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import IO

from iarnet.errors import Conflict, InvalidInput, NotFound, ProviderError
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.task import Task, TaskOutputs
from iarnet.models.task_files import (
    MAX_PATH_BYTES,
    FileSet,
    FileType,
    ResolvedInput,
    TaskFile,
    TaskUpload,
    build_outputs_id,
    build_upload_id,
    is_safe_path,
)
from iarnet.providers import file_archive
from iarnet.providers.base import TaskFiles
from iarnet.providers.file_archive import ArchivedFile
from iarnet.store.base import Clock, Store
from iarnet.tasks.base import TaskPolicy

_UPLOAD_LIFETIME = timedelta(hours=1)
_EXPORT_TIMEOUT_S = 1800.0
_LISTED_SKIPPED = 20


@dataclass
class TaskFileService:
    """Moves files between clients, the store and providers. No file is ever held in memory as a whole."""

    store: Store
    policy: TaskPolicy
    clock: Clock

    async def upload(
        self,
        body: AsyncIterable[bytes],
        type: FileType,
        *,
        is_executable: bool = False,
        project: str = DEFAULT_PROJECT,
    ) -> TaskUpload:
        """Store a file, or a directory that is given as a tar archive. In a project, equal content has one ID.

        Raises:
            InvalidInput: The archive is malformed, or holds anything but files and directories.
            PayloadTooLarge: The files exceed the limits.
            InsufficientCapacity: The store has no room for them.
        """
        limits, expires_at = self.policy.file_limits, self.clock() + _UPLOAD_LIFETIME
        with file_archive.open_spool() as spool:
            await file_archive.spool_stream(body, spool, limits)
            if type == "file":
                file_archive.require_size(spool.tell(), limits)
                entries = [ArchivedFile(TaskFile(path="", size_bytes=spool.tell(), is_executable=is_executable))]
            else:
                entries, skipped = await asyncio.to_thread(file_archive.read_index, spool, limits)
                if skipped:
                    message = f"{skipped[0]} is not a regular file or directory with a printable name."
                    raise InvalidInput(message, where=skipped[0], hint="Remove it, or replace a link with a copy.")
            stored = await self._put("", project, spool, entries, expires_at)
        count = _count_files(stored)
        return TaskUpload(
            id=stored.id, type=type, size_bytes=stored.size_bytes, file_count=count, expires_at=expires_at
        )

    async def check_inputs(self, tasks: Sequence[Task]) -> None:
        """Check the inputs of new tasks, as far as they exist.

        Raises:
            NotFound: An upload or a task does not exist in their project.
            InvalidInput: Two inputs have the same path, or a task that is an input has no outputs.
            PayloadTooLarge: The inputs of a task exceed the limits.
        """
        submitted, project = {task.id: task for task in tasks}, tasks[0].project
        sources = {each.file_set for task in tasks for each in task.inputs}
        for id in sorted({id for task in tasks for id in task.dependencies if build_outputs_id(id) in sources}):
            source = submitted.get(id) or await self.store.tasks.get(id, frozenset({project}))
            if not source.spec.outputs:
                message = f"Task {source.spec.name or id} keeps no outputs, so they cannot be an input."
                raise InvalidInput(message, where="inputs", hint="Set `outputs: true` on that task.")
        for inputs in {task.spec.inputs for task in tasks if task.inputs}:
            uploads = [ResolvedInput(name=each.name, file_set=each.upload) for each in inputs if each.upload]
            await self._load_inputs(uploads, project)

    @asynccontextmanager
    async def open_inputs(self, task: Task) -> AsyncIterator[IO[bytes]]:
        """Yield the archive of a task's input directory. Raises as `check_inputs`."""
        file_sets, files = await self._load_inputs(task.inputs, task.project)
        mtime = int(self.clock().timestamp())
        with file_archive.open_spool() as spool:
            directories = [file_archive.encode_header(file, mtime) for file in files if file.type == "directory"]
            await asyncio.to_thread(spool.writelines, directories)
            for file_set in file_sets:
                regular = [file for file in file_set.files if file.type == "file"]
                async for chunk in self._pack(file_set, regular, mtime):
                    await asyncio.to_thread(spool.write, chunk)
            spool.write(file_archive.END_OF_ARCHIVE)
            spool.seek(0)
            yield spool

    async def collect_outputs(self, task: Task, provider: TaskFiles) -> TaskOutputs:
        """Store the output directory of the task's exited instance. Idempotent. Raises as `upload` and providers."""
        attempt, limits = task.attempts[-1], self.policy.file_limits
        with file_archive.open_spool() as spool:
            try:
                async with (
                    asyncio.timeout(_EXPORT_TIMEOUT_S),
                    aclosing(provider.export_outputs(attempt.instance)) as tar,
                ):
                    await file_archive.spool_stream(tar, spool, limits)
            except TimeoutError:
                message = f"The transfer took longer than {_EXPORT_TIMEOUT_S:g} s."
                raise ProviderError(message, where=attempt.provider_id, hint="Write smaller outputs.") from None
            entries, skipped = await asyncio.to_thread(file_archive.read_index, spool, limits)
            stored = await self._put(build_outputs_id(task.id), task.project, spool, entries, self.clock())
        return TaskOutputs(
            file_count=_count_files(stored),
            size_bytes=stored.size_bytes,
            skipped_count=len(skipped),
            skipped=tuple(skipped[:_LISTED_SKIPPED]),
        )

    async def get_outputs(self, task: Task) -> FileSet:
        """Return a task's outputs. Raises `Conflict` until it has finished, and `NotFound` if it has none."""
        if not task.spec.outputs:
            hint = "Submit it with `outputs: true`, or with `iarnet run --output DIR`."
            raise NotFound(f"Task {task.id} keeps no outputs.", where=task.id, hint=hint)
        if not task.is_finished:
            raise Conflict(f"Task {task.id} is {task.state}.", where=task.id, hint="Wait until it has finished.")
        outputs = task.attempts[-1].outputs if task.attempts else None
        if outputs is None:
            message = f"Task {task.id} has no outputs, because no program ran to its end."
            raise NotFound(message, where=task.id, hint=f"See `iarnet tasks logs {task.id}`.")
        if outputs.error:
            raise NotFound(outputs.error.message, where=task.id, hint=outputs.error.hint)
        return await self.store.task_files.get(build_outputs_id(task.id), task.project)

    def read_file(self, file_set: FileSet, path: str) -> tuple[TaskFile, AsyncIterator[bytes]]:
        """Return one file of a set and its content. Raises `NotFound`."""
        start = 0
        for file in file_set.files:
            if file.path == path and file.type == "file":
                return file, self.store.task_files.read(file_set.id, start, file.size_bytes)
            start += file.size_bytes
        hint = "List the outputs with `iarnet tasks files ID`."
        raise NotFound(f"The outputs have no file {path!r}.", where="path", hint=hint)

    async def read_archive(self, file_set: FileSet, modified_at: datetime) -> AsyncIterator[bytes]:
        """Stream a set as a tar archive."""
        async for chunk in self._pack(file_set, file_set.files, int(modified_at.timestamp())):
            yield chunk
        yield file_archive.END_OF_ARCHIVE

    async def _put(
        self, id: str, project: str, spool: IO[bytes], entries: list[ArchivedFile], expires_at: datetime
    ) -> FileSet:
        """Store files under `id`, or as an upload if it is empty."""
        digest = await asyncio.to_thread(_compute_digest, spool, entries)
        files = tuple(entry.file for entry in entries)
        file_set = FileSet(id=id or build_upload_id(project, digest), digest=digest, project=project, files=files)
        async with aclosing(_read_spool(spool, entries)) as content:
            await self.store.task_files.put(file_set, content, expires_at, self.policy.max_file_storage_bytes)
        return file_set

    async def _load_inputs(
        self, inputs: Iterable[ResolvedInput], project: str
    ) -> tuple[list[FileSet], list[TaskFile]]:
        """Return the sets with the paths that their files get, and all that the input directory will hold."""
        file_sets: list[FileSet] = []
        files: list[TaskFile] = []
        for each in inputs:
            file_set = await self.store.task_files.get(each.file_set, project)
            moved = tuple(_move_file(file, each.name) for file in file_set.files)
            file_sets.append(file_set.model_copy(update={"files": moved}))
            files += moved or [TaskFile(path=each.name, type="directory")]
            if len(files) > 2 * self.policy.file_limits.max_files:  # before a large array has filled the memory
                files = file_archive.arrange_files(files, self.policy.file_limits)
        return file_sets, await asyncio.to_thread(file_archive.arrange_files, files, self.policy.file_limits)

    async def _pack(self, file_set: FileSet, files: Iterable[TaskFile], mtime: int) -> AsyncIterator[bytes]:
        """Stream the entries of an archive. `files` includes every file of the set that has content, in order."""
        packed, unread = bytearray(), memoryview(b"")
        async with aclosing(self.store.task_files.read(file_set.id, 0, file_set.size_bytes)) as content:
            for file in files:
                packed += file_archive.encode_header(file, mtime)
                missing = file.size_bytes
                while missing:
                    unread = unread or memoryview(await anext(content))
                    part, unread = unread[:missing], unread[missing:]
                    packed += part
                    missing -= len(part)
                    if len(packed) >= file_archive.CHUNK_BYTES:
                        yield bytes(packed)
                        packed.clear()
                packed += file_archive.encode_padding(file)
        yield bytes(packed)


def _move_file(file: TaskFile, directory: str) -> TaskFile:
    path = f"{directory}/{file.path}".strip("/")
    if not is_safe_path(path):
        message = f"The path of an input exceeds {MAX_PATH_BYTES} bytes." if path else "An input file has no name."
        raise InvalidInput(message, where="inputs", hint="Give the input a short name.")
    return file.model_copy(update={"path": path})


def _count_files(file_set: FileSet) -> int:
    return sum(file.type == "file" for file in file_set.files)


def _compute_digest(spool: IO[bytes], entries: Sequence[ArchivedFile]) -> str:
    listing = "".join(f"{f.type} {f.size_bytes} {f.is_executable:d} {f.path}\n" for f, _ in entries)
    digest = hashlib.sha256(f"{listing}\n".encode())
    for chunk in file_archive.read_content(spool, entries):
        digest.update(chunk)
    return digest.hexdigest()


async def _read_spool(spool: IO[bytes], entries: Sequence[ArchivedFile]) -> AsyncGenerator[bytes, None]:
    chunks = file_archive.read_content(spool, entries)
    while chunk := await asyncio.to_thread(next, chunks, b""):
        yield chunk
