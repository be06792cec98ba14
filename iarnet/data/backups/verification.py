"""The outcome of the checks of restored data, and their schedule. Pure."""

from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta

from iarnet.errors import BackupCorrupt
from iarnet.models.backup import Backup, CheckLevel, Restore
from iarnet.models.backup_schedule import ScheduleSettings
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.volume_helper import SqliteReport

_DAMAGE_HINT = "Use an older backup, or restore this one as it is with --allow-damaged."


def judge_files(restore: Restore, reports: Mapping[str, SqliteReport]) -> tuple[CheckLevel, list[str]]:
    """Return the level and the warnings for a component's extracted volumes, given their reports by key.

    Raises:
        BackupCorrupt: A database is damaged, and the restore does not allow that.
    """
    damaged = [f"A SQLite database in {key} is damaged: {each}." for key, r in reports.items() for each in r.damaged]
    skipped = [f"A SQLite database in {k} was not checked: {each}." for k, r in reports.items() for each in r.skipped]
    if damaged and not restore.allow_damaged:
        raise BackupCorrupt(damaged[0], where=restore.backup_id, hint=_DAMAGE_HINT, log=tuple(damaged[1:]))
    if damaged:
        return "damaged", damaged + skipped
    return "sqlite" if any(each.intact for each in reports.values()) and not skipped else "files", skipped


def apply_checks(backup: Backup, restore: Restore, failure: DeploymentFailure | None, now: datetime) -> Backup:
    """Return a backup with what one of its restores or verifications, which has just ended, shows about it."""
    levels = {check.level for check in restore.checks}
    if failure and failure.code == BackupCorrupt.__name__ and restore.step == "verifying":
        return _mark_corrupt(backup, failure)
    if "damaged" in levels:
        message = "A SQLite database in the backup is damaged."
        damage = DeploymentFailure(code=BackupCorrupt.__name__, message=message, hint=_DAMAGE_HINT)
        return _mark_corrupt(backup, damage)
    if failure or {part.component for part in backup.parts} - {check.component for check in restore.checks}:
        return backup
    if backup.status == "corrupt":
        if "checksum" in levels:  # a damaged database matches its checksum too
            return backup
        backup = backup.model_copy(update={"status": "succeeded" if backup.is_whole else "partial", "failure": None})
    is_verified = restore.has_opened_data and backup.status == "succeeded"
    return backup.model_copy(update={"checked_at": now, "verified_at": now if is_verified else backup.verified_at})


def select_due_backup(backups: Iterable[Backup], schedule: ScheduleSettings) -> Backup | None:
    """Return an application's newest scheduled backup, unless its schedule has had one checked recently enough."""
    own = [each for each in backups if each.cause == "schedule" and each.target == schedule.target]
    newest = max(own, key=lambda each: each.created_at, default=None)
    if not (schedule.verify_every_days and newest and newest.status in ("succeeded", "partial")):
        return None
    # Half an interval absorbs the varying delay with which backups start.
    period = max(timedelta(days=schedule.verify_every_days) - schedule.interval / 2, timedelta())
    checked = (each for each in own if each.checked_at or each.status == "corrupt")
    return None if any(newest.created_at - each.created_at <= period for each in checked) else newest


def _mark_corrupt(backup: Backup, failure: DeploymentFailure) -> Backup:
    update = {"status": "corrupt", "failure": failure, "checked_at": None, "verified_at": None}
    return backup.model_copy(update=update)
