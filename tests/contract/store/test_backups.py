"""The storage of backups, restores, targets and schedules."""

from datetime import timedelta

import pytest

from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.backup import Restore
from iarnet.models.backup_schedule import BackupSchedule
from iarnet.models.backup_target import BackupTarget
from iarnet.models.source import GitSource
from iarnet.store.base import Store
from tests.backups import MIDNIGHT, build_backup

GIT = GitSource(url="https://example.com/shop.git")
TARGET = BackupTarget(name="nas", project="default", kind="directory", location="/mnt/nas")
RESTORE = Restore(id="a" * 12, backup_id=build_backup().id, app="shop", actor="bob", run_id="r", created_at=MIDNIGHT)


async def test_backup_outlives_its_application_and_keeps_its_name(store: Store) -> None:
    await store.projects.create("blue")
    await store.apps.create("shop", GIT, project="blue")
    backup = await store.backups.add(build_backup(project="blue"))
    assert await store.backups.add(build_backup(project="blue", status="running")) == backup
    await store.apps.delete("shop")
    assert await store.backups.list_backups(frozenset({"blue"})) == [backup]
    assert await store.backups.list_backups(frozenset({"default"})) == []
    with pytest.raises(AlreadyExists):
        await store.apps.create("shop", GIT, project="default", take_from=None)
    with pytest.raises(Conflict, match="still holds the backup"):
        await store.projects.delete("blue")


async def test_restore_and_deletion_exclude_each_other(store: Store) -> None:
    backup, previous = await store.backups.add(build_backup()), await store.backups.add(build_backup(2))
    await store.backups.add_restore(RESTORE.model_copy(update={"previous_backup_id": previous.id}))
    assert await store.backups.list_restores(frozenset({"blue"})) == []
    for each in (backup, previous):
        with pytest.raises(Conflict, match="in use"):
            await store.backups.begin_deletion(each.id)
    await store.backups.update_restore(RESTORE.id, lambda stored: stored.model_copy(update={"status": "failed"}))
    await store.backups.begin_deletion(backup.id)
    with pytest.raises(Conflict, match="deleting"):
        await store.backups.add_restore(RESTORE.model_copy(update={"id": "b" * 12}))
    assert len(await store.backups.list_restores(frozenset({"default"}), backup_id=backup.id)) == 1
    await store.backups.delete(backup.id)
    assert await store.backups.list_restores() == []


async def test_target_in_use_cannot_be_deleted(store: Store) -> None:
    policies, schedule = store.backup_policies, BackupSchedule(app="shop", project="default", target="nas")
    await store.apps.create("shop", GIT)
    with pytest.raises(NotFound):
        await store.backups.add(build_backup(target="nas"))
    await policies.add_target(TARGET)
    for duplicate in ({"location": "/other"}, {"name": "other"}, {"name": "local", "location": "/other"}):
        with pytest.raises(AlreadyExists):
            await policies.add_target(TARGET.model_copy(update=duplicate))
    backup = await store.backups.add(build_backup(target="nas"))
    await policies.save_schedule(schedule)
    with pytest.raises(Conflict, match="still holds"):
        await policies.delete_target("default", "nas")
    await store.backups.delete(backup.id)
    with pytest.raises(Conflict, match="schedule of shop"):
        await policies.delete_target("default", "nas")
    await policies.save_schedule(schedule.model_copy(update={"enabled": False}))
    await policies.delete_target("default", "nas")
    assert await policies.list_targets() == []


async def test_each_due_time_is_granted_once(store: Store) -> None:
    policies, schedule = store.backup_policies, BackupSchedule(app="shop", project="default", at="00:00")
    await store.apps.create("shop", GIT)
    await policies.save_schedule(schedule)
    assert await policies.claim_due_backup("shop", MIDNIGHT, "first")
    assert await policies.claim_due_backup("shop", MIDNIGHT, "first")
    await policies.save_schedule(schedule)
    assert not await policies.claim_due_backup("shop", MIDNIGHT + timedelta(hours=23), "second")
    assert await policies.claim_due_backup("shop", MIDNIGHT + timedelta(hours=24), "third")
    await policies.save_schedule(schedule.model_copy(update={"enabled": False}))
    assert not (await policies.save_schedule(schedule, replace=False)).enabled
    assert not await policies.claim_due_backup("shop", MIDNIGHT + timedelta(days=9), "fourth")


async def test_pause_ends_with_the_next_change(store: Store) -> None:
    await store.apps.create("shop", GIT)
    await store.backups.set_paused("shop", ["db", "web"], is_paused=True)
    await store.backups.set_paused("shop", ["web"], is_paused=False)
    assert [await store.backups.is_paused("shop", name) for name in ("db", "web")] == [True, False]
    await store.deployments.begin(BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="r"))
    assert not await store.backups.is_paused("shop", "db")
