"""Scheduled backups of the running node, into a repository of its own within a target (decision 0194)."""

import asyncio
import shutil
from dataclasses import dataclass, field
from pathlib import Path
from tempfile import TemporaryDirectory

import structlog

from iarnet.config.settings import Settings
from iarnet.data.backups.node_archive import WORK_DIR_PREFIX, write_archive
from iarnet.data.backups.node_backups import NodeBackup, list_backups, locate_node_repository, upload_backup
from iarnet.data.backups.restic import ResticRepository
from iarnet.data.backups.retention import select_kept
from iarnet.data.backups.targets import KEY_LENGTH, BackupTargets
from iarnet.errors import BackupCorrupt, InvalidInput
from iarnet.models.backup_target import BackupTarget, NodeSchedule
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock

log = structlog.get_logger()


@dataclass(frozen=True, kw_only=True)
class NodeBackupWriter:
    """Backs up this node, to one target at a time."""

    settings: Settings
    config_files: tuple[Path, ...]
    secrets: SecretStore
    targets: BackupTargets
    clock: Clock
    _lock: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def back_up(self, target: BackupTarget, schedule: NodeSchedule) -> str:
        """Store the node's archive, read it back, and apply the retention. Return the ID of the backup.

        Raises:
            InvalidInput: The target is in the data directory.
            IarnetError: As `BackupTargets.open_for_writing`, `write_archive` and `upload_backup`.
        """
        self._require_outside(target)
        async with self._lock:
            # This fails for a disk that is not mounted, so the repository below may be created if it is missing.
            outer, _ = await self.targets.open_for_writing(target.project, target.name)
            await self.secrets.ensure(target.node_key_secret, KEY_LENGTH)
            repository = locate_node_repository(outer, await self.secrets.get(target.node_key_secret))
            await repository.open(create=True)
            with self._create_work_dir() as directory:
                file = Path(directory) / "node.tar"
                # Copying the store takes long, and must not block the node's event loop.
                manifest = await asyncio.to_thread(
                    lambda: asyncio.run(write_archive(self.settings, self.config_files, file, self.clock))
                )
                backup = await upload_backup(repository, file, manifest)
            await _apply_retention(repository, backup, schedule)
        if backup.missing_task_files:
            log.warning("the node's backup lacks files of tasks", backup=backup.id, count=backup.missing_task_files)
        return backup.id

    def _require_outside(self, target: BackupTarget) -> None:
        data_dir = self.settings.data_dir.resolve()
        if target.kind == "directory" and Path(target.location).resolve().is_relative_to(data_dir):
            message = f"The target {target.name} is in the data directory, so it would be lost with the node."
            raise InvalidInput(message, where=target.name, hint="Use a target on another disk or machine.")

    def _create_work_dir(self) -> TemporaryDirectory[str]:
        """Return a private directory in the data directory, after removing those that a crash has left."""
        prefix = f"{WORK_DIR_PREFIX}scheduled-"
        for leftover in self.settings.data_dir.glob(f"{prefix}*"):
            shutil.rmtree(leftover, ignore_errors=True)
        return TemporaryDirectory(prefix=prefix, dir=self.settings.data_dir, ignore_cleanup_errors=True)


async def _apply_retention(repository: ResticRepository, newest: NodeBackup, schedule: NodeSchedule) -> None:
    others, good = [each for each in await list_backups(repository) if each != newest], [newest]
    for backup in others:
        # An attempt since the last success may have left a truncated archive, which must not displace a good one.
        is_checked = schedule.succeeded_at and backup.created_at <= schedule.succeeded_at
        if is_checked or await _is_intact(repository, backup):
            good.append(backup)
    kept = select_kept(good, schedule.retention)
    if expired := [each.id for each in others if each.id not in kept]:
        await repository.delete(expired)


async def _is_intact(repository: ResticRepository, backup: NodeBackup) -> bool:
    try:
        await repository.check(backup.stream)
    except BackupCorrupt:
        return False
    return True
