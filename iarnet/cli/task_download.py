"""Downloads the outputs of tasks into local directories. Only what is missing there is transferred."""

import os
import sys
from collections.abc import Callable, Generator, Iterator, Sequence
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from iarnet.cli.session import CliSession
from iarnet.cli.task_client import TaskClient
from iarnet.cli.transfers import PartialFile, StatusLine, has_content, show_progress, translate_os_errors
from iarnet.errors import Conflict, InvalidInput, NotFound
from iarnet.models.quantity import format_size
from iarnet.models.task_files import TaskFile, is_safe_path
from iarnet.providers.file_archive import arrange_files

if TYPE_CHECKING:
    from iarnet.models.task import Task

# Reading this much between two missing files is faster than another request.
_MAX_GAP_BYTES = 1024 * 1024


class MissingFile(NamedTuple):
    """A file to download, and the offset of its content in the archive."""

    partial: PartialFile
    offset: int

    @property
    def start(self) -> int:
        """The offset of the first byte that is missing."""
        return self.offset + self.partial.position

    @property
    def end(self) -> int:
        """The offset after its last byte."""
        return self.offset + self.partial.size_bytes


def save_outputs(session: CliSession, tasks: Sequence["Task"], directory: Path, *, by_name: bool = False) -> None:
    """Download the outputs that finished tasks have. Elements of an array get subdirectories named by their index.

    With `by_name`, each task or array first gets a subdirectory with its name, or without one, the task's ID.
    """
    for task in tasks:
        usable = (each for each in reversed(task.attempts) if each.outputs and not each.outputs.error)
        if source := next(usable, None):
            target = directory / (task.spec.name or task.id) if by_name else directory
            target = target / str(task.index) if task.spec.count > 1 else target
            download_outputs(session, task, target, attempt=source.number, top=directory)


def download_outputs(
    session: CliSession,
    task: "Task",
    directory: Path,
    path: str = "",
    attempt: int | None = None,
    *,
    top: Path | None = None,
    checkpoints: bool = False,
) -> list[TaskFile]:
    """Download a task's outputs, or the file at `path` among them, into a directory, and return the files.

    Outputs that are still in the task's instance are collected first. `attempt` is as for
    `Task.find_output_attempt`. `top` is the directory that the user has named, if `directory` is below it.
    `checkpoints` selects the archives that were saved from a cloud machine instead.
    """
    # Imported lazily: a task without outputs does not need it.
    from iarnet.cli.directory_files import record_outputs

    client = TaskClient(session)
    if not checkpoints and (source := task.find_output_attempt(attempt)):
        attempt = source.number
        if task.is_finished and source.holds_outputs:
            task = _collect_again(session, client, task, attempt)
    entries = client.list_outputs(task.id, attempt, checkpoints=checkpoints)
    if path:
        if not (found := next((each for each in entries if (each.path, each.type) == (path, "file")), None)):
            hint = f"Run `iarnet tasks files {task.id}`."
            raise NotFound(f"The outputs have no file {path!r}.", where="PATH", hint=hint)
        entries = [found.model_copy(update={"path": path.rpartition("/")[2]})]
    files = [file for file in entries if file.type == "file"]
    with translate_os_errors("write", directory):
        record_outputs(top or directory, (directory / file.path for file in files if is_safe_path(file.path)))
        read = partial(client.read_outputs, task.id, attempt, checkpoints=checkpoints)
        try:
            _fetch_missing(session, read, find_missing_files(entries, directory))
        except Conflict:  # a part that an earlier command has left was damaged, and is now discarded
            _fetch_missing(session, read, find_missing_files(entries, directory))
    if not session.output.json:
        size = format_size(sum(file.size_bytes for file in files))
        session.output.print_note(f"Saved {len(files)} file{'s' * (len(files) != 1)} ({size}B) to {directory}.")
    if checkpoints:
        return files
    if (source := task.find_output_attempt(attempt)) and source.was_given_up:
        ending = "" if source.exit_code is None else f" Its program exited with {source.exit_code}."
        note = f"The files are from attempt {attempt}, which was given up, and may be incomplete.{ending}"
        session.output.print_note(note, style="yellow")
    if not files:
        note = "The task left no files in $IARNET_OUTPUT_DIR. Write the results to that directory."
        session.output.print_note(note, style="yellow")
    if not path:
        report_skipped_outputs(session, task, attempt)
    return files


def report_skipped_outputs(session: CliSession, task: "Task", attempt: int | None = None) -> None:
    """Print a warning if entries of the output directory were not kept, or those of an attempt are missing."""
    source = task.find_output_attempt(attempt)
    for each in task.attempts:
        if source and each.number < source.number and each.outputs and not each.has_stored_outputs:
            command = f"iarnet tasks download {task.id} --attempt {each.number}"
            state = f"They are still on {each.provider_id}. Run `{command}`."
            if each.outputs.error and not each.holds_outputs:
                state = each.outputs.error.message
            session.output.print_note(
                f"The outputs of attempt {each.number} are not included. {state}", style="yellow"
            )
    if source and (outputs := source.outputs) and outputs.skipped:
        more = outputs.skipped_count - len(outputs.skipped)
        names = ", ".join(outputs.skipped) + (f" and {more} more" if more else "")
        session.output.print_note(f"Not kept, as links, special files or unusable names: {names}.", style="yellow")


def find_missing_files(entries: Sequence[TaskFile], directory: Path) -> list[MissingFile]:
    """Create the directories among the entries, and return the files that differ, by offset. No link is followed.

    Raises:
        InvalidInput: A path leads out of the directory, or a symbolic link is in the place of a subdirectory.
        OSError: A directory cannot be created, or a file cannot be read.
    """
    if unsafe := [each.path for each in entries if not is_safe_path(each.path)]:
        raise InvalidInput(f"The node lists the invalid path {unsafe[0]!r}.", where="path", hint="Check --server.")
    directory.mkdir(parents=True, exist_ok=True)
    missing = []
    for file in arrange_files(entries, sys.maxsize):
        target = directory / file.path
        if file.type == "directory":
            if target.is_symlink():
                raise InvalidInput(f"{target} is a symbolic link.", where=str(target), hint="Use an empty directory.")
            target.mkdir(exist_ok=True)
        elif not has_content(target, file.size_bytes, file.sha256) or _lacks_permission(target, file):
            partial = PartialFile(target, file.size_bytes, file.sha256, is_executable=file.is_executable)
            missing.append(MissingFile(partial, file.offset))
    return sorted(missing, key=lambda each: each.offset)


def _lacks_permission(target: Path, file: TaskFile) -> bool:
    return file.is_executable and not os.access(target, os.X_OK)


def _collect_again(session: CliSession, client: TaskClient, task: "Task", attempt: int) -> "Task":
    with closing(StatusLine(session.output)) as status:
        for each in client.collect_outputs(task.id, attempt):
            if (task := each).message and not session.output.json:
                status.show(task.message)
    return task


def _fetch_missing(
    session: CliSession, read: Callable[[int, int], Generator[bytes, None, None]], missing: Sequence[MissingFile]
) -> None:
    total, done = sum(each.partial.size_bytes for each in missing), sum(each.partial.position for each in missing)
    with show_progress(session.output, "Downloading", total, done) as advance:
        for group in _group_neighbors(missing):
            with closing(read(group[0].start, group[-1].end)) as chunks:
                _write_files(group, chunks, advance)


def _group_neighbors(missing: Sequence[MissingFile]) -> list[list[MissingFile]]:
    groups: list[list[MissingFile]] = []
    for each in missing:
        if groups and each.start - groups[-1][-1].end <= _MAX_GAP_BYTES:
            groups[-1].append(each)
        else:
            groups.append([each])
    return groups


def _write_files(group: Sequence[MissingFile], chunks: Iterator[bytes], advance: Callable[[int], None]) -> None:
    """Distribute the range of the archive that covers a group among its files."""
    chunk, chunk_start = b"", group[0].start
    for file in group:
        with file.partial.open() as write:
            while file.start < file.end:
                while file.start >= chunk_start + len(chunk):
                    chunk_start, chunk = chunk_start + len(chunk), next(chunks)
                write(part := chunk[file.start - chunk_start : file.end - chunk_start])
                advance(len(part))
