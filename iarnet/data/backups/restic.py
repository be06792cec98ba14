"""A restic repository, used through the `restic` program (0.14 or later) with streams only.

Each snapshot holds one file. Reference: https://restic.readthedocs.io/en/stable/075_scripting.html
"""

import asyncio
import hashlib
import json
import re
import shutil
from collections.abc import AsyncGenerator, AsyncIterable, AsyncIterator, Collection, Mapping, Sequence
from contextlib import aclosing, asynccontextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

from pydantic import AwareDatetime, BaseModel

from iarnet.errors import (
    BackupCorrupt,
    BackupError,
    BackupTargetFull,
    BackupTargetUnavailable,
    IarnetError,
    NotFound,
    PrerequisiteMissing,
    WrongBackupKey,
)
from iarnet.models.backup import StoredStream

INSTALL_HINT = (
    "Install restic 0.14 or later, for example with `apt install restic`, or set backups.restic to its path."
)

_CHUNK_BYTES = 1 << 18
_TAIL_BYTES = 1 << 16
_LOG_LINES = 8
_OPEN_TIMEOUT_S = 120.0
_EXIT_TIMEOUT_S = 10.0
_LOCK_POLL_INTERVAL_S = 2.0
_LOCKED = "already locked"
# Exit codes tell these cases apart only from restic 0.17 on. The first match counts.
_FULL = ("no space left", "disk quota exceeded", "storagefull", "quotaexceeded", "minimum free drive")
_DENIED = ("access denied", "access key", "signature", "permission denied", "read-only file system", "forbidden")
_UNREACHABLE = ("connection refused", "connection reset", "no such host", "timeout", "unreachable", "no route to")
_MISSING = ("no such file", "does not exist")
# The lines of a Go stack trace: a function and, indented below it, its file; or the heading of a goroutine.
_STACK_TRACE = re.compile(r"^(?:.*\n)?[ \t]+\S+\.(?:go|s):\d+.*$|^goroutine \d+ .*$", re.MULTILINE)


class Snapshot(BaseModel):
    """An entry of `restic snapshots`."""

    id: str
    time: AwareDatetime
    tags: tuple[str, ...]


@dataclass(frozen=True, kw_only=True)
class ResticRepository:
    """One encrypted repository.

    Every method raises `PrerequisiteMissing` without the program, and a `BackupError` if it fails.

    Attributes:
        name: Names the repository in errors.
        location: A directory, or `s3:URL`.
        credentials: Environment variables for the storage backend. restic inherits no others.
        work_dir: A directory for temporary files.
        lock_timeout_s: How long to wait for another process's lock.
    """

    name: str
    location: str
    password: str = field(repr=False)
    work_dir: Path
    credentials: Mapping[str, str] = field(default_factory=dict, repr=False)
    program: str = "restic"
    lock_timeout_s: float = 600.0

    async def open(self, *, create: bool = False) -> str:
        """Wait until the repository can be used, and return its ID. With `create`, initialize it if it is missing.

        Raises:
            NotFound: There is no repository at the location.
            WrongBackupKey: The password does not open it.
        """
        try:
            return str(json.loads(await self._run("cat", "config", timeout_s=_OPEN_TIMEOUT_S))["id"])
        except NotFound:
            if not create:
                raise
        await self._run("init", timeout_s=_OPEN_TIMEOUT_S)
        return await self.open()

    async def read_id(self) -> str:
        """Return the repository's ID without taking a lock, which a full disk has no space for."""
        return str(json.loads(await self._run("--no-lock", "cat", "config", timeout_s=_OPEN_TIMEOUT_S))["id"])

    async def write(self, path: str, data: AsyncIterable[bytes], tags: Sequence[str] = ()) -> StoredStream:
        """Store a stream as the file `path`, which has no slash, in a new snapshot.

        If `data` raises, no snapshot is made. If this process is killed, restic sees the end of its input and may
        save a truncated one, so only a snapshot that this method has returned is complete.
        """
        arguments = ["backup", "--json", "--quiet", "--host=iarnet", "--stdin", f"--stdin-filename={path}"]
        digest, size = hashlib.sha256(), 0
        async with self._start(*arguments, *(f"--tag={tag}" for tag in tags)) as (process, errors):
            assert process.stdin
            assert process.stdout
            output = asyncio.create_task(_read_tail(process.stdout))
            is_complete = True
            async for chunk in data:
                digest.update(chunk)
                size += len(chunk)
                if not (is_complete := await _send(process.stdin, chunk)):
                    break
            process.stdin.close()
            if await process.wait() or not is_complete:
                raise self._explain(await errors)
            summary = json.loads((await output).splitlines()[-1])
        if summary["total_bytes_processed"] != size:
            raise self._explain(f"restic stored {summary['total_bytes_processed']} of {size} bytes")
        return StoredStream(snapshot=summary["snapshot_id"], path=path, size_bytes=size, sha256=digest.hexdigest())

    async def read(self, stream: StoredStream) -> AsyncGenerator[bytes, None]:
        """Stream a stored file. Its last chunk is withheld until the whole file has matched its checksum.

        It takes no lock, so the caller must keep `delete` from running meanwhile.

        Raises:
            BackupCorrupt: The snapshot is missing or damaged. Earlier chunks may have been yielded.
        """
        digest, previous = hashlib.sha256(), b""
        async with self._start("--no-lock", "dump", stream.snapshot, f"/{stream.path}") as (process, errors):
            assert process.stdout
            while chunk := await process.stdout.read(_CHUNK_BYTES):
                digest.update(chunk)
                if previous:
                    yield previous
                previous = chunk
            if await process.wait():
                raise self._explain(await errors, is_reading=True)
        if digest.hexdigest() != stream.sha256:
            raise self._explain(f"{stream.path} does not match its checksum", is_reading=True)
        if previous:
            yield previous

    async def read_file(self, snapshot: str, path: str, limit: int) -> bytes:
        """Return a file of at most `limit` bytes, whose checksum is unknown. Raises as `read`."""
        content = bytearray()
        async with self._start("--no-lock", "dump", snapshot, f"/{path}") as (process, errors):
            assert process.stdout
            while chunk := await process.stdout.read(_CHUNK_BYTES):
                content += chunk
                if len(content) > limit:
                    raise self._explain(f"{path} is larger than {limit} bytes", is_reading=True)
            if await process.wait():
                raise self._explain(await errors, is_reading=True)
        return bytes(content)

    async def check(self, stream: StoredStream) -> None:
        """Read a stored file to its end. Raises as `read`."""
        async with aclosing(self.read(stream)) as chunks:
            async for _ in chunks:
                pass

    async def list_snapshots(self, tags: Collection[str]) -> list[str]:
        """Return the IDs of the snapshots that have any of the tags."""
        if not tags:
            return []
        found = json.loads(await self._run("snapshots", "--json", *(f"--tag={tag}" for tag in tags)))
        return [snapshot["id"] for snapshot in found or ()]

    async def list_tags(self, tag: str) -> dict[str, list[str]]:
        """Return all tags of the snapshots that have one tag, by ID. The repository may be read-only."""
        return {snapshot.id: [*snapshot.tags] for snapshot in reversed(await self.list_tagged(tag))}

    async def list_tagged(self, tag: str) -> list[Snapshot]:
        """Return the snapshots that have a tag, newest first. The repository may be read-only."""
        found = await self._run("--no-lock", "snapshots", "--json", f"--tag={tag}", timeout_s=_OPEN_TIMEOUT_S)
        return sorted(map(Snapshot.model_validate, json.loads(found) or ()), key=lambda each: each.time, reverse=True)

    async def delete(self, snapshots: Collection[str]) -> None:
        """Delete snapshots, and all data that no other snapshot uses. This locks the repository exclusively."""
        if snapshots:
            await self._run("forget", "--quiet", *snapshots)
        await self._run("prune", "--quiet")

    async def _run(self, *arguments: str, timeout_s: float | None = None) -> bytes:
        """Run a command and return its output, waiting for other processes' locks."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + self.lock_timeout_s
        code, output, errors = await self._run_once(arguments, timeout_s)
        while code and _LOCKED in errors:
            await self._run_once(["unlock"], _OPEN_TIMEOUT_S)  # removes only the locks of processes that have ended
            code, output, errors = await self._run_once(arguments, timeout_s)
            if not code or loop.time() >= deadline:
                break
            await asyncio.sleep(_LOCK_POLL_INTERVAL_S)
        if code:
            raise self._explain(errors)
        return output

    async def _run_once(self, arguments: Sequence[str], timeout_s: float | None) -> tuple[int, bytes, str]:
        async with self._start(*arguments) as (process, errors):
            assert process.stdout
            with suppress(TimeoutError):
                async with asyncio.timeout(timeout_s):
                    output = await process.stdout.read()
                    return await process.wait(), output, await errors
        return 1, b"", f"{await errors}\ntimeout after {timeout_s:.0f} s"

    @asynccontextmanager
    async def _start(self, *arguments: str) -> AsyncIterator[tuple[asyncio.subprocess.Process, asyncio.Task[str]]]:
        """Run restic for the duration of the block. Yield the process, and a task that returns its stderr."""
        if not (program := shutil.which(self.program)):
            raise PrerequisiteMissing(f"Cannot find {self.program}.", where="backups.restic", hint=INSTALL_HINT)
        self.work_dir.mkdir(mode=0o700, parents=True, exist_ok=True)
        environment = {"RESTIC_REPOSITORY": self.location, "RESTIC_PASSWORD": self.password}
        # Without a cache, reading a backup proves that the target has it.
        process = await asyncio.create_subprocess_exec(
            program,
            "--no-cache",
            *arguments,
            env={**self.credentials, **environment, "TMPDIR": str(self.work_dir)},
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            limit=_CHUNK_BYTES,
        )
        assert process.stdin
        assert process.stderr
        try:
            yield process, asyncio.create_task(_read_tail(process.stderr))
        finally:
            await _end_process(process, is_writing=arguments[0] == "backup")
            process.stdin.close()

    def _explain(self, errors: str, *, is_reading: bool = False) -> IarnetError:
        """Return the error that restic's messages stand for."""
        errors = _STACK_TRACE.sub("", errors)
        text, target = errors.lower(), f"backup target {self.name}"
        log = tuple(dict.fromkeys(line[:500] for line in errors.splitlines() if line.strip()))[-_LOG_LINES:]

        def build(kind: type[IarnetError], message: str, hint: str) -> IarnetError:
            return kind(message, where=self.name, hint=hint, log=log)

        if "wrong password" in text:
            hint = "Use the key with which the repository was created."
            return build(WrongBackupKey, f"The key does not open the {target}.", hint)
        if any(each in text for each in _FULL):
            hint = "Free up space there, delete older backups, or choose another target."
            return build(BackupTargetFull, f"The {target} has no space left.", hint)
        if _LOCKED in text:
            hint = "Try again when its other backups have finished."
            return build(BackupTargetUnavailable, f"The {target} is locked by another operation.", hint)
        if any(each in text for each in _DENIED):
            return build(BackupError, f"The {target} denies access.", "Check its credentials and permissions.")
        if any(each in text for each in _UNREACHABLE):
            hint = "Check its address and that it is running, then try again."
            return build(BackupTargetUnavailable, f"The {target} is unreachable.", hint)
        if "config file" in text and any(each in text for each in _MISSING):
            hint = "If it is on a separate disk, check that the disk is mounted."
            return build(NotFound, f"The {target} has no repository at {self.location}.", hint)
        if is_reading:
            hint = "Use another backup, and examine the repository with `restic check --read-data`."
            return build(BackupCorrupt, f"The backup in the {target} is damaged or incomplete.", hint)
        return build(BackupError, f"restic failed on the {target}.", "See its output for the cause.")


async def _send(stdin: asyncio.StreamWriter, chunk: bytes) -> bool:
    """Write to a process. Return False if it has exited."""
    try:
        stdin.write(chunk)
        await stdin.drain()
    except ConnectionError:
        return False
    return True


async def _read_tail(stream: asyncio.StreamReader) -> str:
    tail = b""
    while chunk := await stream.read(_TAIL_BYTES):
        tail = (tail + chunk)[-_TAIL_BYTES:]
    return tail.decode(errors="replace")


async def _end_process(process: asyncio.subprocess.Process, *, is_writing: bool) -> None:
    """Kill a process that still runs. The next command removes the lock that it leaves behind."""
    if process.returncode is not None:
        return
    with suppress(ProcessLookupError):
        process.kill()
    with suppress(TimeoutError):
        async with asyncio.timeout(_EXIT_TIMEOUT_S):
            # The wait ends only once the pipes are closed, which unread output prevents.
            if process.stdout and not is_writing:
                await process.stdout.read()
            await process.wait()
