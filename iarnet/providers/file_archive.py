"""Tar archives of a task's files: reading untrusted ones, and writing ones that hold only files and directories."""

import asyncio
import errno
import io
import tarfile
from collections.abc import AsyncIterable, Iterable, Iterator
from contextlib import contextmanager
from tempfile import TemporaryFile, gettempdir
from typing import IO, NamedTuple, cast

from iarnet.errors import InsufficientCapacity, InvalidInput, PayloadTooLarge
from iarnet.models.quantity import format_size
from iarnet.models.task_files import FileLimits, TaskFile, is_safe_path

CHUNK_BYTES = 1024 * 1024
END_OF_ARCHIVE = bytes(2 * tarfile.BLOCKSIZE)

_MAX_HEADER_BYTES = 6 * 1024
_MAX_GLOBAL_HEADERS = 16
_SHOWN_PATH_CHARS = 200


class ArchivedFile(NamedTuple):
    """A file, and the position of its content in an archive."""

    file: TaskFile
    offset: int = 0


class ArchiveIndex(NamedTuple):
    """The files of an archive, sorted by path, and the printable names of the entries that were left out."""

    entries: list[ArchivedFile]
    skipped: list[str]


@contextmanager
def open_spool() -> Iterator[IO[bytes]]:
    """Yield a temporary file that even a crash deletes. Raises `InsufficientCapacity` if its disk fills up."""
    try:
        with TemporaryFile() as file:
            yield file
    except OSError as error:
        if error.errno not in (errno.ENOSPC, errno.EDQUOT):
            raise
        message, hint = "There is no room for temporary files.", "Free disk space, or set TMPDIR for the node."
        raise InsufficientCapacity(message, where=gettempdir(), hint=hint) from None


async def spool_stream(chunks: AsyncIterable[bytes], file: IO[bytes], limits: FileLimits) -> None:
    """Write an archive or a single file to `file`. Raises `PayloadTooLarge` once it cannot be within the limits."""
    room = limits.max_bytes + (limits.max_files + 2) * _MAX_HEADER_BYTES
    async for chunk in chunks:
        if (room := room - len(chunk)) < 0:
            raise _too_large_error(f"more than {format_size(limits.max_bytes)}", "tasks.max_file_size")
        await asyncio.to_thread(file.write, chunk)


def read_index(archive: IO[bytes], limits: FileLimits) -> ArchiveIndex:
    """List the files and directories of an untrusted, uncompressed archive. Blocking.

    A hard link becomes a copy. Symbolic links, devices, pipes and entries with unprintable or overlong names are left
    out. Owners, times and all permissions except "executable" are dropped.

    Raises:
        InvalidInput: The archive is malformed or incomplete, or has a sparse file or a path that leads out of it.
        PayloadTooLarge: The files exceed the limits.
    """
    entries: list[ArchivedFile] = []
    regular: dict[str, ArchivedFile] = {}
    skipped: list[str] = []
    for count, member in enumerate(_read_members(archive)):
        _require_count(count, limits)  # the entry for the directory itself is free
        path = _normalize_path(member.name)
        if member.issparse():
            raise _invalid_error(f"{_show_path(path)} is a sparse file")
        if member.isreg():
            file = TaskFile(path=path, size_bytes=member.size, is_executable=bool(member.mode & 0o100))
            regular[path] = ArchivedFile(file, member.offset_data)
        source = regular.get(_normalize_path(member.linkname) if member.islnk() else path)
        if member.isdir() and not path:
            continue
        if member.isdir() and is_safe_path(path):
            entries.append(ArchivedFile(TaskFile(path=path, type="directory")))
        elif source and (member.isreg() or member.islnk()) and is_safe_path(path):
            entries.append(ArchivedFile(source.file.model_copy(update={"path": path}), source.offset))
        else:
            skipped.append(_show_path(path))
    offsets = {entry.file.path: entry.offset for entry in entries}
    files = arrange_files([entry.file for entry in entries], limits)
    return ArchiveIndex([ArchivedFile(file, offsets.get(file.path, 0)) for file in files], skipped)


def arrange_files(files: Iterable[TaskFile], limits: FileLimits) -> list[TaskFile]:
    """Return files sorted by path, with all their parent directories, and each directory once.

    Raises:
        InvalidInput: Two files have the same path, or a file has the path of a directory.
        PayloadTooLarge: The files exceed the limits.
    """
    found: dict[str, TaskFile] = {}
    for file in files:
        while file.path and file.path not in found:
            found[file.path] = file
            file = TaskFile(path=file.path.rpartition("/")[0], type="directory")
        if file.path and "file" in (file.type, found[file.path].type):
            hint = "Give each file its own name."
            raise InvalidInput(f"More than one file has the path {file.path}.", where=file.path, hint=hint)
        _require_count(len(found), limits)
    require_size(sum(file.size_bytes for file in found.values()), limits)
    return [found[path] for path in sorted(found)]


def require_size(size_bytes: int, limits: FileLimits) -> None:
    """Raise `PayloadTooLarge` if files of this total size exceed the limit."""
    if size_bytes > limits.max_bytes:
        raise _too_large_error(f"more than {format_size(limits.max_bytes)}", "tasks.max_file_size")


def read_content(archive: IO[bytes], entries: Iterable[ArchivedFile]) -> Iterator[bytes]:
    """Yield the content of files, in chunks that never span two of them. Blocking."""
    for file, offset in entries:
        for start in range(0, file.size_bytes, CHUNK_BYTES):
            archive.seek(offset + start)
            yield archive.read(min(CHUNK_BYTES, file.size_bytes - start))


def write_archive(source: IO[bytes], entries: Iterable[ArchivedFile], target: IO[bytes], mtime: int) -> None:
    """Write the entries of `source` to a new archive, and rewind it. Blocking."""
    for entry in entries:
        target.write(encode_header(entry.file, mtime))
        target.writelines(read_content(source, [entry]))
        target.write(encode_padding(entry.file))
    target.write(END_OF_ARCHIVE)
    target.seek(0)


def encode_header(file: TaskFile, mtime: int) -> bytes:
    """Return the header of a file that belongs to root and that everyone may read. `mtime` is a Unix time."""
    member = tarfile.TarInfo(file.path)
    member.type = tarfile.DIRTYPE if file.type == "directory" else tarfile.REGTYPE
    member.mode = 0o755 if file.type == "directory" or file.is_executable else 0o644
    member.size, member.mtime = file.size_bytes, mtime
    return member.tobuf(tarfile.PAX_FORMAT, "utf-8")


def encode_padding(file: TaskFile) -> bytes:
    """Return the zeros that follow a file's content."""
    return bytes(-file.size_bytes % tarfile.BLOCKSIZE)


class _HeaderReader:
    """Bounds what `tarfile` reads for one entry, because it keeps extended headers of any size in memory."""

    def __init__(self, file: IO[bytes]) -> None:
        self.room = _MAX_HEADER_BYTES
        self.seek, self.tell = file.seek, file.tell
        self._file = file

    def read(self, size: int) -> bytes:
        if not 0 <= size <= self.room:
            raise _invalid_error("the header of an entry is too large")
        self.room -= size
        return self._file.read(size)


def _read_members(archive: IO[bytes]) -> Iterator[tarfile.TarInfo]:
    length, end, reader = archive.seek(0, io.SEEK_END), 0, _HeaderReader(archive)
    archive.seek(0)
    try:
        with tarfile.open(fileobj=cast(IO[bytes], reader), mode="r:", encoding="utf-8") as members:
            for member in members:
                size = member.size if member.isreg() and not member.issparse() else 0
                end = member.offset_data + size + -size % tarfile.BLOCKSIZE
                if member.size < 0 or end > length or len(members.pax_headers) > _MAX_GLOBAL_HEADERS:
                    raise _invalid_error("it is incomplete or malformed")
                yield member
                reader.room = _MAX_HEADER_BYTES
    except (tarfile.TarError, ValueError, IndexError, OverflowError):
        raise _invalid_error("it is not an uncompressed tar archive") from None
    # `tarfile` takes a damaged header or the end of the file for the end of the archive.
    archive.seek(end)
    if archive.read(tarfile.BLOCKSIZE) != bytes(tarfile.BLOCKSIZE):
        raise _invalid_error("it is incomplete or malformed")


def _normalize_path(name: str) -> str:
    if name.startswith("/") or ".." in name.split("/"):
        raise _invalid_error(f"the path {_show_path(name)} leads out of it")
    return "/".join(part for part in name.split("/") if part not in ("", "."))


def _require_count(count: int, limits: FileLimits) -> None:
    if count > limits.max_files:
        raise _too_large_error(f"more than {limits.max_files} files and directories", "tasks.max_files")


def _show_path(path: str) -> str:
    return "".join(each if each.isprintable() else "?" for each in path[:_SHOWN_PATH_CHARS])


def _invalid_error(problem: str) -> InvalidInput:
    hint = "Use an uncompressed tar archive of regular files and directories with relative names."
    return InvalidInput(f"The archive is invalid: {problem}.", where="archive", hint=hint)


def _too_large_error(amount: str, setting: str) -> PayloadTooLarge:
    hint = f"Use fewer or smaller files, or raise {setting}."
    return PayloadTooLarge(f"The files exceed the limit: they hold {amount}.", where=setting, hint=hint)
