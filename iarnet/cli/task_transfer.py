"""Uploads the inputs of tasks from local paths, and downloads their outputs into local directories."""

import os
import re
import stat
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from secrets import token_hex
from tempfile import TemporaryFile
from typing import IO

from iarnet.cli.session import CliSession
from iarnet.cli.task_client import TaskClient
from iarnet.cli.task_fields import SpecFields
from iarnet.errors import InvalidInput, NotFound, PayloadTooLarge
from iarnet.models.quantity import format_size
from iarnet.models.task import Task
from iarnet.models.task_files import FileLimits, TaskFile, is_safe_path
from iarnet.providers import file_archive
from iarnet.providers.file_archive import ArchivedFile

_UNLIMITED = FileLimits(sys.maxsize, sys.maxsize)


def parse_input_options(session: CliSession, paths: Sequence[str], tasks: Sequence[str]) -> list[SpecFields]:
    """Convert `PATH[:NAME]` and `ID[:NAME]` options to inputs, uploading the paths. Raises as `upload_input`."""
    inputs = []
    for option in paths:
        path, separator, name = option.rpartition(":")
        if not separator or os.path.lexists(resolve_local_path(session, option)):
            path, name = option, ""
        inputs.append(upload_input(session, resolve_local_path(session, path), name))
    for task_id, _, name in (option.partition(":") for option in tasks):
        inputs.append({"task": task_id, "name": _normalize_name(name)})
    return inputs


def resolve_local_path(session: CliSession, path: str, base: Path | None = None) -> Path:
    """Return a path as given by the user as an absolute one. Raises `InvalidInput` if it is empty."""
    if not path:
        raise InvalidInput("The path is empty.", where="PATH", hint="Use . for the current directory.")
    return Path(os.path.abspath((base or session.cwd) / os.path.expanduser(path)))


def upload_input(session: CliSession, path: Path, name: str = "") -> SpecFields:
    """Upload a file or directory, and return the input for it. `name` defaults to its own; `.` means none.

    Raises:
        InvalidInput: The path is unreadable, or holds anything but regular files and directories.
        PayloadTooLarge: It exceeds the node's limits.
    """
    name = _normalize_name(name or path.name)
    found = session.client.get("task-uploads", "limits")
    limits = FileLimits(found["max_bytes"], found["max_files"])
    with _translate_os_errors("read", path):
        try:
            root = _describe_file(path, "", path.stat())
            files = file_archive.arrange_files(_list_files(session, path) if root.type == "directory" else [], limits)
            file_archive.require_size(root.size_bytes, limits)
        except PayloadTooLarge as error:
            error.where = str(path)
            raise
        content = _pack_directory(path, files) if root.type == "directory" else _read_file(path, root)
        stored = session.client.upload("task-uploads", content=content, type=root.type, executable=root.is_executable)
    return {"name": name, "upload": stored["id"]}


def create_output_directory(session: CliSession, path: str) -> Path:
    """Create the directory that receives outputs, so that a wrong path fails before any work is done."""
    directory = resolve_local_path(session, path)
    with _translate_os_errors("create", directory):
        directory.mkdir(parents=True, exist_ok=True)
    return directory


def save_outputs(session: CliSession, tasks: Sequence[Task], directory: Path, *, by_name: bool = False) -> None:
    """Download the outputs that finished tasks have. Elements of an array get subdirectories named by their index.

    With `by_name`, each task or array first gets a subdirectory with its name, or without one, the task's ID.
    """
    for task in tasks:
        if task.attempts and (outputs := task.attempts[-1].outputs) and not outputs.error:
            target = directory / (task.spec.name or task.id) if by_name else directory
            download_outputs(session, task, target / str(task.index) if task.spec.count > 1 else target)


def download_outputs(session: CliSession, task: Task, directory: Path, path: str = "") -> list[TaskFile]:
    """Download a task's outputs, or the file at `path` among them, into a directory, and return what was written."""
    if path and not is_safe_path(path):
        raise NotFound(
            f"The outputs have no file {path!r}.", where="PATH", hint=f"Run `iarnet tasks files {task.id}`."
        )
    with _translate_os_errors("write", directory), TemporaryFile() as spool:
        TaskClient(session).download(task.id, path, spool)
        if path:
            entries = [ArchivedFile(TaskFile(path=path.rpartition("/")[2], size_bytes=spool.tell()))]
        else:
            entries = file_archive.read_index(spool, _UNLIMITED).entries
        extract_files(spool, entries, directory)
    files = [file for file, _ in entries if file.type == "file"]
    if not session.output.json:
        size = format_size(sum(file.size_bytes for file in files))
        session.output.print_note(f"Saved {len(files)} file{'s' * (len(files) != 1)} ({size}B) to {directory}.")
    if not path:
        report_skipped_outputs(session, task)
    return files


def report_skipped_outputs(session: CliSession, task: Task) -> None:
    """Print a warning if entries of the task's output directory were not kept."""
    if task.attempts and (outputs := task.attempts[-1].outputs) and outputs.skipped:
        more = outputs.skipped_count - len(outputs.skipped)
        names = ", ".join(outputs.skipped) + (f" and {more} more" if more else "")
        session.output.print_note(f"Not kept, as links, special files or unusable names: {names}.", style="yellow")


def extract_files(archive: IO[bytes], entries: Sequence[ArchivedFile], directory: Path) -> None:
    """Write the entries of `read_index` into a directory. Files are replaced atomically, and no link is followed.

    Raises:
        InvalidInput: A symbolic link in the directory is in the place of a subdirectory.
        OSError: A file cannot be written.
    """
    directory.mkdir(parents=True, exist_ok=True)
    for entry in entries:
        target = directory / entry.file.path
        if entry.file.type == "directory":
            if target.is_symlink():
                raise InvalidInput(f"{target} is a symbolic link.", where=str(target), hint="Use an empty directory.")
            target.mkdir(exist_ok=True)
            continue
        partial = target.with_name(f".iarnet-{token_hex(8)}")
        try:
            partial.touch(0o777 if entry.file.is_executable else 0o666, exist_ok=False)
            with partial.open("wb") as file:
                file.writelines(file_archive.read_content(archive, [entry]))
            partial.replace(target)
        finally:
            partial.unlink(missing_ok=True)


def _normalize_name(name: str) -> str:
    name = re.sub(r"^\.(/|$)", "", name).rstrip("/") if name != "/" else name
    if name and not is_safe_path(name):
        hint = "Use a relative path without `..`, such as data/input.csv."
        raise InvalidInput(f"Invalid input name {name!r}.", where="NAME", hint=hint)
    return name


def _list_files(session: CliSession, root: Path) -> Iterator[TaskFile]:
    # Imported lazily: only a directory has ignore files.
    from iarnet.cli.directory_upload import list_ignored_inputs

    pending, ignored = [root], list_ignored_inputs(session, root)
    while pending:
        for path in (each for each in pending.pop().iterdir() if each.name != ".git" and each not in ignored):
            yield (file := _describe_file(path, path.relative_to(root).as_posix(), path.lstat()))
            if file.type == "directory":
                pending.append(path)


def _describe_file(path: Path, name: str, status: os.stat_result) -> TaskFile:
    if name and not is_safe_path(name):
        raise InvalidInput(f"The name {name!r} is too long or not printable.", where="PATH", hint="Rename it.")
    if stat.S_ISDIR(status.st_mode):
        return TaskFile(path=name, type="directory")
    if not stat.S_ISREG(status.st_mode):
        hint = "Remove it, or replace a symbolic link with a copy."
        raise InvalidInput(f"{path} is not a regular file or directory.", where=str(path), hint=hint)
    return TaskFile(path=name, size_bytes=status.st_size, is_executable=bool(status.st_mode & stat.S_IXUSR))


def _pack_directory(root: Path, files: Sequence[TaskFile]) -> Iterator[bytes]:
    for file in files:
        yield file_archive.encode_header(file, 0)
        if file.type == "file":
            yield from _read_file(root / file.path, file)
            yield file_archive.encode_padding(file)
    yield file_archive.END_OF_ARCHIVE


def _read_file(path: Path, file: TaskFile) -> Iterator[bytes]:
    # Translated here, because the HTTP client would report an `OSError` as a failure of the network.
    with _translate_os_errors("read", path), path.open("rb") as source:
        yield from file_archive.read_content(source, [ArchivedFile(file)])
        if source.tell() != file.size_bytes or source.read(1):
            raise InvalidInput(f"{path} changed while it was read.", where=str(path), hint="Run the command again.")


@contextmanager
def _translate_os_errors(verb: str, path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        where = str(error.filename2 or error.filename or path)
        raise InvalidInput(f"Cannot {verb} {where}: {error.strerror}.", where=where, hint="Check the path.") from None
