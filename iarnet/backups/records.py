"""Recording the end of backups and restores, with an event for their application."""

from contextlib import suppress
from datetime import datetime

from iarnet.errors import BackupCorrupt, NotFound
from iarnet.models.app import AppEvent
from iarnet.models.backup import Backup, Restore
from iarnet.models.deployment import DeploymentFailure
from iarnet.store.base import Store


async def finish_backup(store: Store, id: str, failure: DeploymentFailure | None, now: datetime) -> Backup:
    """Record the result of a backup unless it has one, and return the backup."""
    if (backup := await store.backups.get(id)).status != "running":
        return backup
    result = {"status": "failed" if failure else "succeeded", "failure": failure, "finished_at": now}
    backup = await store.backups.update(id, lambda b: b.model_copy(update=result) if b.status == "running" else b)
    await _add_event(store, backup, "backup", now)
    return backup


async def finish_restore(store: Store, id: str, failure: DeploymentFailure | None, now: datetime) -> Restore:
    """Record the result of a restore unless it has one, and what it shows about its backup. Return the restore."""
    if (restore := await store.backups.get_restore(id)).status != "running":
        return restore
    checked = {check.component for check in restore.checks}

    def judge(backup: Backup) -> Backup:
        if failure and failure.code == BackupCorrupt.__name__ and restore.step == "verifying":
            return backup.model_copy(update={"status": "corrupt", "failure": failure})
        if not failure and checked >= {part.component for part in backup.parts}:
            return backup.model_copy(update={"status": "succeeded", "failure": None, "verified_at": now})
        return backup

    await store.backups.update(restore.backup_id, judge)
    result = {"status": "failed" if failure else "succeeded", "failure": failure, "finished_at": now}
    if restore.is_new and restore.previous_backup_id and not failure:
        with suppress(NotFound):
            await store.backups.update(restore.previous_backup_id, _mark_deleting)
        result["previous_backup_id"] = None
    restore = await store.backups.update_restore(
        id, lambda stored: stored.model_copy(update=result) if stored.status == "running" else stored
    )
    await _add_event(store, restore, "verification" if restore.verify_only else "restore", now)
    return restore


def _mark_deleting(backup: Backup) -> Backup:
    return backup.model_copy(update={"status": "deleting"})


async def _add_event(store: Store, record: Backup | Restore, noun: str, now: datetime) -> None:
    subject = f"{noun} of backup {record.backup_id}" if isinstance(record, Restore) else f"{noun} {record.id}"
    message = f"{subject} {record.status}" + (f": {record.failure.message}" if record.failure else "")
    kind = f"{noun}.{record.status}"
    await store.events.add(AppEvent(time=now, app=record.app, kind=kind, actor=record.actor, message=message))
