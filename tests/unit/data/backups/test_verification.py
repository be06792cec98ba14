"""What counts as verified, with real SQLite files."""

import shutil
import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from iarnet.data.backups.verification import apply_checks, judge_files, select_due_backup
from iarnet.data.volumes.agent import Agent, Channel
from iarnet.errors import BackupCorrupt
from iarnet.models.backup import CheckLevel, Restore, RestoreCheck
from iarnet.models.backup_schedule import ScheduleSettings
from iarnet.models.volume_helper import SqliteReport
from tests.support.data.backups import MIDNIGHT, build_backup
from tests.unit.data.backups.test_retention import ONLY_LAST, build_series, list_kept

RESTORE = Restore(id="a" * 12, backup_id="b" * 12, app="shop", actor="alice", run_id="run", created_at=MIDNIGHT)
TABLE = """
CREATE TABLE t (k UNIQUE, v);
WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < 2000)
INSERT INTO t SELECT i, zeroblob(500) FROM s;
"""


def capture(directory: Path, script: str) -> Path:
    """Return a copy of a database's directory, taken while it is open after a script."""
    (directory / "live").mkdir()
    with closing(sqlite3.connect(directory / "live" / "odd name?", isolation_level=None)) as db:
        db.create_collation("custom", lambda a, b: (a > b) - (a < b))
        db.executescript(script)
        return Path(shutil.copytree(directory / "live", directory / "volume"))


def check(volume: Path, restore: Restore = RESTORE) -> tuple[CheckLevel, list[str]]:
    before = {each: each.read_bytes() for each in volume.iterdir()}
    report = SqliteReport.model_validate(Agent(Channel(), volume.parent, [str(volume)]).check_sqlite())
    assert {each: each.read_bytes() for each in volume.iterdir()} == before
    return judge_files(restore, {"web/data": report})


def test_open_transaction_is_intact_only_with_its_journal(tmp_path: Path) -> None:
    volume = capture(tmp_path, f"{TABLE} PRAGMA cache_size = 5; BEGIN; UPDATE t SET k = -k, v = zeroblob(900);")
    assert check(volume) == ("sqlite", [])
    (volume / "odd name?-journal").unlink()
    with pytest.raises(BackupCorrupt, match="web/data is damaged: odd name"):
        check(volume)
    assert check(volume, RESTORE.model_copy(update={"allow_damaged": True}))[0] == "damaged"


def test_damage_in_the_write_ahead_log_is_found(tmp_path: Path) -> None:
    damage = "PRAGMA writable_schema = ON; DELETE FROM sqlite_master;"
    volume = capture(tmp_path, f"{TABLE} CREATE TABLE u (a); PRAGMA journal_mode = WAL; {damage} CREATE TABLE w (a);")
    with pytest.raises(BackupCorrupt):
        check(volume)
    (volume / "odd name?-wal").unlink()
    assert check(volume) == ("sqlite", [])


def test_database_that_needs_an_extension_is_neither_verified_nor_corrupt(tmp_path: Path) -> None:
    level, (note,) = check(capture(tmp_path, f"{TABLE} CREATE INDEX i ON t (k COLLATE custom);"))
    assert (level, "no such collation" in note) == ("files", True)


@pytest.mark.parametrize(
    ("before", "levels", "expected"),
    [
        ("succeeded", ("sqlite", "health"), ("succeeded", True, True)),
        ("succeeded", ("files", "health"), ("succeeded", True, False)),
        ("succeeded", ("checksum",), ("succeeded", True, False)),
        ("succeeded", ("damaged",), ("corrupt", False, False)),
        ("partial", ("sqlite",), ("partial", True, False)),
        ("corrupt", ("checksum",), ("corrupt", False, False)),
        ("corrupt", ("sqlite",), ("succeeded", True, True)),
    ],
)
def test_only_opened_data_is_verified(before: str, levels: tuple[CheckLevel, ...], expected: object) -> None:
    restore = RESTORE.model_copy(update={"checks": [RestoreCheck(component=each, level=each) for each in levels]})
    backup = apply_checks(build_backup(status=before), restore, None, MIDNIGHT)
    assert (backup.status, bool(backup.checked_at), bool(backup.verified_at)) == expected


def test_schedule_verifies_once_per_period_and_keeps_that_backup() -> None:
    backups = [*build_series(7, 24), *build_series(2, 24, 7, checked_at=MIDNIGHT)]
    weekly = ScheduleSettings(verify_every_days=7)
    assert select_due_backup(backups, weekly) == backups[0]
    assert select_due_backup(backups[1:], weekly) is None
    assert select_due_backup(backups, ScheduleSettings()) is None
    assert list_kept(backups, ONLY_LAST) == [0, 7]
