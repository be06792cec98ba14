"""The program that runs in a volume helper: `agent.py COMMAND STATE_DIRECTORY ROOT…`.

It imports only the standard library, because it is copied into a stock Python image. Each root is a mounted volume.

Both stdin and stdout carry *frames*: a type byte, a 32-bit length and that much data. The input ends with an `END`
frame, and the output with a `RESULT` frame of JSON. The program then waits for its stdin to close, because an engine
may drop the unread output of a process that has exited. A truncated stream is therefore never taken for a whole one.

A copy transfers only the changed blocks. The target's `index` goes to the source's `load`, and the source's `send`
goes to the target's `receive`. Every pass reads all data, because file times miss writes through a memory mapping.

A *mirror* is such a copy between the roots of one helper. It skips a file if `_find_cutoff_ns` shows that to be safe.

An agent that is not root owns everything that it writes, so a copy to it neither keeps nor compares owners.
"""

import ctypes
import errno
import fcntl
import filecmp
import hashlib
import json
import os
import shutil
import sqlite3
import stat
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, suppress
from itertools import groupby
from pathlib import Path
from typing import Any

FRAME_HEADER = struct.Struct(">cL")
DATA, END, RESULT, KEEPALIVE = b"d", b"e", b"r", b"k"
MAX_FRAME_BYTES = 1 << 20

_KEEPALIVE_INTERVAL_S = 5.0
_MESSAGE_HEADER = struct.Struct(">LL")
_BLOCK_BYTES = 16 << 10
_SEGMENT_BYTES = 256 * _BLOCK_BYTES
# Small enough for the processor's cache, and for the allocator to reuse the memory.
_COMPARED_BYTES = 4 * _BLOCK_BYTES
_DIGEST_BYTES = 16
_ZERO_BLOCK, _ZERO_DIGEST = bytes(_BLOCK_BYTES), bytes(_DIGEST_BYTES)
_ZERO_SEGMENT_DIGESTS = _ZERO_DIGEST * (_SEGMENT_BYTES // _BLOCK_BYTES)
# The other namespaces belong to the host's security modules, or need capabilities that a helper lacks.
_ATTRIBUTE_PREFIXES = ("user.", "system.posix_acl_")
_KINDS = {stat.S_IFDIR: "directory", stat.S_IFREG: "file", stat.S_IFLNK: "symlink", stat.S_IFIFO: "fifo"}
# What a running program causes by removing or replacing a file during a pass.
_RACES = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.EINVAL, errno.ENODATA, errno.ESTALE)
# These update a file's change time at the first write to a mapped page after that page was flushed.
_TRACKING_FILE_SYSTEMS = ("ext4", "xfs", "btrfs")
# Far longer than the granularity of file times, and than one write call, which sets them when it begins.
_SETTLING_NS = 10 * 10**9
_MAX_RESERVED_BYTES = 1 << 30
# https://www.sqlite.org/fileformat.html
_SQLITE_HEADER, _SQLITE_JOURNALS = b"SQLite format 3\0", ("-journal", "-wal")
_MAX_FINDINGS, _MAX_FINDING_CHARS = 10, 400
_INDEX_SCHEMA = """
PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF;
CREATE TABLE IF NOT EXISTS segments (path BLOB, start INTEGER, digests BLOB, PRIMARY KEY (path, start));
CREATE TABLE IF NOT EXISTS files (path BLOB PRIMARY KEY, version TEXT, pass INTEGER) WITHOUT ROWID;
"""
# The path of no entry. In an index, it says that the target cannot set owners.
_UNPRIVILEGED_MARKER = "unprivileged"
_TAR = ("tar", "--numeric-owner", "--acls", "--xattrs", "--xattrs-include=user.*", "--file=-")

Entry = dict[str, Any]
"""A directory, file or link. `path` starts with the number of its root."""


class RefusalError(Exception):
    """A failure that a retry would not fix."""


class Channel:
    """The framed stdin and stdout, and messages of a JSON header and a payload on top of them."""

    def __init__(self) -> None:
        self._input, self._output = bytearray(), bytearray()
        self._has_ended = False
        self._lock = threading.Lock()

    def send_frame(self, kind: bytes, data: bytes | bytearray = b"") -> None:
        """Write one frame at once."""
        with self._lock:
            sys.stdout.buffer.write(FRAME_HEADER.pack(kind, len(data)) + data)
            sys.stdout.buffer.flush()

    def write(self, data: bytes) -> None:
        """Buffer output data, and send the frames that are full."""
        self._output += data
        while len(self._output) >= MAX_FRAME_BYTES:
            self.send_frame(DATA, self._output[:MAX_FRAME_BYTES])
            del self._output[:MAX_FRAME_BYTES]

    def finish(self, result: dict[str, Any]) -> None:
        """Send the buffered data and the result."""
        self.send_frame(DATA, self._output)
        self.send_frame(RESULT, json.dumps(result).encode())

    def read(self, size: int) -> bytes:
        """Return `size` bytes of input, or fewer at its end. Raises `EOFError` if it was cut off."""
        while len(self._input) < size and not self._has_ended:
            kind, length = FRAME_HEADER.unpack(_require_size(sys.stdin.buffer.read, FRAME_HEADER.size))
            self._input += _require_size(sys.stdin.buffer.read, length)
            self._has_ended = kind == END
        data = bytes(self._input[:size])
        del self._input[:size]
        return data

    def send_message(self, header: Entry, payload: bytes = b"") -> None:
        """Write a message."""
        encoded = json.dumps(header).encode()
        self.write(_MESSAGE_HEADER.pack(len(encoded), len(payload)) + encoded + payload)

    def receive_messages(self) -> Iterator[tuple[Entry, bytes]]:
        """Yield the header and payload of each message until the input ends."""
        while sizes := self.read(_MESSAGE_HEADER.size):
            header_size, payload_size = _MESSAGE_HEADER.unpack(sizes)
            yield json.loads(_require_size(self.read, header_size)), _require_size(self.read, payload_size)


class Checksum:
    """The SHA-256 of a tree's names, content, links, owners, modes, attributes and times in whole seconds.

    Without `has_owners`, it omits what only root can set: the owners, and the metadata of the roots themselves.
    """

    def __init__(self, *, has_owners: bool) -> None:
        self._has_owners = has_owners
        self._hash = hashlib.sha256()
        self._files = self._size_bytes = 0

    def add_entry(self, entry: Entry) -> None:
        """Add the next entry of the walk."""
        fields = {key: value for key, value in entry.items() if key not in ("names", "version", "ctime_ns")}
        fields["mtime_ns"] //= 10**9
        if not self._has_owners:
            fields = fields | {"owner": None} if "/" in entry["path"] else {"path": entry["path"]}
        self._hash.update(json.dumps(fields, sort_keys=True).encode())
        self._files += entry["kind"] == "file"
        self._size_bytes += entry.get("size", 0)

    def add_segment(self, offset: int, digests: bytes) -> None:
        """Add a segment of the last entry. A hole and written zeros are the same."""
        if digests != _ZERO_SEGMENT_DIGESTS:
            self._hash.update(offset.to_bytes(8, "big") + digests)

    def summarize(self) -> dict[str, Any]:
        """Return the fields of `VolumeChecksum`."""
        return {"sha256": self._hash.hexdigest(), "files": self._files, "size_bytes": self._size_bytes}


class Agent:
    """The commands. Each returns its result."""

    def __init__(self, channel: Channel, state: Path, roots: Sequence[str]) -> None:
        self._channel = channel
        self._state = state
        self._roots = roots

    def measure(self) -> dict[str, Any]:
        """Return the bytes that the files occupy, and the least that is free for any root."""
        used = _measure_files(self._roots)
        return {"used_bytes": used, "free_bytes": min(shutil.disk_usage(root).free for root in self._roots)}

    def checksum(self) -> dict[str, Any]:
        """Read everything, and return its checksum."""
        checksum = Checksum(has_owners=_is_root())
        for entry, descriptor in walk_roots(self._roots):
            checksum.add_entry(entry)
            for offset in _list_segments(descriptor, entry.get("size", 0)):
                checksum.add_segment(offset, _hash_blocks(_read_segment(descriptor, offset, entry["size"])))
        return checksum.summarize()

    def seal(self) -> dict[str, Any]:
        """Refuse all later writes through this helper, and return the checksum."""
        with self._lock_for_writing(may_be_sealed=True):
            (self._state / "sealed").touch()
        return self.checksum()

    def index(self) -> dict[str, Any]:
        """Write the digests of all blocks. Offset -1 says that a file exists."""
        if not _is_root():
            self._channel.send_message({"path": _UNPRIVILEGED_MARKER, "offset": -1})
        for entry, descriptor in walk_roots(self._roots):
            if entry["kind"] == "file":
                self._channel.send_message({"path": entry["path"], "offset": -1})
                for offset in _list_segments(descriptor, entry["size"]):
                    digests = _hash_blocks(_read_segment(descriptor, offset, entry["size"]))
                    self._channel.send_message({"path": entry["path"], "offset": offset}, digests)
        return {}

    def load(self) -> dict[str, Any]:
        """Store the target's index for the next `send`."""
        partial = self._state / f"index.{os.getpid()}"
        with closing(sqlite3.connect(partial)) as index:
            index.executescript(_INDEX_SCHEMA)
            rows = ((os.fsencode(h["path"]), h["offset"], data) for h, data in self._channel.receive_messages())
            index.executemany("INSERT INTO segments VALUES (?, ?, ?)", rows)
            index.commit()
        partial.replace(self._state / "index")
        return {}

    def send(self) -> dict[str, Any]:
        """Write every entry, and the blocks that differ from the loaded index, which is then outdated."""
        versions, sent_bytes = hashlib.sha256(), 0
        path = (self._state / "index").replace(self._state / f"index.{os.getpid()}")
        try:
            with closing(sqlite3.connect(path)) as index:
                checksum = Checksum(has_owners=not _is_indexed(index, _UNPRIVILEGED_MARKER))
                for entry, descriptor in walk_roots(self._roots):
                    checksum.add_entry(entry)
                    versions.update(entry["version"].encode())
                    if entry["kind"] == "file":
                        sent_bytes += self._send_file(index, entry, descriptor, checksum)
                    else:
                        self._channel.send_message(entry)
        finally:
            path.unlink()
        is_stable = versions.hexdigest() == _scan_versions(self._roots)[0]
        return {"checksum": checksum.summarize(), "sent_bytes": sent_bytes, "is_stable": is_stable}

    def receive(self) -> dict[str, Any]:
        """Make the roots equal to what `send` describes, and flush them to the disk."""
        with self._lock_for_writing():
            writer = _TreeWriter(self._roots)
            for header, payload in self._channel.receive_messages():
                if "kind" in header:
                    writer.add_entry(header)
                else:
                    writer.write_data(header["offset"], payload)
            writer.finish()
            _flush(self._roots)
        return {}

    def mirror(self) -> dict[str, Any]:
        """Make the second half of the roots equal to the first, which is in use. Return a `MirrorResult`."""
        return self._mirror(_find_cutoff_ns(self._roots[: len(self._roots) // 2]))

    def finish_mirror(self) -> dict[str, Any]:
        """Run a pass of `mirror` that does not wait for the disk, because the writers are paused."""
        return self._mirror(cutoff_ns=0)

    def require_mirror(self) -> dict[str, Any]:
        """Refuse unless the last pass was complete. A mirror is not flushed, so it does not survive a reboot."""
        if not self._locate_mirror_index().exists():
            raise RefusalError("the scratch copy was interrupted")
        return {}

    def scan(self) -> dict[str, Any]:
        """Return the fields of `VolumeScan`."""
        cutoff_ns = _find_cutoff_ns(self._roots)
        versions, changed_ns = _scan_versions(self._roots)
        return {"versions": versions, "is_idle": changed_ns < cutoff_ns}

    def check_sqlite(self) -> dict[str, Any]:
        """Check each SQLite database in the first root without changing it. Return the fields of `SqliteReport`."""
        report: dict[str, Any] = {"intact": 0, "damaged": [], "skipped": []}
        for entry, descriptor in walk_roots(self._roots[:1]):
            if entry["kind"] == "file" and os.pread(descriptor, len(_SQLITE_HEADER), 0) == _SQLITE_HEADER:
                name = entry["path"].partition("/")[2]
                outcome, detail = _check_database(Path(self._roots[0], name), self._state)
                if outcome == "intact":
                    report["intact"] += 1
                elif len(report[outcome]) < _MAX_FINDINGS:
                    report[outcome].append(ascii(f"{name}: {detail}")[1:-1][:_MAX_FINDING_CHARS])
        return report

    def export(self) -> dict[str, Any]:
        """Write the first root as a POSIX tar archive. The result tells whether no file changed meanwhile."""
        options = ("--create", "--format=posix", "--sparse", "--sort=name", "--pax-option=delete=atime,delete=ctime")
        with self._start_tar(options, stdout=subprocess.PIPE) as tar:
            assert tar.stdout
            while data := tar.stdout.read(MAX_FRAME_BYTES):
                self._channel.write(data)
        # GNU tar exits with 1 if a file changed or vanished while it was read.
        return {"is_stable": self._check_tar(tar, allowed=(0, 1)) == 0}

    def extract(self) -> dict[str, Any]:
        """Replace the content of the first root with a tar archive."""
        with self._lock_for_writing():
            _clear_directory(self._roots[0])
            self._unpack()
            _flush(self._roots)
        return {}

    def merge(self) -> dict[str, Any]:
        """Add one directory or database of a container's tar archive to the first root, replacing nothing.

        A message precedes the archive. It has the container's `mount` path of the root, the `directory`, and the
        name in the root for `conflicts`: the files that differ from existing ones.
        """
        request, _ = next(self._channel.receive_messages())
        root = os.path.realpath(self._roots[0])
        staging = f"{root}/.iarnet-staging"
        with self._lock_for_writing():
            _remove(staging)
            is_empty = not os.listdir(root)
            os.mkdir(staging, 0o700)
            try:
                Agent(self._channel, self._state, [staging])._unpack()
                source, mount = staging + request["directory"], staging + request["mount"]
                if os.path.realpath(source) != source or not os.path.exists(source):
                    return {}
                if is_empty and _is_root():
                    os.chown(root, os.stat(mount).st_uid, os.stat(mount).st_gid)
                    shutil.copymode(mount, root)
                _remove_siblings(source, mount)
                if has_conflicts := _move_missing(mount, root):
                    _remove(conflicts := f"{root}/{request['conflicts']}")
                    os.rename(mount, conflicts)
                    os.chmod(conflicts, 0o700)
            finally:
                _remove(staging)
            _flush(self._roots)
        return {"has_conflicts": has_conflicts}

    def _unpack(self) -> None:
        options = ["--extract", "--same-permissions", "--ignore-zeros"]
        options.append("--same-owner" if _is_root() else "--no-same-owner")
        if not _can_change(self._roots[0]):
            options.append("--no-overwrite-dir")
        with suppress(BrokenPipeError), self._start_tar(options, stdin=subprocess.PIPE) as tar:
            assert tar.stdin
            while data := self._channel.read(MAX_FRAME_BYTES):
                tar.stdin.write(data)
        self._check_tar(tar, allowed=(0,))

    def _mirror(self, cutoff_ns: int) -> dict[str, Any]:
        sources, targets = self._roots[: len(self._roots) // 2], self._roots[len(self._roots) // 2 :]
        complete, partial = self._locate_mirror_index(), self._state / "mirror.partial"
        with self._lock_for_writing():
            if complete.exists():
                complete.replace(partial)
            else:
                partial.unlink(missing_ok=True)
                for target in targets:
                    _clear_directory(target)
                _require_space(sources, targets)
            with closing(sqlite3.connect(partial)) as index:
                copied = _MirrorPass(index, _TreeWriter(targets), cutoff_ns).copy(sources)
            partial.replace(complete)
        versions, changed_ns = _scan_versions(sources)
        return {"is_stable": copied == versions, "is_idle": copied == versions and changed_ns < cutoff_ns}

    def _locate_mirror_index(self) -> Path:
        return self._state / f"mirror.{Path('/proc/sys/kernel/random/boot_id').read_text().strip()}"

    def _send_file(self, index: sqlite3.Connection, entry: Entry, descriptor: int, checksum: Checksum) -> int:
        sent_bytes = 0
        self._channel.send_message(entry | {"is_known": _is_indexed(index, entry["path"])})
        for offset, digests, changes in _compare_segments(index, entry, descriptor):
            checksum.add_segment(offset, digests)
            for position, data in changes:
                self._channel.send_message({"offset": position}, data)
                sent_bytes += len(data)
        return sent_bytes

    def _lock_for_writing(self, *, may_be_sealed: bool = False) -> "closing[Any]":
        """Wait for an abandoned command that still writes."""
        lock = (self._state / "lock").open("w")
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not may_be_sealed and (self._state / "sealed").exists():
            raise RefusalError("the copy is complete and must not change")
        return closing(lock)

    def _start_tar(self, options: Sequence[str], **streams: Any) -> "subprocess.Popen[bytes]":
        members = ["."] if "--create" in options else []
        with (self._state / f"tar.{os.getpid()}").open("wb") as log:
            defaults: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, "stderr": log}
            return subprocess.Popen([*_TAR, *options, *members], cwd=self._roots[0], **(defaults | streams))

    def _check_tar(self, tar: "subprocess.Popen[bytes]", allowed: Sequence[int]) -> int:
        with (self._state / f"tar.{os.getpid()}").open(errors="replace") as log:
            output = log.read(1 << 16)
        if tar.wait() in allowed:
            return tar.returncode
        if os.strerror(errno.ENOSPC) in output or os.strerror(errno.EDQUOT) in output or "Wrote only" in output:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        raise RefusalError(" ".join(output.splitlines()[:3]) or f"tar exited with code {tar.returncode}")


class _TreeWriter:
    """Applies entries in the order of the walk. It writes only into directories that it has just checked."""

    def __init__(self, roots: Sequence[str]) -> None:
        self._roots = roots
        self._directories: list[Entry] = []
        self._file: tuple[Entry, int] | None = None

    def add_entry(self, entry: Entry) -> None:
        parent, _, name = entry["path"].rpartition("/")
        self._close_file()
        self._close_directories(parent)
        if name in ("", ".", "..") or (not self._directories if parent else entry["kind"] != "directory"):
            raise RefusalError(f"the stream has an invalid path: {entry['path']!r}")
        path = self._locate(entry["path"])
        if entry["kind"] == "directory":
            self._open_directory(entry, path)
        elif entry["kind"] == "file":
            if not entry["is_known"]:
                _remove(path)
            else:
                _allow_writing(path)
            creation = 0 if entry["is_known"] else os.O_CREAT | os.O_EXCL
            self._file = entry, os.open(path, os.O_RDWR | os.O_NOFOLLOW | os.O_NONBLOCK | creation, 0o600)
            if os.fstat(self._file[1]).st_size != entry["size"]:
                os.ftruncate(self._file[1], entry["size"])
        else:
            self._create_special(entry, path)

    def write_data(self, offset: int, data: bytes) -> None:
        assert self._file, "data follows the entry of its file"
        while data:
            written = os.pwrite(self._file[1], data, offset)
            offset, data = offset + written, data[written:]

    def copy_data(self, source: int) -> None:
        """Write the blocks that differ from those of a local file. Comparing is much faster than hashing."""
        assert self._file, "data follows the entry of its file"
        size, target = self._file[0]["size"], self._file[1]
        for segment in sorted({*_list_segments(source, size), *_list_segments(target, size)}):
            for offset in range(segment, min(segment + _SEGMENT_BYTES, size), _COMPARED_BYTES):
                end = min(offset + _COMPARED_BYTES, size)
                new, old = _read_segment(source, offset, end), _read_segment(target, offset, end)
                for start in range(0, len(new), _BLOCK_BYTES) if new != old else ():
                    if not old.startswith(block := new[start : start + _BLOCK_BYTES], start):
                        self.write_data(offset + start, block)

    def finish(self) -> None:
        self._close_file()
        self._close_directories("")

    def _open_directory(self, entry: Entry, path: str) -> None:
        if os.path.islink(path) or not os.path.isdir(path):
            _remove(path)
            os.mkdir(path, 0o700)
        _allow_writing(path)
        for name in set(os.listdir(path)) - set(entry.pop("names")):
            _remove(f"{path}/{name}")
        self._directories.append(entry)

    def _create_special(self, entry: Entry, path: str) -> None:
        _remove(path)
        if entry["kind"] == "hardlink":
            os.link(self._locate(entry["target"]), path, follow_symlinks=False)
            return
        if entry["kind"] == "symlink":
            os.symlink(entry["target"], path)
        else:
            os.mkfifo(path)
        _apply_metadata(path, entry)

    def _close_file(self) -> None:
        if self._file:
            (entry, descriptor), self._file = self._file, None
            os.close(descriptor)
            _apply_metadata(self._locate(entry["path"]), entry)

    def _close_directories(self, keep: str) -> None:
        while self._directories and self._directories[-1]["path"] != keep:
            entry = self._directories.pop()
            if _can_change(path := self._locate(entry["path"])) or "/" in entry["path"]:
                _apply_metadata(path, entry)

    def _locate(self, path: str) -> str:
        number, slash, rest = path.partition("/")
        return self._roots[int(number)] + slash + rest


class _MirrorPass:
    """One pass of a mirror. `index` describes the target's files as the previous pass has left them."""

    def __init__(self, index: sqlite3.Connection, writer: _TreeWriter, cutoff_ns: int) -> None:
        index.executescript(_INDEX_SCHEMA)
        self._index = index
        self._writer = writer
        self._cutoff_ns = cutoff_ns
        (self._number,) = index.execute("SELECT coalesce(max(pass), 0) + 1 FROM files").fetchone()

    def copy(self, roots: Sequence[str]) -> str:
        """Copy what has changed. Return the digest of the versions that were read."""
        versions = hashlib.sha256()
        for entry, descriptor in walk_roots(roots):
            versions.update(entry["version"].encode())
            if entry["kind"] == "file":
                self._copy_file(entry, descriptor)
            else:
                self._writer.add_entry(entry)
        self._writer.finish()
        self._index.execute("DELETE FROM files WHERE pass < ?", (self._number,))
        self._index.commit()
        return versions.hexdigest()

    def _copy_file(self, entry: Entry, descriptor: int) -> None:
        path, execute = os.fsencode(entry["path"]), self._index.execute
        row = execute("SELECT version FROM files WHERE path = ?", (path,)).fetchone()
        is_unchanged = row == (entry["version"],)
        # A version is recorded only if any later write is certain to change it.
        version = entry["version"] if is_unchanged or entry["ctime_ns"] < self._cutoff_ns else ""
        execute("REPLACE INTO files VALUES (?, ?, ?)", (path, version, self._number))
        if is_unchanged:
            return
        self._writer.add_entry(entry | {"is_known": bool(row)})
        self._writer.copy_data(descriptor)


def walk_roots(roots: Sequence[str]) -> Iterator[tuple[Entry, int]]:
    """Yield all entries, parents first and sorted by name, each file with a descriptor that is open until the next.

    Sockets are left out, and so is whatever vanishes meanwhile.

    Raises:
        RefusalError: There is a device file, which no helper could create.
    """
    links: dict[tuple[int, int], str] = {}
    pending = [iter([(root, str(number)) for number, root in enumerate(roots)])]
    while pending:
        if (current := next(pending[-1], None)) is None:
            pending.pop()
            continue
        location, path = current
        descriptor = -1
        try:
            try:
                if stat.S_ISREG((status := os.lstat(location)).st_mode):
                    descriptor = os.open(location, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
                    status = os.fstat(descriptor)
                entry = _describe(location, path, status, links)
            except OSError as error:
                if error.errno not in _RACES or "/" not in path:
                    raise
                continue
            if entry:
                pending.append(_list_children(location, path, entry.get("names", ())))
                yield entry, descriptor
        finally:
            if descriptor >= 0:
                os.close(descriptor)


def _scan_versions(roots: Sequence[str]) -> tuple[str, int]:
    """Return a digest of the versions of all entries, and the latest of their change times in nanoseconds."""
    versions, changed_ns = hashlib.sha256(), 0
    for entry, _ in walk_roots(roots):
        versions.update(entry["version"].encode())
        changed_ns = max(changed_ns, entry["ctime_ns"])
    return versions.hexdigest(), changed_ns


def _find_cutoff_ns(roots: Sequence[str]) -> int:
    """Return a time such that a file with an earlier change time gets a new one at its next write, or else 0.

    Writes to a mapped page that is already dirty change no time, so all pages are flushed first (see mmap(2)).
    """
    mounts = (line.split() for line in Path("/proc/self/mounts").read_text(errors="replace").splitlines())
    types = {fields[1]: fields[2] for fields in mounts}
    if not all(types.get(root) in _TRACKING_FILE_SYSTEMS for root in roots):
        return 0
    cutoff_ns = time.time_ns() - _SETTLING_NS
    _flush(roots)
    return cutoff_ns


def _flush(roots: Sequence[str]) -> None:
    for root in roots:
        descriptor = os.open(root, os.O_RDONLY)
        if ctypes.CDLL(None, use_errno=True).syncfs(descriptor):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
        os.close(descriptor)


def _measure_files(roots: Sequence[str]) -> int:
    return sum(os.fstat(file).st_blocks * 512 for entry, file in walk_roots(roots) if entry["kind"] == "file")


def _require_space(sources: Sequence[str], targets: Sequence[str]) -> None:
    needed: dict[int, int] = {}
    for source, target in zip(sources, targets, strict=True):
        device = os.stat(target).st_dev
        needed[device] = needed.get(device, 0) + _measure_files([source])
        _require_free_bytes(target, needed[device])


def _require_free_bytes(directory: str, size: int) -> None:
    """Raise ENOSPC unless a reserve would remain, because applications may write to the same disk."""
    usage = shutil.disk_usage(directory)
    if size + min(usage.total // 20, _MAX_RESERVED_BYTES) > usage.free:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


def _check_database(path: Path, state: Path) -> tuple[str, str]:
    """Return whether a SQLite database is `intact`, `damaged` or `skipped`, and why."""
    journals = [each for suffix in _SQLITE_JOURNALS if os.path.isfile(each := f"{path}{suffix}")]
    try:
        with tempfile.TemporaryDirectory(dir=state) as directory:
            uri = f"{path.as_uri()}?immutable=1"
            if any(map(os.path.getsize, journals)):  # their recovery writes, so it gets a copy
                files = [str(path), *journals]
                _require_free_bytes(directory, sum(map(os.path.getsize, files)))
                for each in files:
                    shutil.copyfile(each, Path(directory, os.path.basename(each)))
                uri = Path(directory, path.name).as_uri()
            with closing(sqlite3.connect(uri, uri=True)) as database:
                database.executescript("PRAGMA cell_size_check = ON; PRAGMA ignore_check_constraints = ON")
                (result,) = database.execute("PRAGMA integrity_check(1)").fetchone()
    except (sqlite3.Error, OSError, UnicodeError) as error:
        # Any other error may be due to a missing extension, encryption or the syntax of a newer version.
        return "damaged" if "disk image is malformed" in str(error) else "skipped", str(error)
    return "intact" if result == "ok" else "damaged", result.splitlines()[-1]


def _compare_segments(
    index: sqlite3.Connection, entry: Entry, descriptor: int
) -> Iterator[tuple[int, bytes, list[tuple[int, bytes]]]]:
    """Yield each segment's offset and digests, with the offset and data of each range that differs from the index."""
    path, size = os.fsencode(entry["path"]), entry["size"]
    known = index.execute("SELECT start FROM segments WHERE path = ? AND start >= 0 AND start < ?", (path, size))
    for offset in sorted({*_list_segments(descriptor, size), *(start for (start,) in known)}):
        data = _read_segment(descriptor, offset, size)
        digests = _hash_blocks(data)
        row = index.execute("SELECT digests FROM segments WHERE path = ? AND start = ?", (path, offset)).fetchone()
        ranges = _list_changed_ranges(digests, row[0] if row else _ZERO_SEGMENT_DIGESTS)
        yield offset, digests, [(offset + start, data[start:end]) for start, end in ranges if start < len(data)]


def _list_children(location: str, path: str, names: Sequence[str]) -> Iterator[tuple[str, str]]:
    return ((f"{location}/{name}", f"{path}/{name}") for name in names)


def _describe(location: str, path: str, status: os.stat_result, links: dict[tuple[int, int], str]) -> Entry | None:
    if stat.S_ISSOCK(status.st_mode):
        return None
    if (kind := _KINDS.get(stat.S_IFMT(status.st_mode))) is None:
        raise RefusalError(f"{path.partition('/')[2]!r} is a device file, which cannot be copied")
    entry: Entry = {
        "path": path,
        "kind": kind,
        "mode": stat.S_IMODE(status.st_mode),
        "owner": (status.st_uid, status.st_gid),
        "mtime_ns": status.st_mtime_ns,
        "ctime_ns": status.st_ctime_ns,
        "attributes": {
            name: os.getxattr(location, name, follow_symlinks=False).hex() for name in _list_attributes(location)
        },
        "version": f"{status.st_ino} {status.st_size} {status.st_ctime_ns};",
    }
    if kind == "directory":
        with os.scandir(location) as children:
            names = [child.name for child in children if not _is_socket(child)]
        return entry | {"names": sorted(names, key=os.fsencode)}
    if kind == "symlink":
        entry["target"] = os.readlink(location)
    if status.st_nlink > 1 and (first := links.setdefault((status.st_dev, status.st_ino), path)) != path:
        return entry | {"kind": "hardlink", "target": first}
    return entry | {"size": status.st_size} if kind == "file" else entry


def _is_socket(child: "os.DirEntry[str]") -> bool:
    is_ordinary = child.is_file(follow_symlinks=False) or child.is_dir(follow_symlinks=False) or child.is_symlink()
    return not is_ordinary and Path(child.path).is_socket()


def _list_attributes(location: str) -> list[str]:
    """Return the names of the extended attributes that are copied."""
    try:
        return [
            name for name in os.listxattr(location, follow_symlinks=False) if name.startswith(_ATTRIBUTE_PREFIXES)
        ]
    except OSError as error:
        if error.errno != errno.ENOTSUP:
            raise
        return []


def _list_segments(descriptor: int, size: int) -> Iterator[int]:
    """Yield the offsets of the segments that are not entirely holes."""
    offset = 0
    while offset < size:
        try:
            offset = os.lseek(descriptor, offset, os.SEEK_DATA) // _SEGMENT_BYTES * _SEGMENT_BYTES
        except OSError as error:
            if error.errno != errno.ENXIO:
                raise
            return
        if offset < size:
            yield offset
        offset += _SEGMENT_BYTES


def _read_segment(descriptor: int, offset: int, size: int) -> bytes:
    """Read a segment. A file that has shrunk meanwhile is padded with zeros."""
    length, data = min(_SEGMENT_BYTES, size - offset), b""
    while len(data) < length and (more := os.pread(descriptor, length - len(data), offset + len(data))):
        data += more
    return data.ljust(length, b"\0")


def _hash_blocks(data: bytes) -> bytes:
    """Return the digests of all blocks of a segment. Those of zeros, and those past its end, are zero."""
    view = memoryview(data)
    blocks = (view[start : start + _BLOCK_BYTES] for start in range(0, len(data), _BLOCK_BYTES))
    digests = (
        _ZERO_DIGEST if _ZERO_BLOCK.startswith(block) else hashlib.sha256(block).digest()[:_DIGEST_BYTES]
        for block in blocks
    )
    return b"".join(digests).ljust(len(_ZERO_SEGMENT_DIGESTS), b"\0")


def _list_changed_ranges(new: bytes, old: bytes) -> Iterator[tuple[int, int]]:
    """Yield the byte ranges of a segment in which two results of `_hash_blocks` differ."""
    starts = range(0, len(new), _DIGEST_BYTES) if new != old else ()
    position = 0
    for differs, run in groupby(new[at : at + _DIGEST_BYTES] != old[at : at + _DIGEST_BYTES] for at in starts):
        start, position = position, position + len(list(run)) * _BLOCK_BYTES
        if differs:
            yield start, position


def _apply_metadata(path: str, entry: Entry) -> None:
    # The owner comes first, because changing it clears the set-user-ID bit.
    os.chown(path, *(entry["owner"] if _is_root() else (-1, os.getegid())), follow_symlinks=False)
    if entry["kind"] != "symlink":
        for name in set(_list_attributes(path)) - entry["attributes"].keys():
            os.removexattr(path, name)
        # An ACL comes last, because it may take away the permission to set the others.
        for name, value in sorted(entry["attributes"].items(), reverse=True):
            os.setxattr(path, name, bytes.fromhex(value))
        os.chmod(path, entry["mode"])
    os.utime(path, ns=(entry["mtime_ns"], entry["mtime_ns"]), follow_symlinks=False)


def _is_root() -> bool:
    return os.geteuid() == 0


def _can_change(path: str) -> bool:
    """Return whether the metadata of a path can be set. A root that the kubelet has created belongs to root."""
    return _is_root() or os.lstat(path).st_uid == os.geteuid()


def _allow_writing(path: str) -> None:
    """Give the owner of a read-only file or directory the access that root always has."""
    if not _is_root() and _can_change(path) and not stat.S_ISLNK(mode := os.lstat(path).st_mode):
        needed = stat.S_IRWXU if stat.S_ISDIR(mode) else stat.S_IRUSR | stat.S_IWUSR
        if mode & needed != needed:
            os.chmod(path, stat.S_IMODE(mode) | needed)


def _is_indexed(index: sqlite3.Connection, path: str) -> bool:
    query = "SELECT 1 FROM segments WHERE path = ? AND start = -1"
    return index.execute(query, (os.fsencode(path),)).fetchone() is not None


def _clear_directory(path: str) -> None:
    _allow_writing(path)
    for name in os.listdir(path):
        _remove(f"{path}/{name}")


def encode_message(header: Entry) -> bytes:
    """Return a message without a payload, as input for a command."""
    encoded = json.dumps(header).encode()
    return _MESSAGE_HEADER.pack(len(encoded), 0) + encoded


def _remove_siblings(path: str, top: str) -> None:
    """Remove everything below `top` that is neither in `path`, nor above it, nor its journal."""
    journals = {os.path.basename(path) + suffix for suffix in ("-wal", "-shm", "-journal", ".wal")}
    while len(path) > len(top):
        path, kept = os.path.split(path)
        for name in set(os.listdir(path)) - {kept, *journals}:
            _remove(f"{path}/{name}")
        journals = set()


def _move_missing(source: str, target: str) -> bool:
    """Move what `target` lacks, without following links. Return whether differing files remain in `source`."""
    for name in sorted(os.listdir(source)):
        old, new = f"{source}/{name}", f"{target}/{name}"
        database, _, suffix = name.rpartition("-")
        if database and suffix in ("wal", "shm", "journal") and os.path.lexists(f"{source}/{database}"):
            continue  # SQLite would apply this journal to another version of its database
        if not os.path.lexists(new):
            os.rename(old, new)
            continue
        kinds = {stat.S_IFMT(os.lstat(path).st_mode) for path in (old, new)}
        if (
            (kinds == {stat.S_IFDIR} and not _move_missing(old, new))
            or (kinds == {stat.S_IFREG} and filecmp.cmp(old, new, shallow=False))
            or (kinds == {stat.S_IFLNK} and os.readlink(old) == os.readlink(new))
        ):
            _remove(old)
    return bool(os.listdir(source))


def _remove(path: str) -> None:
    try:
        os.unlink(path)
    except IsADirectoryError:
        _allow_writing(path)
        for parent, directories, _ in () if _is_root() else os.walk(path):
            for name in directories:
                _allow_writing(f"{parent}/{name}")
        shutil.rmtree(path)
    except FileNotFoundError:
        return


def _require_size(read: Callable[[int], bytes], size: int) -> bytes:
    if len(data := read(size)) != size:
        raise EOFError("the input ended early")
    return data


def _send_keepalives(channel: Channel, stopped: threading.Event) -> None:
    while not stopped.wait(_KEEPALIVE_INTERVAL_S):
        channel.send_frame(KEEPALIVE)


def main(command: str, state: str, *roots: str) -> None:
    """Run a command. A failure becomes a result with `error` (`space`, `refused` or `io`) and `message`."""
    channel, stopped = Channel(), threading.Event()
    keepalives = threading.Thread(target=_send_keepalives, args=(channel, stopped))
    keepalives.start()
    try:
        result = getattr(Agent(channel, Path(state), roots), command)()
    except RefusalError as error:
        result = {"error": "refused", "message": str(error)}
    except PermissionError as error:
        result = {"error": "refused", "message": f"as user {os.geteuid()}: {ascii(str(error))[1:-1]}"}
    except (OSError, EOFError, sqlite3.Error) as error:
        is_full = isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT)
        result = {"error": "space" if is_full else "io", "message": ascii(str(error))[1:-1]}
    finally:
        stopped.set()
        keepalives.join()
    channel.finish(result)
    while sys.stdin.buffer.read(MAX_FRAME_BYTES):
        continue


if __name__ == "__main__":
    main(*sys.argv[1:])
