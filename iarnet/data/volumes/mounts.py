"""Reading, writing and copying the volumes that a running helper mounts.

Names, content, holes, links, owners, modes, modification times, POSIX ACLs and `user.` attributes are preserved.
Sockets are left out. A helper that is not root owns all that it writes. Every function raises like `AgentCall.run`.
"""

import asyncio
import json
import posixpath
import zlib
from collections.abc import AsyncGenerator, AsyncIterable, AsyncIterator, Awaitable, Callable, Sequence
from contextlib import aclosing, asynccontextmanager, suppress
from dataclasses import dataclass

from iarnet.data.volumes.agent import encode_message
from iarnet.data.volumes.agent_calls import AgentCall
from iarnet.errors import Conflict
from iarnet.models.volume_helper import (
    CopyResult,
    MirrorResult,
    SqliteReport,
    VolumeChecksum,
    VolumeHelper,
    VolumeScan,
    VolumeSpace,
)
from iarnet.models.volume_transfer import FileState, StoredVolumeFile, VolumeFileList
from iarnet.providers.base import Exec, ExecSession

AGENT_PATH = "/opt/iarnet-agent.py"
AGENT_COMMAND = ("python3", "-I", "-X", "utf8", AGENT_PATH)

_STATE_DIRECTORY = "/var/tmp"
_MAX_LISTING_BYTES = 2 << 20
_PROGRESS_INTERVAL_S = 2.0


@dataclass(frozen=True)
class MountedVolumes:
    """Some or all volumes of a running helper, in the order of `keys`."""

    helper: VolumeHelper
    runner: Exec
    keys: Sequence[str]

    def select(self, *keys: str) -> "MountedVolumes":
        """Return a view of these volumes only."""
        return MountedVolumes(self.helper, self.runner, keys)

    async def export_archive(self, key: str, *, allow_changes: bool = True) -> AsyncGenerator[bytes, None]:
        """Stream a volume as a POSIX tar archive. It is complete only if the stream ends without an error.

        Raises:
            Conflict: A file changed while it was read, and `allow_changes` is not set.
        """
        call = self.select(key).prepare_call("export")
        async with aclosing(call.stream()) as chunks:
            async for chunk in chunks:
                yield chunk
        if not (allow_changes or call.result.get("is_stable")):
            hint = "Stop whatever writes to it, then try again."
            raise Conflict(f"Volume {key} changed while it was read.", where=key, hint=hint)

    async def import_archive(self, key: str, chunks: AsyncIterable[bytes]) -> None:
        """Delete all that a volume holds, extract a tar archive into it, and flush it to the disk.

        To keep the old content until the new one is complete, import into another volume and `copy_verified` it.
        """
        await self.select(key).prepare_call("extract").run(chunks)

    async def mirror(self, *, is_final: bool = False) -> MirrorResult:
        """Make the second half of the volumes equal to the first, writing only what changed since the last call.

        With `is_final`, the pass is as short as possible, and never reports the volumes as idle.
        """
        await (call := self.prepare_call("finish_mirror" if is_final else "mirror")).run()
        return call.parse_result(MirrorResult)

    async def require_mirror(self) -> None:
        """Raise `ProviderRefused` if the last `mirror` failed, or the helper's machine has restarted since."""
        await self.prepare_call("require_mirror").run()

    async def scan(self) -> VolumeScan:
        """Return the state of all files, without reading their content."""
        await (call := self.prepare_call("scan")).run()
        return call.parse_result(VolumeScan)

    async def check_sqlite(self, key: str) -> SqliteReport:
        """Run `integrity_check` on each file with a SQLite header, in a volume that is not in use."""
        await (call := self.select(key).prepare_call("check_sqlite")).run()
        return call.parse_result(SqliteReport)

    async def merge_archive(self, directory: str, chunks: AsyncIterable[bytes], *, source: str) -> str:
        """Add `directory` from a tar archive of a container's root to the helper's only volume, which holds it.

        Returns:
            The container's path of the files that differ from existing ones, named after `source`, or "" if none do.
        """
        mount = posixpath.normpath(self.helper.volumes[0].path)
        conflicts = f".iarnet-conflicts-{source}-{zlib.crc32(directory.encode()):08x}"

        async def send() -> AsyncGenerator[bytes, None]:
            yield encode_message({"mount": mount, "directory": directory, "conflicts": conflicts})
            async for chunk in chunks:
                yield chunk

        await (call := self.prepare_call("merge")).run_from(send())
        return f"{mount}/{conflicts}" if call.result.get("has_conflicts") else ""

    async def measure(self) -> VolumeSpace:
        """Return the used and the free space."""
        await (call := self.prepare_call("measure")).run()
        return call.parse_result(VolumeSpace)

    async def compute_checksum(self, *, seal: bool = False) -> VolumeChecksum:
        """Read all data and return its checksum. With `seal`, the helper refuses all writes from now on."""
        await (call := self.prepare_call("seal" if seal else "checksum")).run()
        return call.parse_result(VolumeChecksum)

    async def list_files(self, path: str) -> VolumeFileList:
        """Return the entries of a directory. This and the next five methods need the helper of a transfer."""
        call, listing = self._prepare_transfer_call("list", path), bytearray()
        async with aclosing(call.stream()) as chunks:
            async for chunk in chunks:
                if len(listing := listing + chunk) > _MAX_LISTING_BYTES:
                    break
        with suppress(ValueError, RecursionError):
            call.result["files"] = json.loads(listing)
        return call.parse_result(VolumeFileList)

    def read_file(self, path: str) -> AsyncGenerator[bytes, None]:
        """Stream a file. It is complete only if the stream ends without an error."""
        return self._prepare_transfer_call("read", path).stream()

    async def write_file(self, path: str, chunks: AsyncIterable[bytes]) -> StoredVolumeFile:
        """Store a file. An existing one is replaced only once the new one is complete."""
        await (call := self._prepare_transfer_call("write", path)).run(chunks)
        return call.parse_result(StoredVolumeFile)

    async def check_file(self, path: str, size_bytes: int, checksum: str) -> FileState:
        """Return whether a file has a size and a checksum, which is a SHA-256 or the ID of a blob in Git."""

        async def send() -> AsyncGenerator[bytes, None]:
            yield json.dumps({"size_bytes": size_bytes, "checksum": checksum}).encode()

        await (call := self._prepare_transfer_call("check", path)).run_from(send())
        return call.parse_result(FileState)

    async def append_file(
        self, path: str, size_bytes: int, checksum: str, *, offset: int, chunks: AsyncIterable[bytes]
    ) -> None:
        """Store a file from `offset`, which is 0 or what `check_file` has found. An interruption keeps its content.

        Raises:
            ProviderRefused: The checksum does not match. The content was discarded.
        """

        async def send() -> AsyncGenerator[bytes, None]:
            yield json.dumps({"size_bytes": size_bytes, "checksum": checksum, "offset": offset}).encode()
            async for chunk in chunks:
                yield chunk

        await self._prepare_transfer_call("append", path).run_from(send())

    async def prune_files(self, kept: Sequence[str]) -> None:
        """Delete everything but the regular files at these paths, and the parts of them that were transferred."""

        async def send() -> AsyncGenerator[bytes, None]:
            yield json.dumps(kept).encode()

        await self._prepare_transfer_call("prune", "").run_from(send())

    async def start_copy(self, command: str, path: str) -> ExecSession:
        """Start `send` or `receive` of `transfer_agent`, whose other end is a client."""
        return await self.runner.execute(self.helper.name, self._build_transfer_command(command, path), stdin=True)

    def prepare_call(self, command: str) -> AgentCall:
        """Return a command of the agent for these volumes, not yet started."""
        roots = (self.helper.mount_paths[key] for key in self.keys)
        argv = (*AGENT_COMMAND, command, _STATE_DIRECTORY, *roots)
        return AgentCall(self.runner, self.helper.name, argv, self.helper.provider_id)

    def _prepare_transfer_call(self, command: str, path: str) -> AgentCall:
        argv = self._build_transfer_command(command, path)
        return AgentCall(self.runner, self.helper.name, argv, self.helper.provider_id)

    def _build_transfer_command(self, command: str, path: str) -> tuple[str, ...]:
        return (*AGENT_COMMAND, command, self.helper.mount_paths[self.keys[0]], path or "/")


async def index_target(source: MountedVolumes, target: MountedVolumes) -> None:
    """Tell the source's helper which blocks the target has. This reads all of the target, and none of the source."""
    await source.prepare_call("load").run_from(target.prepare_call("index").stream())


@asynccontextmanager
async def track_progress(
    report: Callable[[int], Awaitable[object]], on_chunk: Callable[[], None]
) -> AsyncIterator[Callable[[int], None]]:
    """Yield a function that counts transferred bytes. `report` gets their sum periodically, and after a success.

    `on_chunk` is called with each count, which lets a fault be injected during the transfer.
    """
    total = 0

    def count(size: int) -> None:
        nonlocal total
        total += size
        on_chunk()

    async def report_periodically() -> None:
        while True:
            await asyncio.sleep(_PROGRESS_INTERVAL_S)
            await report(total)

    reporter = asyncio.create_task(report_periodically())
    try:
        yield count
    finally:
        reporter.cancel()
        await asyncio.gather(reporter, return_exceptions=True)
    await report(total)


async def send_changes(
    source: MountedVolumes, target: MountedVolumes, on_progress: Callable[[int], None] = lambda size: None
) -> CopyResult:
    """Make the target equal to the source, volume by volume. Each call needs an `index_target` before it.

    The source may be in use, but the copy is then inconsistent. `on_progress` gets the size of each relayed chunk.
    """
    sender = source.prepare_call("send")

    async def relay() -> AsyncGenerator[bytes, None]:
        async with aclosing(sender.stream()) as chunks:
            async for chunk in chunks:
                on_progress(len(chunk))
                yield chunk

    await target.prepare_call("receive").run_from(relay())
    return sender.parse_result(CopyResult)


async def copy_verified(source: MountedVolumes, target: MountedVolumes) -> VolumeChecksum:
    """Copy volumes that are not in use, and read the copy back. Both may be views of one helper.

    Raises:
        Conflict: The checksums differ.
    """
    await index_target(source, target)
    sent = await send_changes(source, target)
    require_equal_checksums(sent.checksum, await target.compute_checksum(), target.helper.provider_id)
    return sent.checksum


def require_equal_checksums(original: VolumeChecksum, copy: VolumeChecksum, provider_id: str) -> None:
    """Raise `Conflict` unless the copy on a provider equals the original."""
    if original != copy:
        raise Conflict(
            f"The copy on {provider_id} differs from the original: its checksum is {copy.sha256[:12]} for "
            f"{copy.files} files, instead of {original.sha256[:12]} for {original.files}.",
            where=provider_id,
            hint="Check that nothing else writes to the copy, and that its file system keeps owners and modes.",
        )
