"""Both ends of a transfer of files between a client and a volume (decision 0320).

In a volume helper, it runs as `transfer_agent.py COMMAND ROOT PATH`, so it imports only the standard library. The CLI
imports it for the other end. The frames are those of `iarnet.data.volumes.agent`, plus messages in JSON:

    sender    {"kind": "file" or "directory", "name": …, "total_bytes": …}
    receiver  {"is_nested": …}                    whether the copy goes into the destination, under `name`
    sender    {"entries": […]}                    a batch, parents first; an empty one ends the transfer
    receiver  {"states": […]}                     for each file, the SHA-256 of what it has, complete and in part
    sender    {"offset": …}, DATA…, {"sha256": …} for each file; an offset of null skips an equal one

The helper then sends a `RESULT` frame. Neither end trusts the other: each path is opened one name at a time, without
following links. A file is written under a name that starts with `PARTIAL_PREFIX`, and renamed once it is verified.
"""

import errno
import fcntl
import hashlib
import json
import os
import shutil
import stat
import struct
import sys
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field
from typing import Any

FRAME_HEADER = struct.Struct(">cL")
DATA, END, RESULT, KEEPALIVE, MESSAGE = b"d", b"e", b"r", b"k", b"m"
MAX_FRAME_BYTES = 1 << 20
PARTIAL_PREFIX = ".iarnet-partial-"
MAX_LISTED_FILES = 1000

# The C library returns larger buffers to the kernel after each use, and the page faults double the sender's CPU time.
_CHUNK_BYTES = 128 << 10
_KEEPALIVE_INTERVAL_S = 5.0
# A batch costs a round trip. Its entries must fit into a frame, and its existing files are read without progress.
_BATCH_ENTRIES, _BATCH_CHARS, _BATCH_BYTES = 1000, MAX_FRAME_BYTES // 2, 256 << 20
_MAX_NAMED_PATHS = 5
_GIT_ID_DIGITS = 40
_KINDS = {stat.S_IFDIR: "directory", stat.S_IFREG: "file", stat.S_IFLNK: "symlink"}
_OPEN_FLAGS = os.O_NOFOLLOW | os.O_NONBLOCK
_MALFORMED = (AttributeError, LookupError, OverflowError, RecursionError, TypeError, ValueError)

Message = dict[str, Any]


class TransferError(Exception):
    """A failure of the kind `missing`, `invalid`, `space`, `refused` or `io`. Only `io` is worth a retry."""

    def __init__(self, kind: str, message: str) -> None:
        super().__init__(message)
        self.kind = kind
        self.message = message


class HelperError(TransferError):
    """A failure that the helper has reported."""


@dataclass
class Report:
    """The progress and the result of a transfer. `done_bytes` includes what the receiver already had.

    Attributes:
        is_nested: The copy is in the destination, under the source's name. None until the receiver has decided.
        omitted: The first special files, and links that leave the copy. `omitted_count` counts all of them.
        changed: The first files that changed while they were read, and were therefore not copied.
    """

    total_bytes: int = 0
    done_bytes: int = 0
    sent_bytes: int = 0
    copied_files: int = 0
    equal_files: int = 0
    is_nested: bool | None = None
    omitted: list[str] = field(default_factory=list)
    omitted_count: int = 0
    changed: list[str] = field(default_factory=list)


class Channel:
    """Frames on a byte stream. `read` returns at least one byte, or none at the end."""

    def __init__(self, read: Callable[[], bytes], write: Callable[[bytes], object]) -> None:
        self._read, self._write = read, write
        self._input, self._output = bytearray(), bytearray()
        self._lock = threading.Lock()
        self.is_waiting = False

    def send_frame(self, kind: bytes, data: bytes = b"") -> None:
        """Buffer a frame, so that small files share a write."""
        with self._lock:
            self._output += FRAME_HEADER.pack(kind, len(data))
            self._output += data
        if len(self._output) >= _CHUNK_BYTES:
            self.flush()

    def send(self, **message: Any) -> None:
        """Buffer a message."""
        self.send_frame(MESSAGE, json.dumps(message).encode())

    def flush(self) -> None:
        """Write the buffered frames."""
        with self._lock:
            if self._output:
                data, self._output = bytes(self._output), bytearray()
                self._write(data)

    def receive_frame(self) -> tuple[bytes, bytes]:
        """Return the next frame that is not a keepalive. Raises `HelperError` for a result that is an error."""
        while (frame := self._take_frame())[0] == KEEPALIVE:
            continue
        return frame

    def check_for_failure(self, has_input: Callable[[], bool]) -> None:
        """Raise `HelperError` if the helper has failed, at a time when it has nothing else to say. Does not wait."""
        while self._input or has_input():
            if self._take_frame()[0] != KEEPALIVE:
                raise ValueError("the frame is unexpected")

    def receive(self, expected: bytes = MESSAGE) -> Message:
        """Send what is buffered, and return the next message or the result."""
        self.flush()
        kind, data = self.receive_frame()
        if kind != expected:
            raise ValueError("the frame is unexpected")
        return dict(json.loads(data))

    def _take_frame(self) -> tuple[bytes, bytes]:
        kind, length = FRAME_HEADER.unpack(self._take(FRAME_HEADER.size))
        if length > MAX_FRAME_BYTES:
            raise ValueError("the frame is too long")
        data = self._take(length)
        if kind == RESULT and "error" in (result := json.loads(data)):
            raise HelperError(str(result["error"]), str(result["message"])[:500])
        return kind, data

    def _take(self, size: int) -> bytes:
        while len(self._input) < size:
            self.is_waiting = True
            data = self._read()
            self.is_waiting = False
            if not data:
                raise TransferError("io", "the transfer was cut off")
            self._input += data
        data = bytes(memoryview(self._input)[:size])
        del self._input[:size]
        return data


class Tree:
    """The files below a directory. With `is_volume`, new files get the owner of their directory."""

    def __init__(self, root: str, *, is_volume: bool = False) -> None:
        self._root = root
        self._is_volume = is_volume
        self._umask = 0 if is_volume else os.umask(0o077)
        os.umask(self._umask)

    def resolve(self, path: str) -> list[str]:
        """Return the names that lead from the root to a path. Links are followed as long as they stay below it."""
        root = os.path.realpath(self._root)
        names = os.path.relpath(os.path.realpath(f"{root}/{path}"), root).split("/")
        if names[0] == ".." or (self._is_volume and ".." in path.split("/")):
            raise TransferError("invalid", f"{path} contains `..`, or a link that leaves the volume")
        return [] if names == ["."] else names

    @contextmanager
    def open_directory(self, names: Sequence[str], *, create: bool = False) -> Iterator[int]:
        """Yield the descriptor of a directory. With `create`, the missing ones are created."""
        # Some directories above a client's files may be searchable but not readable.
        flags = getattr(os, "O_PATH", os.O_RDONLY) | os.O_DIRECTORY
        descriptor = os.open(self._root, flags)
        try:
            for name in names:
                if create:
                    self.create_directory(descriptor, name, 0o755)
                parent, descriptor = descriptor, os.open(name, flags | _OPEN_FLAGS, dir_fd=descriptor)
                os.close(parent)
            yield descriptor
        finally:
            os.close(descriptor)

    def stat(self, names: Sequence[str]) -> os.stat_result | None:
        """Return the status of a file or link, or None if it does not exist."""
        with suppress(FileNotFoundError), self.open_directory(names[:-1]) as parent:
            return os.lstat(names[-1], dir_fd=parent) if names else os.fstat(parent)
        return None

    def list_directory(self, names: Sequence[str]) -> list[tuple[str, os.stat_result]]:
        """Return the sorted entries of a directory, without partial files."""
        found = []
        with self.open_directory(names) as parent, _open(parent, ".", os.O_RDONLY) as directory:
            for name in sorted(each for each in os.listdir(directory) if not each.startswith(PARTIAL_PREFIX)):
                with suppress(FileNotFoundError):
                    found.append((name, os.lstat(name, dir_fd=directory)))
        return found

    @contextmanager
    def open_file(self, names: Sequence[str]) -> Iterator[int]:
        """Yield the descriptor of a regular file for reading."""
        with self.open_directory(names[:-1]) as parent, _open(parent, [".", *names][-1], os.O_RDONLY) as descriptor:
            if not stat.S_ISREG(os.fstat(descriptor).st_mode):
                raise TransferError("invalid", f"/{'/'.join(names)} is not a regular file")
            yield descriptor

    def create_directory(self, parent: int, name: str, mode: int) -> None:
        """Create a directory unless something has its name."""
        with suppress(FileExistsError):
            os.mkdir(name, 0o700, dir_fd=parent)
            with _open(parent, name, os.O_RDONLY | os.O_DIRECTORY) as descriptor:
                self.set_access(descriptor, parent, mode | 0o700)

    def create_link(self, parent: int, name: str, target: str) -> None:
        """Create a symbolic link, or replace a file or a link with it."""
        partial = _name_partial(name)
        with suppress(FileNotFoundError):
            os.unlink(partial, dir_fd=parent)
        os.symlink(target, partial, dir_fd=parent)
        if self._is_volume and os.geteuid() == 0:
            owner = os.fstat(parent)
            os.chown(partial, owner.st_uid, owner.st_gid, dir_fd=parent, follow_symlinks=False)
        os.rename(partial, name, src_dir_fd=parent, dst_dir_fd=parent)

    def set_access(self, descriptor: int, parent: int, mode: int, replaced: os.stat_result | None = None) -> None:
        """Set the owner and the permissions. In a volume, a file that replaces another keeps its owner.

        A directory of a volume that all users may write has no owner to speak of, so all get the owner's permissions.
        """
        directory = os.fstat(parent)
        if self._is_volume and os.geteuid() == 0:
            os.fchown(descriptor, (replaced or directory).st_uid, (replaced or directory).st_gid)
        if self._is_volume and stat.S_IMODE(directory.st_mode) & 0o1777 == 0o777:
            mode = (mode >> 6 & 0o7) * 0o111
        os.fchmod(descriptor, mode & 0o777 & ~self._umask)


class _PartialFile:
    """The locked file that becomes `name`. It starts with what an earlier transfer has left."""

    def __init__(self, tree: Tree, parent: int, name: str, files: ExitStack) -> None:
        self._tree, self._parent, self._name, self._partial = tree, parent, name, _name_partial(name)
        self._descriptor = files.enter_context(_open(parent, self._partial, os.O_RDWR | os.O_CREAT))
        status = os.fstat(self._descriptor)
        try:
            fcntl.flock(self._descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            is_own = os.path.samestat(status, os.lstat(self._partial, dir_fd=parent))
        except (BlockingIOError, FileNotFoundError):
            is_own = False
        if not is_own:
            raise TransferError("io", f"another transfer is writing {name}")
        if not stat.S_ISREG(status.st_mode) or status.st_nlink != 1:
            raise TransferError("refused", f"{self._partial} is not a regular file")
        self.digest = _hash_file(self._descriptor)
        self.size = os.lseek(self._descriptor, 0, os.SEEK_CUR)

    def restart(self) -> None:
        os.ftruncate(self._descriptor, 0)
        os.lseek(self._descriptor, 0, os.SEEK_SET)
        self.digest, self.size = hashlib.sha256(), 0

    def write(self, data: bytes) -> None:
        self.digest.update(data)
        self.size += len(data)
        while data:
            data = data[os.write(self._descriptor, data) :]

    def has_checksum(self, checksum: str) -> bool:
        is_git_id = len(checksum) == _GIT_ID_DIGITS
        return _has_checksum(self._descriptor, checksum) if is_git_id else self.digest.hexdigest() == checksum

    def commit(self, mode: int, mtime_ns: int | None) -> None:
        replaced = None
        with suppress(FileNotFoundError):
            replaced = os.lstat(self._name, dir_fd=self._parent)
            os.fsync(self._descriptor)  # after a loss of power, the name must have one of the two versions
        os.close(os.dup(self._descriptor))  # NFS reports a failed write only now
        if mtime_ns is not None:
            os.utime(self._descriptor, ns=(mtime_ns, mtime_ns))
        self._tree.set_access(self._descriptor, self._parent, mode, replaced)
        os.rename(self._partial, self._name, src_dir_fd=self._parent, dst_dir_fd=self._parent)

    def discard(self) -> None:
        os.unlink(self._partial, dir_fd=self._parent)


class Sender:
    """The end that reads. `on_progress` is called whenever `report` has advanced."""

    def __init__(
        self, channel: Channel, tree: Tree, report: Report, on_progress: Callable[[], None] = lambda: None
    ) -> None:
        self._channel, self._tree, self._report, self._on_progress = channel, tree, report, on_progress

    def send(self, path: str, name: str) -> None:
        """Send a file or directory under a name. A directory without one is merged into the destination."""
        root = self._tree.resolve(path)
        if (status := self._tree.stat(root)) is None:
            raise TransferError("missing", f"{path} does not exist")
        if (kind := _KINDS.get(stat.S_IFMT(status.st_mode))) not in ("file", "directory"):
            raise TransferError("invalid", f"{path} is neither a regular file nor a directory")
        report = self._report
        report.total_bytes = sum(entry.get("size", 0) for entry in self._walk(root, status))
        self._channel.send(kind=kind, name=name, total_bytes=report.total_bytes, is_nested=report.is_nested)
        report.is_nested = bool(self._channel.receive()["is_nested"])
        for batch in _split_batches(self._walk(root, status)):
            self._channel.send(entries=batch)
            files = [entry for entry in batch if entry["kind"] == "file"]
            for entry, state in zip(files, self._channel.receive()["states"], strict=True):
                self._send_file([*root, *_split_path(entry["path"])], entry, state)
            for entry in filter(_is_omitted, batch):
                _note_omission(report, entry)
        self._channel.send(entries=[])
        self._channel.flush()

    def _walk(self, root: Sequence[str], status: os.stat_result) -> Iterator[Message]:
        pending: list[tuple[list[str], os.stat_result]] = [([], status)]
        while pending:
            names, status = pending.pop()
            kind = _KINDS.get(stat.S_IFMT(status.st_mode), "special")
            entry: Message = {"path": "/".join(names), "kind": kind, "mode": status.st_mode & 0o777}
            with suppress(FileNotFoundError):
                if kind == "directory":
                    children = self._tree.list_directory([*root, *names])
                    pending += [([*names, name], each) for name, each in reversed(children)]
                elif kind == "symlink":
                    with self._tree.open_directory([*root, *names[:-1]]) as parent:
                        entry["target"] = os.readlink(names[-1], dir_fd=parent)
                elif kind == "file":
                    entry |= {"size": status.st_size, "mtime_ns": status.st_mtime_ns}
                yield entry

    def _send_file(self, names: Sequence[str], entry: Message, state: Message) -> None:
        with ExitStack() as files:
            try:
                descriptor = files.enter_context(self._tree.open_file(names))
            except FileNotFoundError:
                self._channel.send(offset=0)
                return self._end_file(entry, None)
            if state.get("sha256") and _hash_file(descriptor).hexdigest() == state["sha256"]:
                self._channel.send(offset=None)
                self._report.equal_files += 1
                return self._advance(entry["size"])
            offset = max(0, min(int(state.get("partial_bytes", 0)), entry["size"]))
            if (digest := _hash_file(descriptor, offset)).hexdigest() != state.get("partial_sha256"):
                offset, digest = os.lseek(descriptor, 0, os.SEEK_SET), hashlib.sha256()
            self._channel.send(offset=offset)
            self._advance(offset)
            while data := os.read(descriptor, min(_CHUNK_BYTES, entry["size"] - offset)):
                digest.update(data)
                self._channel.send_frame(DATA, data)
                offset += len(data)
                self._report.sent_bytes += len(data)
                self._advance(len(data))
            status = os.fstat(descriptor)
        is_stable = (offset, status.st_size, status.st_mtime_ns) == (entry["size"], entry["size"], entry["mtime_ns"])
        return self._end_file(entry, digest.hexdigest() if is_stable else None)

    def _end_file(self, entry: Message, sha256: str | None) -> None:
        self._channel.send(sha256=sha256)
        _note_file(self._report, entry, is_copied=bool(sha256))

    def _advance(self, size: int) -> None:
        self._report.done_bytes += size
        self._on_progress()


class Receiver:
    """The end that writes. It deletes nothing, and replaces only files and links."""

    def __init__(
        self, channel: Channel, tree: Tree, report: Report, on_progress: Callable[[], None] = lambda: None
    ) -> None:
        self._channel, self._tree, self._report, self._on_progress = channel, tree, report, on_progress

    def receive(self, path: str, name: str | None = None) -> None:
        """Receive a file or directory at a path, or in it if it is a directory. `name` overrides the sender's."""
        opening, target, report = self._channel.receive(), self._tree.resolve(path), self._report
        if name is None:
            name, report.is_nested = opening["name"], opening["is_nested"]
        if opening["kind"] not in ("file", "directory"):
            raise ValueError("the source is neither a file nor a directory")
        report.total_bytes, is_directory = int(opening["total_bytes"]), opening["kind"] == "directory"
        # It marks a directory that this copy has created. A repetition continues it, instead of going into it.
        marker = _name_partial(f"/{name}")
        is_existing = bool((status := self._tree.stat(target)) and stat.S_ISDIR(status.st_mode))
        if report.is_nested is None and is_directory:
            report.is_nested = bool(name) and is_existing and not self._tree.stat([*target, marker])
        elif report.is_nested is None:
            report.is_nested = is_existing or path.endswith(("/", "/."))
        if report.is_nested:
            target += _split_path(name or "/", count=1)
        self._channel.send(is_nested=report.is_nested)
        is_marked = is_directory and bool(name) and not report.is_nested
        while entries := self._channel.receive()["entries"]:
            with ExitStack() as files:
                prepared = []
                for entry in entries:
                    if (entry["kind"] != opening["kind"]) if entry["path"] == "" else not is_directory:
                        raise ValueError("the entry is not part of the source")
                    prepared += self._prepare([*target, *_split_path(entry["path"])], entry, files)
                    if is_marked and not entry["path"]:
                        with self._tree.open_directory(target) as parent, _open(parent, marker, os.O_CREAT):
                            pass
                self._channel.send(states=[state for _, _, state, _ in prepared])
                for names, entry, _, partial in prepared:
                    self._receive_file(names, entry, partial)
        if is_marked and not report.changed:
            with suppress(FileNotFoundError), self._tree.open_directory(target) as parent:
                os.unlink(marker, dir_fd=parent)

    def _prepare(
        self, names: list[str], entry: Message, files: ExitStack
    ) -> list[tuple[list[str], Message, Message, _PartialFile | None]]:
        """Create a directory or a link. For a file, return its names, its entry, its state and its partial file."""
        if _is_omitted(entry):
            _note_omission(self._report, entry)
            return []
        status, kind = self._tree.stat(names), entry["kind"]
        if status and stat.S_ISDIR(status.st_mode) != (kind == "directory"):
            problem = "is not a directory" if kind == "directory" else "is a directory"
            raise TransferError("invalid", f"{entry['path'] or names[-1]} exists at the destination, and {problem}")
        with self._tree.open_directory(names[:-1], create=not entry["path"]) as parent:
            if kind == "directory" and not status:
                self._tree.create_directory(parent, names[-1], entry["mode"])
            elif kind == "symlink":
                self._tree.create_link(parent, names[-1], entry["target"])
            if kind != "file":
                return []
            state: Message = {}
            partial = None
            if status and stat.S_ISREG(status.st_mode) and status.st_size == entry["size"]:
                with self._tree.open_file(names) as descriptor:
                    state["sha256"] = _hash_file(descriptor).hexdigest()
            if os.access(_name_partial(names[-1]), os.F_OK, dir_fd=parent):
                files.callback(os.close, parent := os.dup(parent))
                partial = _PartialFile(self._tree, parent, names[-1], files)
                state |= {"partial_bytes": partial.size, "partial_sha256": partial.digest.hexdigest()}
        return [(names, entry, state, partial)]

    def _receive_file(self, names: list[str], entry: Message, partial: _PartialFile | None) -> None:
        offset = self._channel.receive()["offset"]
        with self._tree.open_directory(names[:-1]) as parent, ExitStack() as files:
            if offset is None:
                if partial:
                    partial.discard()
                with self._tree.open_file(names) as descriptor:
                    if ((status := os.fstat(descriptor)).st_mode ^ entry["mode"]) & stat.S_IXUSR:
                        self._tree.set_access(descriptor, parent, entry["mode"], status)
                self._report.equal_files += 1
                return self._advance(entry["size"])
            partial = partial or _PartialFile(self._tree, parent, names[-1], files)
            if offset != partial.size:
                partial.restart()
            self._advance(partial.size)
            with _discard_if_full(partial):
                if entry["size"] > _CHUNK_BYTES:
                    _require_space(parent, entry["size"] - partial.size)
                while (frame := self._channel.receive_frame())[0] == DATA:
                    if partial.size + len(frame[1]) > entry["size"]:
                        raise ValueError("the file is too long")
                    partial.write(frame[1])
                    self._report.sent_bytes += len(frame[1])
                    self._advance(len(frame[1]))
                sha256 = json.loads(frame[1])["sha256"]
                if sha256 == partial.digest.hexdigest():
                    partial.commit(entry["mode"], entry["mtime_ns"])
                else:
                    partial.discard()
            if sha256 not in (None, partial.digest.hexdigest()):
                raise TransferError("io", f"the SHA-256 of {names[-1]} does not match")
        return _note_file(self._report, entry, is_copied=bool(sha256))

    def _advance(self, size: int) -> None:
        self._report.done_bytes += size
        self._on_progress()


@contextmanager
def translate_errors() -> Iterator[None]:
    """Raise `TransferError` for an error of the file system, and for what is malformed in the other end's frames."""
    try:
        yield
    except OSError as error:
        kinds = dict.fromkeys((errno.ENOSPC, errno.EDQUOT), "space") | {errno.ENOENT: "missing", errno.EIO: "io"}
        kinds |= dict.fromkeys((errno.ENOTDIR, errno.EISDIR, errno.ELOOP, errno.ENAMETOOLONG), "invalid")
        message = ": ".join(str(part) for part in (error.filename2 or error.filename, error.strerror) if part)
        raise TransferError(kinds.get(error.errno or 0, "refused"), message) from error
    except _MALFORMED as error:
        raise TransferError("refused", f"the other end has sent something malformed ({error!a:.100})") from error


def _list(channel: Channel, tree: Tree, path: str) -> Message:
    """Write the first entries of a directory as a JSON array, and return the number of all."""
    found = tree.list_directory(tree.resolve(path))
    files = [
        {
            "name": os.fsencode(name).decode(errors="replace"),
            "type": _KINDS.get(stat.S_IFMT(status.st_mode), "special"),
            "size_bytes": status.st_size if stat.S_ISREG(status.st_mode) else 0,
        }
        for name, status in found[:MAX_LISTED_FILES]
    ]
    encoded = json.dumps(files).encode()
    for start in range(0, len(encoded), _CHUNK_BYTES):
        channel.send_frame(DATA, encoded[start : start + _CHUNK_BYTES])
    return {"count": len(found)}


def _read(channel: Channel, tree: Tree, path: str) -> Message:
    """Write the content of a file."""
    with tree.open_file(tree.resolve(path)) as descriptor:
        before = os.fstat(descriptor)
        while data := os.read(descriptor, _CHUNK_BYTES):
            channel.send_frame(DATA, data)
        if os.fstat(descriptor).st_mtime_ns != before.st_mtime_ns:
            raise TransferError("io", f"{path} changed while it was read")
    return {}


def _write(channel: Channel, tree: Tree, path: str) -> Message:
    """Store the input as a file, and return its size and its SHA-256."""
    names = tree.resolve(path)
    if path.endswith("/") or ((status := tree.stat(names)) and stat.S_ISDIR(status.st_mode)):
        raise TransferError("invalid", f"{path} is a directory")
    with tree.open_directory(names[:-1], create=True) as parent, ExitStack() as files:
        (partial := _PartialFile(tree, parent, names[-1], files)).restart()
        try:
            while (frame := channel.receive_frame())[0] != END:
                partial.write(frame[1])
            partial.commit(status.st_mode if status else 0o644, None)
        except (OSError, TransferError):
            partial.discard()
            raise
    return {"size_bytes": partial.size, "sha256": partial.digest.hexdigest()}


def _check(channel: Channel, tree: Tree, path: str) -> Message:
    """Return whether a file has the size and the checksum in the input, and how much of it has been received."""
    names, wanted = tree.resolve(path), json.loads(channel.receive_frame()[1])
    partial, is_complete = tree.stat([*names[:-1], _name_partial(names[-1])]), False
    if (status := tree.stat(names)) and status.st_size == wanted["size_bytes"]:
        with tree.open_file(names) as descriptor:
            is_complete = _has_checksum(descriptor, wanted["checksum"])
    return {"is_complete": is_complete, "partial_bytes": partial.st_size if partial else 0}


def _append(channel: Channel, tree: Tree, path: str) -> Message:
    """Continue a file from an offset. The first frame has that, its size and its checksum; the rest is content."""
    names, wanted = tree.resolve(path), json.loads(channel.receive_frame()[1])
    with tree.open_directory(names[:-1], create=True) as parent, ExitStack() as files:
        partial = _PartialFile(tree, parent, names[-1], files)
        if not wanted["offset"]:
            partial.restart()
        if partial.size != wanted["offset"]:
            raise TransferError("io", f"another transfer has written {path}")
        with _discard_if_full(partial):
            _require_space(parent, wanted["size_bytes"] - partial.size)
            while partial.size <= wanted["size_bytes"] and (frame := channel.receive_frame())[0] != END:
                partial.write(frame[1])
            if partial.size < wanted["size_bytes"]:
                raise TransferError("io", f"{path} is incomplete")
            if not partial.has_checksum(wanted["checksum"]):
                partial.discard()
                raise TransferError("refused", f"the checksum of {path} does not match")
            partial.commit(0o644, None)
    return {}


def _prune(channel: Channel, tree: Tree, path: str) -> Message:
    """Delete all but the regular files whose paths are in the input, and what has been received of them."""
    files = {tuple(_split_path(each)) for each in json.loads(channel.receive_frame()[1])}
    files |= {(*names[:-1], _name_partial(names[-1])) for names in files}
    directories = {names[:length] for names in files for length in range(len(names))}
    root, pending = tree.resolve(path), list[tuple[str, ...]]([()])
    while pending:
        with tree.open_directory([*root, *(names := pending.pop())]) as parent, _open(parent, ".", os.O_RDONLY) as fd:
            for name in set(os.listdir(fd)) - {"lost+found"}:
                mode = os.lstat(name, dir_fd=fd).st_mode
                if stat.S_ISDIR(mode) and (*names, name) in directories:
                    pending.append((*names, name))
                elif stat.S_ISDIR(mode):
                    shutil.rmtree(name, dir_fd=fd)
                elif not (stat.S_ISREG(mode) and (*names, name) in files):
                    os.unlink(name, dir_fd=fd)
    return {}


def _send(channel: Channel, tree: Tree, path: str) -> Message:
    Sender(channel, tree, Report()).send(path, "")
    return {}


def _receive(channel: Channel, tree: Tree, path: str) -> Message:
    Receiver(channel, tree, Report()).receive(path)
    return {}


def _split_path(path: str, count: int | None = None) -> list[str]:
    """Return the names in the path of an entry. Raises `ValueError` unless it stays in the copy."""
    names = path.split("/") if path != "" else []
    if count not in (None, len(names)) or any(n in ("", ".", "..") or n.startswith(PARTIAL_PREFIX) for n in names):
        raise ValueError(f"invalid path {path}")
    return names


def _is_omitted(entry: Message) -> bool:
    """Return whether an entry is a special file, or a link that might leave the copy.

    A link may ascend only at its start: after another link, `..` could lead anywhere.
    """
    if entry["kind"] != "symlink":
        return entry["kind"] not in ("file", "directory")
    names = [name for name in entry["target"].split("/") if name not in ("", ".")]
    ascents = names.count("..")
    return bool(entry["target"].startswith("/") or ".." in names[ascents:] or ascents > entry["path"].count("/"))


def _note_omission(report: Report, entry: Message) -> None:
    report.omitted_count += 1
    report.omitted = [*report.omitted, str(entry["path"])][:_MAX_NAMED_PATHS]


def _note_file(report: Report, entry: Message, *, is_copied: bool) -> None:
    report.copied_files += is_copied
    if not is_copied:
        report.changed = [*report.changed, entry["path"]][:_MAX_NAMED_PATHS]


def _split_batches(entries: Iterator[Message]) -> Iterator[list[Message]]:
    batch: list[Message] = []
    chars = size = 0
    for entry in entries:
        batch.append(entry)
        chars, size = chars + len(json.dumps(entry)), size + entry.get("size", 0)
        if len(batch) >= _BATCH_ENTRIES or chars >= _BATCH_CHARS or size >= _BATCH_BYTES:
            yield batch
            batch, chars, size = [], 0, 0
    if batch:
        yield batch


def _name_partial(name: str) -> str:
    return PARTIAL_PREFIX + hashlib.sha256(os.fsencode(name)).hexdigest()[:32]


@contextmanager
def _open(parent: int, name: str, flags: int) -> Iterator[int]:
    descriptor = os.open(name, flags | _OPEN_FLAGS, 0o600, dir_fd=parent)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def _hash_file(descriptor: int, size: int = sys.maxsize) -> "hashlib._Hash":
    """Return the SHA-256 of the first `size` bytes of a file, whose position is then after them."""
    digest = hashlib.sha256()
    os.lseek(descriptor, 0, os.SEEK_SET)
    while data := os.read(descriptor, min(_CHUNK_BYTES, size)):
        digest.update(data)
        size -= len(data)
    return digest


def _has_checksum(descriptor: int, checksum: str) -> bool:
    """Return whether a file has a SHA-256, or the ID of a blob in Git."""
    if len(checksum) != _GIT_ID_DIGITS:
        return _hash_file(descriptor).hexdigest() == checksum
    digest = hashlib.sha1(b"blob %d\0" % os.fstat(descriptor).st_size, usedforsecurity=False)
    os.lseek(descriptor, 0, os.SEEK_SET)
    while data := os.read(descriptor, _CHUNK_BYTES):
        digest.update(data)
    return digest.hexdigest() == checksum


def _require_space(directory: int, size: int) -> None:
    space = os.fstatvfs(directory)
    if space.f_blocks and size > space.f_bavail * space.f_frsize:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


@contextmanager
def _discard_if_full(partial: _PartialFile) -> Iterator[None]:
    """Give the space back, because programs may need the same disk."""
    try:
        yield
    except OSError as error:
        if error.errno in (errno.ENOSPC, errno.EDQUOT):
            partial.discard()
        raise


def _write_output(data: bytes) -> None:
    sys.stdout.buffer.write(data)
    sys.stdout.buffer.flush()


def _send_keepalives(channel: Channel, stopped: threading.Event, *, has_client: bool) -> None:
    # A client that is busy with its own files does not read, and must not be sent more than it can buffer.
    while not stopped.wait(_KEEPALIVE_INTERVAL_S):
        if not (has_client and channel.is_waiting):
            channel.send_frame(KEEPALIVE)
            channel.flush()


def main(command: str, root: str, path: str) -> None:
    """Run a command. A failure becomes a result with `error` and `message`, as in `TransferError`."""
    commands = {"list": _list, "read": _read, "write": _write, "send": _send, "receive": _receive}
    commands |= {"check": _check, "append": _append, "prune": _prune}
    channel, stopped = Channel(lambda: os.read(0, _CHUNK_BYTES), _write_output), threading.Event()
    options = {"has_client": command in ("send", "receive")}
    threading.Thread(target=_send_keepalives, args=(channel, stopped), kwargs=options, daemon=True).start()
    try:
        with translate_errors():
            result = commands[command](channel, Tree(root, is_volume=True), path)
    except TransferError as error:
        result = {"error": error.kind, "message": os.fsencode(error.message).decode(errors="replace")}
    stopped.set()
    channel.send_frame(RESULT, json.dumps(result).encode())
    channel.flush()
    while os.read(0, MAX_FRAME_BYTES):
        continue


if __name__ == "__main__":
    main(*sys.argv[1:])
