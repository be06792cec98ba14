"""Which backups expire, and when backups are due."""

from datetime import timedelta

from iarnet.data.backups.retention import select_expired
from iarnet.models.backup import Backup
from iarnet.models.backup_recurrence import Retention
from iarnet.models.backup_schedule import ScheduleSettings
from tests.support.data.backups import MIDNIGHT, build_backup

ONLY_LAST = Retention(last=1, daily=0, weekly=0)


def build_series(count: int, hours: int, first: int = 0, **fields: object) -> list[Backup]:
    """Return scheduled backups, newest first. Each one's number is its age in intervals."""
    fields = {"cause": "schedule", "repository_id": "a"} | fields
    ages = range(first, first + count)
    return [build_backup(age, created_at=MIDNIGHT - timedelta(hours=age * hours), **fields) for age in ages]


def list_kept(backups: list[Backup], retention: Retention) -> list[int]:
    expired = select_expired(reversed(backups), retention)
    return [int(each.id, 16) for each in backups if each not in expired]


def test_keeps_the_newest_backup_of_each_period() -> None:
    # The newest is from Thursday, December 24, so Sundays are 4 and 11 days old, and November ends 24 days before.
    assert list_kept(build_series(60, 24), Retention(last=2, daily=3, weekly=3, monthly=2)) == [0, 1, 2, 4, 11, 24]
    assert list_kept(build_series(12, 6), Retention(last=1, daily=3, weekly=0)) == [0, 1, 5]


def test_bad_backups_never_push_out_a_good_one() -> None:
    backups = [
        *build_series(7, 24, status="failed"),
        *build_series(1, 24, 7, status="corrupt"),
        *build_series(2, 24, 8),
    ]
    assert list_kept(backups, ONLY_LAST) == [0, 1, 2, 3, 4, 7, 8]


def test_partial_backups_and_fallbacks_displace_no_better_one() -> None:
    backups = [
        *build_series(2, 24, status="partial"),
        *build_series(2, 24, 2, fallbacks=("db",)),
        *build_series(2, 24, 4),
        *build_series(1, 24, 6, status="partial"),
    ]
    assert list_kept(backups, ONLY_LAST) == [0, 2, 4]


def test_keeps_other_causes_and_the_newest_in_each_repository() -> None:
    backups = [
        *build_series(2, 24),
        *build_series(2, 24, 2, cause="manual"),
        *build_series(2, 24, 4, repository_id="b"),
    ]
    assert list_kept(backups, ONLY_LAST) == [0, 2, 3, 4]


def test_imported_backups_neither_expire_nor_displace_own_ones() -> None:
    backups = [
        *build_series(2, 24, is_imported=True),
        *build_series(2, 24, 2),
    ]
    assert list_kept(backups, ONLY_LAST) == [0, 1, 2]


def test_due_times_follow_the_time_of_day() -> None:
    settings, due = ScheduleSettings(every_hours=6, at="13:30"), MIDNIGHT + timedelta(hours=7.5)
    assert settings.get_due_time(due) == due
    assert settings.get_due_time(due - timedelta(seconds=1)) == due - timedelta(hours=6)
