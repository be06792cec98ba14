"""Uploads the inputs of tasks from local paths."""

import os
import re
import stat
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from iarnet.cli.session import CliSession
from iarnet.cli.task_fields import SpecFields
from iarnet.cli.transfers import show_progress, translate_os_errors
from iarnet.errors import InvalidInput, PayloadTooLarge
from iarnet.models.quantity import format_size
from iarnet.models.task_files import TaskFile, is_safe_path
from iarnet.providers import file_archive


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
        PayloadTooLarge: It has too many files, or the node has no room for them.
    """
    name = _normalize_name(name or path.name)
    limits = session.client.get("task-uploads", "limits")
    with translate_os_errors("read", path):
        try:
            root = _describe_file(path, "", path.stat())
            files = file_archive.arrange_files(
                _list_files(session, path) if root.type == "directory" else [], limits["max_files"]
            )
        except PayloadTooLarge as error:
            error.where = str(path)
            raise
        _require_room(path, size := sum(file.size_bytes for file in (root, *files)), limits["max_bytes"])
        chunks = _pack_directory(path, files) if root.type == "directory" else _read_file(path, root)
        with show_progress(session.output, f"Uploading {path.name}", size) as advance:
            content = _count_chunks(chunks, advance)
            stored = session.client.upload(
                "task-uploads", content=content, type=root.type, executable=root.is_executable
            )
    return {"name": name, "upload": stored["id"]}


def create_output_directory(session: CliSession, path: str) -> Path:
    """Create the directory that receives outputs, so that a wrong path fails before any work is done."""
    directory = resolve_local_path(session, path)
    with translate_os_errors("create", directory):
        directory.mkdir(parents=True, exist_ok=True)
    return directory


def _normalize_name(name: str) -> str:
    name = re.sub(r"^\.(/|$)", "", name).rstrip("/") if name != "/" else name
    if name and not is_safe_path(name):
        hint = "Use a relative path without `..`, such as data/input.csv."
        raise InvalidInput(f"Invalid input name {name!r}.", where="NAME", hint=hint)
    return name


def _require_room(path: Path, size_bytes: int, room_bytes: int) -> None:
    if size_bytes > room_bytes:
        message = f"{path} has {format_size(size_bytes)}B, and the node has room for {format_size(room_bytes)}B."
        raise PayloadTooLarge(message, where=str(path), hint="Free disk space on the node, or upload less.")


def _count_chunks(chunks: Iterator[bytes], advance: Callable[[int], None]) -> Iterator[bytes]:
    for chunk in chunks:
        yield chunk
        advance(len(chunk))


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
    with translate_os_errors("read", path), path.open("rb") as source:
        for start in range(0, file.size_bytes, file_archive.CHUNK_BYTES):
            yield source.read(min(file_archive.CHUNK_BYTES, file.size_bytes - start))
        if source.tell() != file.size_bytes or source.read(1):
            raise InvalidInput(f"{path} changed while it was read.", where=str(path), hint="Run the command again.")
