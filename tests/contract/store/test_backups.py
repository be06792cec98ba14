"""The storage of backups, restores, targets and schedules."""

from datetime import timedelta

import pytest

from iarnet.data.backups.fence import require_complete_volumes
from iarnet.data.backups.records import finish_backup, finish_restore
from iarnet.errors import AlreadyExists, Conflict, NotFound
from iarnet.models.activity_io import BeginChangeInput
from iarnet.models.backup import Restore, VolumeLocation
from iarnet.models.backup_schedule import BackupSchedule
from iarnet.models.backup_target import BackupTarget
from iarnet.models.deployment import DeploymentFailure
from iarnet.models.source import GitSource
from iarnet.store.base import Store
from iarnet.store.named_volumes import list_incomplete
from tests.support.data.backups import MIDNIGHT, build_backup

GIT = GitSource(url="https://example.com/shop.git")
TARGET = BackupTarget(name="nas", project="default", kind="directory", location="/mnt/nas")
RESTORE = Restore(id="a" * 12, backup_id=build_backup().id, app="shop", actor="bob", run_id="r", created_at=MIDNIGHT)
VOLUME = VolumeLocation(provider_id="docker", key="db/data")
FAILURE = DeploymentFailure(code="Cancelled", message="It was terminated.", hint="Start it again.")


async def leave_incomplete(store: Store) -> Restore:
    """Record a restore of `shop` that has ended while it wrote to `VOLUME`."""
    await store.apps.create("shop", GIT)
    await store.backups.add(build_backup())
    previous = await store.backups.add(build_backup(2))
    await store.backups.add_restore(RESTORE.model_copy(update={"previous_backup_id": previous.id}))
    await store.backups.begin_overwrite(RESTORE.id, [VOLUME])
    return await finish_restore(store, RESTORE.id, FAILURE, MIDNIGHT)


async def test_imported_backup_replaces_nothing_and_leaves_with_its_target(store: Store) -> None:
    await store.projects.create("blue")
    await store.apps.create("shop", GIT, project="blue")
    await store.backup_policies.add_target(TARGET)
    own = await store.backups.add(build_backup(project="blue"))
    for number, app in ((1, "shop"), (2, "shop"), (3, "blog")):
        await store.backups.save_imported(build_backup(number, app=app, target="nas", is_imported=True))
    assert await store.projects.map_app_names() == {"shop": "blue", "blog": "default"}
    assert len(await store.backups.list_backups()) == 3
    await store.backup_policies.delete_target("default", "nas")
    assert await store.backups.list_backups() == [own]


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


async def test_default_schedule_does_not_replace_a_disabled_one(store: Store) -> None:
    policies, schedule = store.backup_policies, BackupSchedule(app="shop", project="default", at="00:00")
    await store.apps.create("shop", GIT)
    await policies.save_schedule(schedule.model_copy(update={"enabled": False}))
    assert not (await policies.save_schedule(schedule, replace=False)).enabled


async def test_pause_ends_with_the_next_change(store: Store) -> None:
    await store.apps.create("shop", GIT)
    await store.backups.set_paused("shop", ["db", "web"], is_paused=True)
    await store.backups.set_paused("shop", ["web"], is_paused=False)
    assert [await store.backups.is_paused("shop", name) for name in ("db", "web")] == [True, False]
    await store.deployments.begin(BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="r"))
    assert not await store.backups.is_paused("shop", "db")


async def test_incomplete_volume_stays_fenced_until_it_is_deleted(store: Store) -> None:
    restore, previous = await leave_incomplete(store), build_backup(2).id
    assert restore.failure
    assert f"iarnet backups restore {previous}" in restore.failure.hint
    await store.apps.delete("shop")
    await store.volumes.delete("shop", "another-provider", [VOLUME.key])
    with pytest.raises(Conflict, match="incomplete data in db/data"):
        await require_complete_volumes(store, "shop")
    with pytest.raises(Conflict, match="in use"):
        await store.backups.begin_deletion(previous)
    await store.volumes.delete("shop", VOLUME.provider_id, [VOLUME.key])
    await require_complete_volumes(store, "shop")
    await store.backups.begin_deletion(previous)


@pytest.mark.parametrize("is_reverted", [False, True])
async def test_second_restore_lifts_the_fence_unless_it_is_reverted(store: Store, is_reverted: bool) -> None:
    async def set_replaced(*volumes: VolumeLocation) -> None:
        update = {"incomplete_volumes": (), "replaced_volumes": volumes}
        await store.backups.begin_overwrite(second.id, [VOLUME])
        await store.backups.update_restore(second.id, lambda stored: stored.model_copy(update=update))

    first = await leave_incomplete(store)
    second = RESTORE.model_copy(update={"id": "b" * 12, "created_at": MIDNIGHT + timedelta(hours=1)})
    await store.backups.add_restore(second)
    await set_replaced(VOLUME)
    assert await list_incomplete(store, "shop") == {}
    if is_reverted:
        await set_replaced()
    await finish_restore(store, second.id, FAILURE if is_reverted else None, MIDNIGHT)
    assert await list_incomplete(store, "shop") == ({VOLUME: first} if is_reverted else {})


async def test_restore_writes_nothing_after_a_newer_change(store: Store) -> None:
    await store.apps.create("shop", GIT)
    await store.backups.add(build_backup())
    await store.backups.add_restore(RESTORE)
    await store.deployments.begin(BeginChangeInput(app="shop", cause="deploy", workflow_id="change.shop", run_id="r"))
    with pytest.raises(Conflict, match="changed during the restore"):
        await store.backups.begin_overwrite(RESTORE.id, [VOLUME])


async def test_skipped_steps_are_not_a_success(store: Store) -> None:
    stream = {"snapshot": "4bba301e", "path": "shop.db.dump", "size_bytes": 1, "sha256": ""}
    await store.backups.add(build_backup(parts=[{"component": "db", "stream": stream}]))
    empty = await store.backups.add(build_backup(2, status="running", planned_parts=1))
    assert (await finish_backup(store, empty.id, None, MIDNIGHT)).status == "failed"
    await store.backups.add_restore(RESTORE)
    assert (await finish_restore(store, RESTORE.id, None, MIDNIGHT)).status == "failed"


async def test_project_verifies_one_backup_at_a_time(store: Store) -> None:
    def build_verification(number: int) -> Restore:
        id = build_backup(number).id
        return RESTORE.model_copy(update={"id": id, "backup_id": id, "app": f"app-{number}", "verify_only": True})

    for number, project in enumerate(("default", "default", "blue"), 1):
        await store.backups.add(build_backup(number, project=project))
    first = await store.backups.add_restore(build_verification(1))
    await store.backups.add_restore(build_verification(3))
    await store.backups.add_restore(RESTORE)
    with pytest.raises(Conflict, match="one backup at a time"):
        await store.backups.add_restore(build_verification(2))
    await finish_restore(store, first.id, None, MIDNIGHT)
    await store.backups.add_restore(build_verification(2))
