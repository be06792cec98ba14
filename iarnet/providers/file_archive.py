"""Tar archives of a task's files: reading untrusted ones, and writing ones that hold only files and directories."""

import errno
import hashlib
import io
import tarfile
from bisect import bisect_right
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from itertools import accumulate
from pathlib import Path
from tempfile import TemporaryFile, gettempdir
from typing import IO, Any, NamedTuple, cast

from iarnet.errors import InsufficientCapacity, InvalidInput, PayloadTooLarge
from iarnet.models.task_files import TaskFile, is_safe_path

CHUNK_BYTES = 1024 * 1024
END_OF_ARCHIVE = bytes(2 * tarfile.BLOCKSIZE)

_MAX_HEADER_BYTES = 6 * 1024
_MAX_TRAILER_BYTES = 1024 * 1024
_SHOWN_PATH_CHARS = 200


class ArchiveIndex(NamedTuple):
    """The files of an archive, sorted by path, and the printable names of the entries that were left out."""

    files: list[TaskFile]
    skipped: list[str]


class ArchiveReader:
    """Lists and hashes the files of an untrusted, uncompressed archive while it is being written. Blocking.

    A hard link becomes a copy. Symbolic links, devices, pipes and entries with unprintable or overlong names are left
    out. Owners, times and all permissions except "executable" are dropped.

    Attributes:
        expected_bytes: The length that the archive has at least, according to the headers that have been read.
    """

    def __init__(self, archive: IO[bytes], max_files: int) -> None:
        self.expected_bytes = 0
        self._archive = archive
        self._max_files = max_files
        self._count = 0
        self._has_ended = False
        self._files: list[TaskFile] = []
        self._skipped: list[str] = []
        self._regular: dict[str, TaskFile] = {}
        self._unhashed: TaskFile | None = None
        self._digest, self._hashed_until = hashlib.sha256(), 0

    def advance(self, length: int, *, is_complete: bool = False) -> None:
        """Read what the first `length` bytes add. Raises as `finish`, as early as the problem is certain."""
        while self._hash_content(length) and not self._has_ended:
            if length - self.expected_bytes < _MAX_HEADER_BYTES and not is_complete:
                return
            if member := self._read_header():
                self._add(member)
        if length - self.expected_bytes > _MAX_TRAILER_BYTES:
            raise _invalid_error("data follows its end")

    def finish(self, length: int) -> ArchiveIndex:
        """Return the index of the complete archive.

        Raises:
            InvalidInput: The archive is malformed or incomplete, or has a sparse file or a path that leads out of it.
            PayloadTooLarge: It has too many files.
        """
        self.advance(length, is_complete=True)
        if not self._has_ended:
            raise _invalid_error("it is incomplete or malformed")
        return ArchiveIndex(arrange_files(self._files, self._max_files), self._skipped)

    def _read_header(self) -> tarfile.TarInfo | None:
        # `tarfile` takes a damaged header or the end of the file for the end of the archive.
        self._archive.seek(self.expected_bytes)
        if self._archive.read(tarfile.BLOCKSIZE) == bytes(tarfile.BLOCKSIZE):
            self._has_ended = True
            return None
        self._archive.seek(self.expected_bytes)
        try:
            reader = cast(IO[bytes], _HeaderReader(self._archive))
            with tarfile.open(fileobj=reader, mode="r:", encoding="utf-8") as members:
                member = next(iter(members), None)
        except (tarfile.TarError, ValueError, IndexError, OverflowError):
            raise _invalid_error("it is not an uncompressed tar archive") from None
        if member is None or member.size < 0:
            raise _invalid_error("it is incomplete or malformed")
        size = 0 if member.isdir() or member.islnk() or member.issym() or member.isdev() else member.size
        self.expected_bytes = member.offset_data + size + -size % tarfile.BLOCKSIZE
        return member

    def _add(self, member: tarfile.TarInfo) -> None:
        _require_count(self._count, self._max_files)  # the entry for the directory itself is free
        self._count += 1
        path = _normalize_path(member.name)
        if member.issparse():
            raise _invalid_error(f"{_show_path(path)} is a sparse file")
        if member.isreg():
            self._digest, self._hashed_until = hashlib.sha256(), member.offset_data
            self._unhashed = TaskFile(
                path=path, size_bytes=member.size, is_executable=bool(member.mode & 0o100), offset=member.offset_data
            )
        elif member.islnk():
            self._keep(path, self._regular.get(_normalize_path(member.linkname)))
        elif path or not member.isdir():
            self._keep(path, TaskFile(path=path, type="directory") if member.isdir() else None)

    def _hash_content(self, length: int) -> bool:
        """Hash what has arrived of the current file, and return whether the next header's position is reached."""
        if file := self._unhashed:
            end = file.offset + file.size_bytes
            self._archive.seek(self._hashed_until)
            for start in range(self._hashed_until, min(end, length), CHUNK_BYTES):
                self._digest.update(self._archive.read(min(CHUNK_BYTES, end - start, length - start)))
            self._hashed_until = min(end, length)
            if end <= length:
                self._regular[file.path] = file.model_copy(update={"sha256": self._digest.hexdigest()})
                self._keep(file.path, self._regular[file.path])
                self._unhashed = None
        return self.expected_bytes <= length

    def _keep(self, path: str, source: TaskFile | None) -> None:
        if source and is_safe_path(path):
            self._files.append(source.model_copy(update={"path": path}))
        else:
            self._skipped.append(_show_path(path))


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


def arrange_files(files: Iterable[TaskFile], max_files: int) -> list[TaskFile]:
    """Return files sorted by path, with all their parent directories, and each directory once.

    Raises:
        InvalidInput: Two files have the same path, or a file has the path of a directory.
        PayloadTooLarge: There are too many.
    """
    found: dict[str, TaskFile] = {}
    for file in files:
        while file.path and file.path not in found:
            found[file.path] = file
            file = TaskFile(path=file.path.rpartition("/")[0], type="directory")
        if file.path and "file" in (file.type, found[file.path].type):
            hint = "Give each file its own name."
            raise InvalidInput(f"More than one file has the path {file.path}.", where=file.path, hint=hint)
        _require_count(len(found), max_files)
    return [found[path] for path in sorted(found)]


def open_archive(files: Iterable[tuple[TaskFile, Path]], mtime: int) -> IO[bytes]:
    """Return a seekable archive of files, without copying them. Each is read from its `offset` in the given path.

    The archive is the same whenever the arguments are. Reading it raises `OSError` if a path lacks the content.
    """
    parts: list[_Part] = []
    for file, source in files:
        header, padding = encode_header(file, mtime), encode_padding(file)
        parts += (_Part(header, len(header)), _Part(source, file.size_bytes, file.offset))
        parts.append(_Part(padding, len(padding)))
    parts.append(_Part(END_OF_ARCHIVE, len(END_OF_ARCHIVE)))
    return io.BufferedReader(_JoinedParts([part for part in parts if part.size]), CHUNK_BYTES)


def locate_files(files: Iterable[TaskFile], mtime: int) -> list[TaskFile]:
    """Return files with the `offset` that each has in the result of `open_archive`."""
    located, position = [], 0
    for file in files:
        position += len(encode_header(file, mtime))
        located.append(file.model_copy(update={"offset": position}))
        position += file.size_bytes + len(encode_padding(file))
    return located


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


class _Part(NamedTuple):
    source: bytes | Path
    size: int
    offset: int = 0


class _JoinedParts(io.RawIOBase):
    """Reads parts as one file. Only one source is open at a time, because an array can have a thousand."""

    def __init__(self, parts: list[_Part]) -> None:
        self._parts = parts
        self._starts = list(accumulate((part.size for part in parts), initial=0))
        self._position = 0
        self._source: tuple[Path, io.FileIO] | None = None

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        self._position = offset + {io.SEEK_SET: 0, io.SEEK_CUR: self._position, io.SEEK_END: self._starts[-1]}[whence]
        return self._position

    def readinto(self, buffer: Any) -> int:
        if (index := bisect_right(self._starts, self._position) - 1) == len(self._parts):
            return 0
        (source, size, offset), skipped = self._parts[index], self._position - self._starts[index]
        target = memoryview(buffer)[: size - skipped]
        if isinstance(source, bytes):
            target[:], count = source[skipped : skipped + len(target)], len(target)
        elif not (count := self._open(source, offset + skipped).readinto(target) or 0):
            raise OSError(errno.EIO, "The file is shorter than its index says", str(source))
        self._position += count
        return count

    def close(self) -> None:
        if self._source:
            self._source[1].close()
        super().close()

    def _open(self, path: Path, offset: int) -> io.FileIO:
        if self._source and self._source[0] != path:
            self._source[1].close()
            self._source = None
        self._source = self._source or (path, io.FileIO(path))
        self._source[1].seek(offset)
        return self._source[1]


def _normalize_path(name: str) -> str:
    if name.startswith("/") or ".." in name.split("/"):
        raise _invalid_error(f"the path {_show_path(name)} leads out of it")
    return "/".join(part for part in name.split("/") if part not in ("", "."))


def _require_count(count: int, max_files: int) -> None:
    if count > max_files:
        message, hint = f"There are more than {max_files} files and directories.", "Raise tasks.max_files."
        raise PayloadTooLarge(message, where="tasks.max_files", hint=hint)


def _show_path(path: str) -> str:
    return "".join(each if each.isprintable() else "?" for each in path[:_SHOWN_PATH_CHARS])


def _invalid_error(problem: str) -> InvalidInput:
    hint = "Use an uncompressed tar archive of regular files and directories with relative names."
    return InvalidInput(f"The archive is invalid: {problem}.", where="archive", hint=hint)
