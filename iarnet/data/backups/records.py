"""Recording the end of backups and restores, with an event for their application."""

from contextlib import suppress
from datetime import datetime

from iarnet.data.backups.bound_resources import list_resource_backups
from iarnet.data.backups.fence import describe_incomplete
from iarnet.data.backups.verification import apply_checks
from iarnet.errors import BackupError, Cancelled, NotFound, StaleEpoch
from iarnet.models.app import AppEvent
from iarnet.models.backup import Backup, BackupStatus, Restore
from iarnet.models.deployment import DeploymentFailure
from iarnet.store.base import Store
from iarnet.store.named_volumes import list_incomplete

# `temporal activity complete` ends an activity without running it, so success is judged from the store.
_SKIPPED_STEP = DeploymentFailure(
    code=BackupError.__name__,
    message="A step was reported as complete, but did not run.",
    hint="Check who can reach the Temporal server, then start it again.",
)


async def finish_backup(store: Store, id: str, failure: DeploymentFailure | None, now: datetime) -> Backup:
    """Record the result of a backup unless it has one, and return the backup."""
    if (backup := await store.backups.get(id)).status != "running":
        return backup
    result = await conclude_backup(store, backup, failure, now)
    backup = await store.backups.update(id, lambda stored: result if stored.status == "running" else stored)
    await _add_event(store, backup, "backup", now)
    return backup


async def conclude_backup(store: Store, backup: Backup, failure: DeploymentFailure | None, now: datetime) -> Backup:
    """Return a backup with its result, without storing it."""
    if backup.status != "running":
        return backup
    if not failure and len(backup.parts) < backup.planned_parts:
        failure = _SKIPPED_STEP
    failure = failure or _describe_inconsistency(backup)
    result = {"status": _judge_backup(backup, failure), "failure": failure, "finished_at": now}
    # Its retention decides on the backups of its resources too.
    fallbacks = [each.app for each in await list_resource_backups(store, backup) if each.fallbacks]
    return backup.model_copy(update={**result, "fallbacks": (*backup.fallbacks, *fallbacks)})


async def finish_restore(store: Store, id: str, failure: DeploymentFailure | None, now: datetime) -> Restore:
    """Record the result of a restore unless it has one, and what it shows about its backup. Return the restore."""
    if (restore := await store.backups.get_restore(id)).status != "running":
        return restore
    if not (failure or restore.verify_only or restore.replaced_volumes):
        failure = _SKIPPED_STEP if (await store.backups.get(restore.backup_id)).parts else None
    await _settle_volumes(store, restore)
    if failure and not restore.verify_only and (error := await describe_incomplete(store, restore.app)):
        failure = failure.model_copy(update={"message": f"{failure.message} {error.message}", "hint": error.hint})
    await store.backups.update(restore.backup_id, lambda backup: apply_checks(backup, restore, failure, now))
    result = {"status": "failed" if failure else "succeeded", "failure": failure, "finished_at": now}
    update: dict[str, object] = {**result, "replaced_volumes": ()}
    if restore.starts_app and not failure:
        problems = (await store.apps.get(restore.app)).problems
        notes = [f"{restore.app} runs with a problem in {p.component}: {p.message} {p.remedy}" for p in problems]
        update["notes"] = restore.with_notes(notes).notes
    restore = await store.backups.update_restore(
        id, lambda stored: stored.model_copy(update=update) if stored.status == "running" else stored
    )
    await _add_event(store, restore, "verification" if restore.verify_only else "restore", now)
    return restore


def _describe_inconsistency(backup: Backup) -> DeploymentFailure | None:
    if not (volumes := [part.volume for part in backup.parts if not part.is_consistent]):
        return None
    return DeploymentFailure(
        code=BackupError.__name__,
        message=f"The copy of {', '.join(volumes)} may be inconsistent, because not all writers stayed paused.",
        hint="Check that the provider has space for a second copy, and that no program outside IARNet writes there.",
    )


def _judge_backup(backup: Backup, failure: DeploymentFailure | None) -> BackupStatus:
    if not failure:
        return "succeeded"
    # A restore or an upgrade relies on having all of the earlier data.
    is_usable = backup.parts and backup.cause not in ("restore", "upgrade") and failure.code != Cancelled.__name__
    return "partial" if is_usable else "failed"


async def _settle_volumes(store: Store, restore: Restore) -> None:
    """Lift the fence of earlier restores from the replaced volumes, and update the application's status."""
    others = await store.backups.list_restores(app=restore.app, is_open=True)
    if not any(each.incomplete_volumes for each in others):
        return
    is_incomplete = bool(await list_incomplete(store, restore.app))
    with suppress(NotFound, StaleEpoch):
        app = await store.apps.get(restore.app)
        if app.status in ("running", "degraded", "failed") and (is_incomplete or not restore.starts_app):
            await store.apps.set_status(app.name, "degraded" if is_incomplete else "running", app.epoch)
    # A newer restore may already be writing to them, if this one was terminated.
    if not any(each.incomplete_volumes and each.created_at > restore.created_at for each in others):
        await store.backups.mark_complete(restore.app, restore.replaced_volumes)


async def _add_event(store: Store, record: Backup | Restore, noun: str, now: datetime) -> None:
    subject = f"{noun} of backup {record.backup_id}" if isinstance(record, Restore) else f"{noun} {record.id}"
    message = f"{subject} {record.status}" + (f": {record.failure.message}" if record.failure else "")
    if isinstance(record, Restore) and record.failure and record.incomplete_volumes:
        message += f" {record.failure.hint}"
    if isinstance(record, Restore) and record.verify_only and not (record.failure or record.has_opened_data):
        message = f"the checksums of backup {record.backup_id} match"
    if isinstance(record, Backup) and record.notes:
        message = " ".join((f"{message.removesuffix('.')}.", *record.notes))
    kind = f"{noun}.{record.status}"
    await store.events.add(AppEvent(time=now, app=record.app, kind=kind, actor=record.actor, message=message))
