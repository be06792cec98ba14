"""The stored files of tasks: uploads, staging, downloads and deletion. `iarnet.tasks.outputs` collects outputs."""

import asyncio
import io
import re
import time
from collections.abc import AsyncIterable, AsyncIterator, Iterable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from datetime import timedelta
from pathlib import Path
from typing import IO, NamedTuple

from iarnet.errors import Conflict, InvalidInput, NotFound
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.task import Task, TaskAttempt
from iarnet.models.task_files import (
    MAX_PATH_BYTES,
    FileSet,
    FileType,
    ResolvedInput,
    TaskFile,
    TaskUpload,
    build_outputs_id,
    build_saved_volume_id,
    build_upload_id,
    is_safe_path,
    merge_file_sets,
)
from iarnet.providers import file_archive
from iarnet.providers.file_transfer import open_upload, translate_disk_errors
from iarnet.store.base import Clock, Store
from iarnet.tasks.base import TaskPolicy

_UPLOAD_LIFETIME = timedelta(hours=1)
# Much longer than a transfer may be silent.
_ORPHAN_AGE_S = 3600.0
# Nothing else is ever deleted, because the directory may have other files.
_ARCHIVE_NAME = re.compile(r"upload\.[0-9a-f]{32}|outputs\.(?P<task>[a-z0-9]+)\.[0-9]+\.[0-9]+")


class Download(NamedTuple):
    """A range of a file, which its receiver closes. `version` changes with the content."""

    file: IO[bytes]
    offset: int
    size_bytes: int
    version: str


@dataclass
class TaskFileService:
    """Moves files between clients, the node's directory and providers, without holding or copying any."""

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
            InvalidInput: The body stalls, or the archive is malformed or holds anything but files and directories.
            PayloadTooLarge: There are too many files.
            InsufficientCapacity: The disk has no room for them.
        """
        async with open_upload(self.policy.files) as incoming:
            try:
                if type == "file":
                    files, skipped = [await incoming.receive_file(body, is_executable=is_executable)], list[str]()
                else:
                    files, skipped = await incoming.receive_archive(body)
            except TimeoutError:
                raise InvalidInput("The upload has stalled.", where="body", hint="Send it again.") from None
            if skipped:
                message = f"{skipped[0]} is not a regular file or directory with a printable name."
                raise InvalidInput(message, where=skipped[0], hint="Remove it, or replace a link with a copy.")
            id, expires_at = build_upload_id(project, files), self.clock() + _UPLOAD_LIFETIME
            new = FileSet(id=id, archive=incoming.path.name, project=project, files=tuple(files))
            incoming.is_kept = True  # a write that fails may still have been committed
            stored = await self.store.task_files.put_upload(new, expires_at)
            if not await asyncio.to_thread(self._has_content, stored):
                stored = await self.store.task_files.put_upload(new, expires_at, replace=True)
            incoming.is_kept = stored.archive == new.archive
        return TaskUpload(
            id=id, type=type, size_bytes=stored.size_bytes, file_count=stored.file_count, expires_at=expires_at
        )

    async def save_volume(self, task: Task, key: str, archive: AsyncIterable[bytes], size_bytes: int) -> None:
        """Store the tar archive of a task's own volume, which occupies `size_bytes`, until the task is removed.

        Raises:
            InsufficientCapacity: The disk has no room for it.
            TimeoutError: The archive has stalled.
        """
        async with open_upload(self.policy.files) as incoming:
            await asyncio.to_thread(incoming.require_room, size_bytes)
            # As one file, so that it keeps its links, and `tasks.max_files` does not apply.
            file = await incoming.receive_file(archive, is_executable=False)
            files = (file.model_copy(update={"path": f"{key.partition('/')[2]}.tar"}),)
            saved = FileSet(
                id=build_saved_volume_id(key), archive=incoming.path.name, project=task.project, files=files
            )
            incoming.is_kept = True
            await self.store.task_files.put_volume(task.id, saved)

    async def check_inputs(self, tasks: Sequence[Task]) -> None:
        """Check the inputs of new tasks, as far as they exist.

        Raises:
            NotFound: An upload or a task does not exist in their project, or the directory lacks its content.
            InvalidInput: Two inputs have the same path, or a task that is an input has no outputs.
            PayloadTooLarge: The inputs of a task have too many files.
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
        files, mtime = await self._load_inputs(task.inputs, task.project), int(self.clock().timestamp())
        with await asyncio.to_thread(file_archive.open_archive, files, mtime) as archive:
            yield archive

    async def list_outputs(
        self, task: Task, attempt: int | None = None, *, checkpoints: bool = False
    ) -> list[TaskFile]:
        """Return a task's outputs with their offsets in the archive of `open_outputs`.

        `attempt` is as for `Task.find_output_attempt`. `checkpoints` selects the archives of `save_volume` instead.

        Raises:
            InvalidInput: Both are given.
            Conflict: The task has not finished.
            NotFound: It has no outputs, or the directory lacks their content.
        """
        files, _ = await self._load_downloads(task, attempt, checkpoints=checkpoints)
        return await asyncio.to_thread(file_archive.locate_files, [file for file, _ in files], _get_mtime(task))

    async def open_outputs(
        self, task: Task, path: str = "", attempt: int | None = None, *, checkpoints: bool = False
    ) -> Download:
        """Return one of a task's output files, or without `path`, an archive of all. Raises as `list_outputs`."""
        files, version = await self._load_downloads(task, attempt, checkpoints=checkpoints)
        if not path:
            archive = await asyncio.to_thread(file_archive.open_archive, files, _get_mtime(task))
            return Download(archive, 0, archive.seek(0, io.SEEK_END), version)
        if not (found := next((each for each in files if (each[0].path, each[0].type) == (path, "file")), None)):
            hint = f"List the outputs with `iarnet tasks files {task.id}`."
            raise NotFound(f"The outputs have no file {path!r}.", where="path", hint=hint)
        file, source = found
        with translate_disk_errors(self.policy.files):
            return Download(source.open("rb"), file.offset, file.size_bytes, file.sha256)

    async def delete_unused(self, removed: Iterable[Task] = ()) -> None:
        """Delete the files that nothing refers to, and what was received of the outputs of removed tasks."""
        partial = [
            build_archive_name(task, each)
            for task in removed
            for each in task.attempts
            if each.outputs and not each.has_stored_outputs
        ]
        if names := [*await self.store.task_files.delete_unused(self.clock()), *partial]:
            await asyncio.to_thread(self._delete, names)

    async def delete_orphans(self) -> None:
        """Delete the files that a crash or a superseded attempt has left without an index."""
        if not (old := await asyncio.to_thread(self._list_old_files)):
            return
        orphans = []
        for name in old.keys() - await self.store.task_files.list_archives():
            with suppress(
                NotFound
            ):  # a collection may be resumed for as long as its attempt is the last or holds outputs
                task = await self.store.tasks.get(old[name]) if old[name] else None
                if task and name in _list_resumable_archives(task):
                    continue
            orphans.append(name)
        await asyncio.to_thread(self._delete, orphans)

    async def _load_downloads(
        self, task: Task, attempt: int | None, *, checkpoints: bool
    ) -> tuple[list[tuple[TaskFile, Path]], str]:
        if not checkpoints:
            return await self._load_files(_select_outputs(task, attempt), task.project)
        if attempt:
            raise InvalidInput("Checkpoints belong to no attempt.", where="attempt", hint="Omit the attempt.")
        if not (keys := task.own_volume.saved if task.own_volume else ()):
            hint = f"If it has a volume, run `iarnet volumes cp {task.id}: DIRECTORY`."
            raise NotFound(f"The node has not saved any checkpoints of task {task.id}.", where=task.id, hint=hint)
        sets = [await self._load_files(build_saved_volume_id(key), task.project) for key in keys]
        return [file for files, _ in sets for file in files], sets[-1][1]

    async def _load_files(self, id: str, project: str) -> tuple[list[tuple[TaskFile, Path]], str]:
        """Return the files of a set and of its bases, each with its archive, and the name of its own archive."""
        top = await self._get_file_set(id, project)
        sets = [*[await self._get_file_set(each, project) for each in top.bases], top]
        return [(file, self.policy.files.directory / name) for file, name in merge_file_sets(sets)], top.archive

    async def _get_file_set(self, id: str, project: str) -> FileSet:
        file_set = await self.store.task_files.get(id, project)
        if not await asyncio.to_thread(self._has_content, file_set):
            raise NotFound(
                f"The content of the files {id} is missing or incomplete on node {self.policy.node}.",
                where=str(self.policy.files.directory / file_set.archive),
                hint="All processes that share a database must share tasks.directory. Restore the file, or "
                "create the files again.",
            )
        return file_set

    async def _load_inputs(self, inputs: Iterable[ResolvedInput], project: str) -> list[tuple[TaskFile, Path]]:
        """Return all that the input directory will hold, with the archive that has the content of each file."""
        directory, _, max_files = self.policy.files
        files: list[TaskFile] = []
        sources: dict[str, Path] = {}
        for each in inputs:
            found, _ = await self._load_files(each.file_set, project)
            moved = [(_move_file(file, each.name), source) for file, source in found]
            sources |= {file.path: source for file, source in moved}
            files += [file for file, _ in moved] or [TaskFile(path=each.name, type="directory")]
            if len(files) > 2 * max_files:  # before a large array has filled the memory
                files = file_archive.arrange_files(files, max_files)
        files = await asyncio.to_thread(file_archive.arrange_files, files, max_files)
        return [(file, sources.get(file.path, directory)) for file in files]

    def _has_content(self, file_set: FileSet) -> bool:
        end = max((file.offset + file.size_bytes for file in file_set.files), default=0)
        with translate_disk_errors(self.policy.files), suppress(FileNotFoundError):
            return (self.policy.files.directory / file_set.archive).stat().st_size >= end
        return False

    def _list_old_files(self) -> dict[str, str]:
        """Return the archives that have not been written lately, each with its task's ID or ""."""
        found = {}
        for path in self.policy.files.directory.glob("*"):
            with suppress(FileNotFoundError):
                if (
                    name := _ARCHIVE_NAME.fullmatch(path.name)
                ) and time.time() - path.stat().st_mtime > _ORPHAN_AGE_S:
                    found[path.name] = name["task"] or ""
        return found

    def _delete(self, names: Iterable[str]) -> None:
        for name in names:
            with suppress(OSError):  # one that remains is an orphan, and is tried again
                (self.policy.files.directory / name).unlink()


def build_archive_name(task: Task, attempt: TaskAttempt) -> str:
    """Return the name of the file that receives the outputs of an attempt, and of no other."""
    # The time distinguishes a removed task that had the same ID, whose outputs may still be an input.
    return f"outputs.{task.id}.{attempt.number}.{attempt.assigned_at:%Y%m%d%H%M%S%f}"


def _select_outputs(task: Task, number: int | None) -> str:
    """Return the ID of the file set with the outputs of a finished task, as of an attempt."""
    if not task.spec.outputs:
        hint = "Submit it with `outputs: true`, or with `iarnet run --output DIR`."
        raise NotFound(f"Task {task.id} keeps no outputs.", where=task.id, hint=hint)
    if not task.is_finished:
        raise Conflict(f"Task {task.id} is {task.state}.", where=task.id, hint="Wait until it has finished.")
    if not ((attempt := task.find_output_attempt(number)) and (outputs := attempt.outputs)):
        if number:
            hint = f"See `iarnet tasks show {task.id}`."
            raise NotFound(f"Task {task.id} has no outputs of attempt {number}.", where="attempt", hint=hint)
        message = f"Task {task.id} has no outputs, because no program ran to its end."
        raise NotFound(message, where=task.id, hint=f"See `iarnet tasks logs {task.id}`.")
    if outputs.error:
        raise NotFound(outputs.error.message, where=task.id, hint=outputs.error.hint)
    if outputs.is_retained:
        message = f"The outputs of attempt {attempt.number} are still on {attempt.provider_id}."
        hint = f"Run `iarnet tasks download {task.id} --attempt {attempt.number}`."
        raise NotFound(message, where=task.id, hint=hint)
    return build_outputs_id(task.id, attempt.number)


def _list_resumable_archives(task: Task) -> list[str]:
    return [
        build_archive_name(task, each) for each in task.attempts if each.holds_outputs or each is task.attempts[-1]
    ]


def _get_mtime(task: Task) -> int:
    return int((task.finished_at or task.created_at).timestamp())


def _move_file(file: TaskFile, directory: str) -> TaskFile:
    path = f"{directory}/{file.path}".strip("/")
    if not is_safe_path(path):
        message = f"The path of an input exceeds {MAX_PATH_BYTES} bytes." if path else "An input file has no name."
        raise InvalidInput(message, where="inputs", hint="Give the input a short name.")
    return file.model_copy(update={"path": path})
