"""The backups of nodes in a restic repository. Their tags describe them, because a restore has no store to ask."""

import asyncio
import hashlib
from collections.abc import AsyncIterator, Sequence
from contextlib import aclosing, suppress
from dataclasses import replace
from pathlib import Path

from pydantic import ValidationError

from iarnet.data.backups.node_archive import NodeManifest, stream_archive
from iarnet.data.backups.restic import ResticRepository
from iarnet.errors import InvalidInput, NotFound, WrongBackupKey
from iarnet.models.backup import StoredStream
from iarnet.models.base import Timestamp, Value

_TAG = "iarnet-node"
_FILE_NAME = "node.tar"
_ID_LENGTH = 8


class NodeBackup(Value):
    """One archive of a node. `id` is the short ID of its restic snapshot, and `owner` identifies the installation."""

    id: str
    node: str
    owner: str
    version: str
    created_at: Timestamp
    size_bytes: int
    sha256: str
    missing_task_files: int = 0

    @property
    def stream(self) -> StoredStream:
        """The archive in the repository."""
        return StoredStream(snapshot=self.id, path=_FILE_NAME, size_bytes=self.size_bytes, sha256=self.sha256)


def locate_node_repository(target: ResticRepository, key: str) -> ResticRepository:
    """Return the repository of a node's scheduled backups, which is a directory within that of a target.

    Its name follows from the random key, so nodes can share a target, and a restore needs nothing else to find it.
    """
    name = f"node-{hashlib.sha256(key.encode()).hexdigest()[:12]}"
    return replace(target, location=f"{target.location.rstrip('/')}/{name}", password=key)


async def find_repository(given: ResticRepository) -> ResticRepository:
    """Return the repository that a password opens: the given one, or the node's within it. Raises as `read_id`."""
    try:
        await given.read_id()
    except (WrongBackupKey, NotFound):
        with suppress(NotFound):
            await (nested := locate_node_repository(given, given.password)).read_id()
            return nested
        raise
    return given


async def upload_backup(repository: ResticRepository, file: Path, manifest: NodeManifest) -> NodeBackup:
    """Store an archive, and read it back. Raises as `ResticRepository.write` and `ResticRepository.read`."""
    # The checksum is stored with the snapshot, so that one from an interrupted upload fails to verify.
    fields = await asyncio.to_thread(_measure_archive, file) | manifest.model_dump(mode="json", exclude={"data_dir"})
    stored = await repository.write(_FILE_NAME, _read_archive(file), [_TAG, *(f"{k}={v}" for k, v in fields.items())])
    backup = NodeBackup.model_validate({"id": stored.snapshot[:_ID_LENGTH], **fields})
    await repository.check(backup.stream)
    return backup


async def download_backup(repository: ResticRepository, backup: NodeBackup, file: Path) -> None:
    """Write a backup's archive to a new file. Raises `BackupCorrupt` unless it matches its checksum."""
    with file.open("xb") as target:
        async with aclosing(repository.read(backup.stream)) as chunks:
            async for chunk in chunks:
                target.write(chunk)


async def list_backups(repository: ResticRepository) -> list[NodeBackup]:
    """Return the backups of all nodes, newest first."""
    backups: list[NodeBackup] = []
    for id, tags in (await repository.list_tags(_TAG)).items():
        fields = dict(tag.split("=", 1) for tag in tags if "=" in tag)
        with suppress(ValidationError):  # someone has changed its tags
            backups.append(NodeBackup.model_validate(fields | {"id": id[:_ID_LENGTH]}, extra="ignore"))
    return sorted(backups, key=lambda backup: backup.created_at, reverse=True)


async def expire_backups(repository: ResticRepository, newest: NodeBackup, keep: int) -> list[NodeBackup]:
    """Delete all but `keep` backups of the node that has made `newest`, and return the deleted ones."""
    found = await list_backups(repository)
    others = [each for each in found if (each.owner, each.node) == (newest.owner, newest.node) and each != newest]
    if expired := others[keep - 1 :]:
        await repository.delete([backup.id for backup in expired])
    return expired


def select_backup(backups: Sequence[NodeBackup], id: str) -> NodeBackup:
    """Return the backup with an ID or, if that is empty, the first one.

    Raises:
        NotFound: There is none.
        InvalidInput: There is no ID, and the backups are those of several nodes.
    """
    found, hint = [each for each in backups if id in ("", each.id)], "List them with `iarnet node backup ls`."
    if not backups:
        hint = "For scheduled backups, use the key from `iarnet backups targets key TARGET --node`."
    if not found:
        raise NotFound(f"The repository has no backup {id or 'of a node'}.", where=id or "REPOSITORY", hint=hint)
    if len({(each.owner, each.node) for each in found}) > 1:
        raise InvalidInput("The repository has backups of several nodes. Select one.", where="--id", hint=hint)
    return found[0]


def _measure_archive(file: Path) -> dict[str, object]:
    digest, size = hashlib.sha256(), 0
    for chunk in stream_archive(file):
        digest.update(chunk)
        size += len(chunk)
    return {"sha256": digest.hexdigest(), "size_bytes": size}


async def _read_archive(file: Path) -> AsyncIterator[bytes]:
    chunks = stream_archive(file)
    while (chunk := await asyncio.to_thread(next, chunks, None)) is not None:
        yield chunk
