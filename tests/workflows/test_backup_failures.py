"""Backups and restores with a target that fails, or with data that cannot be read."""

import os
import stat
from collections.abc import AsyncIterator
from contextlib import suppress
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from temporalio.client import Client

from iarnet.data.backups.snapshots import Snapshotter
from iarnet.models.backup_schedule import BackupSchedule
from iarnet.models.backup_target import BackupTarget, OpenTargetRequest
from tests.conftest import skip_missing
from tests.support.data.backups import damage_largest_pack, mount_small_disk
from tests.support.data.restic_repository import create_repository
from tests.workflows.backup_harness import KEY, BackupHarness, declare_component, run_backup_harness
from tests.workflows.move_harness import APP

pytestmark = pytest.mark.needs("debian-package")


@pytest.fixture
async def harness(client: Client, tmp_path: Path) -> AsyncIterator[BackupHarness]:
    async with run_backup_harness(client, tmp_path) as running:
        yield running


def generate_noise(size_bytes: int) -> str:
    """Return text that takes at least `size_bytes` after compression."""
    return os.urandom(size_bytes).hex()


@pytest.mark.parametrize("status", ["running", "stopped"])
async def test_damaged_backup_changes_nothing(harness: BackupHarness, tmp_path: Path, status: str) -> None:
    await harness.deploy_components(files=declare_component())
    await harness.add_target("nas", tmp_path / "nas")
    harness.write_files(noise=generate_noise(1_000_000))
    backup = await harness.back_up(target="nas")
    harness.write_files(note="current")
    if status == "stopped":
        await harness.change("StopApp")
    instances = await harness.instances(APP)

    damage_largest_pack(tmp_path / "nas")
    restore = await harness.try_restore(backup.id)

    assert restore.failure
    assert restore.failure.code == "BackupCorrupt"
    assert ".go:" not in restore.failure.model_dump_json()
    assert (await harness.store.backups.get(backup.id)).status == "corrupt"
    assert harness.read_files() == {"note": "current"}
    assert await harness.get_status() == status
    assert await harness.instances(APP) == instances
    assert harness.list_leftovers() == []


async def test_wrong_key_changes_nothing(harness: BackupHarness) -> None:
    await harness.deploy_components(files=declare_component())
    backup = await harness.back_up()
    harness.write_files(note="current")

    target = await harness.targets.get("default", backup.target)
    await harness.secrets.put(target.key_secret, "another-key")
    restore = await harness.try_restore(backup.id)

    assert restore.failure
    assert restore.failure.code == "WrongBackupKey"
    assert harness.read_files() == {"note": "current"}
    assert await harness.list_backups() == [backup]


async def test_new_target_needs_the_key_of_an_existing_repository(harness: BackupHarness, tmp_path: Path) -> None:
    create_repository(tmp_path / "nas", KEY)
    target = BackupTarget(name="nas", project="default", kind="directory", location=str(tmp_path / "nas"))
    await harness.store.backup_policies.add_target(target)

    request = OpenTargetRequest(project="default", name="nas")
    error = await harness.run("OpenBackupTarget", request, request.workflow_id)

    assert error
    assert error.type == "WrongBackupKey"


async def test_repository_on_an_unmounted_disk_is_not_created_again(harness: BackupHarness, tmp_path: Path) -> None:
    await harness.deploy_components(files=declare_component())
    await harness.add_target("nas", tmp_path / "nas")

    (tmp_path / "nas").rename(tmp_path / "unmounted")
    backup = await harness.try_backup(target="nas")

    assert backup.failure
    assert "has no repository" in backup.failure.message
    assert not (tmp_path / "nas").exists()


async def test_backup_fails_if_a_step_completes_without_running(
    harness: BackupHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    await harness.deploy_components(files=declare_component())

    # This is the effect of `temporal activity complete`.
    monkeypatch.setattr(Snapshotter, "upload", AsyncMock())
    backup = await harness.try_backup()

    assert backup.status == "failed"
    assert backup.failure
    assert "did not run" in backup.failure.message


@pytest.mark.needs("root")
async def test_full_target_keeps_its_earlier_backup(harness: BackupHarness, tmp_path: Path) -> None:
    await harness.deploy_components(files=declare_component("database"))
    harness.write_files(note="first")
    with mount_small_disk(tmp_path / "disk") as disk:
        await harness.add_target("nas", disk / "shop")
        earlier = await harness.back_up(target="nas")
        noise = generate_noise(6_000_000)
        harness.write_files(noise=noise)

        backup = await harness.try_backup(target="nas")

        assert backup.failure
        assert backup.failure.code == "BackupTargetFull"
        assert [each.status for each in await harness.list_backups()] == ["failed", "succeeded"]
        assert harness.read_files() == {"noise": noise}
        await harness.restore(earlier.id, verify_only=True)


@pytest.mark.needs("root")
async def test_safety_backup_avoids_a_full_target(harness: BackupHarness, tmp_path: Path) -> None:
    await harness.deploy_components(files=declare_component())
    harness.write_files(note="first")
    backup = await harness.back_up()
    harness.write_files(note="second")

    with mount_small_disk(tmp_path / "disk") as disk:
        # The schedule's target is the first choice for a safety backup.
        await harness.add_target("nas", disk / "shop")
        await harness.store.backup_policies.save_schedule(BackupSchedule(app=APP, project="default", target="nas"))
        with suppress(OSError):
            (disk / "filler").write_bytes(bytes(5 << 20))

        # A target that the user has named is not replaced by another.
        refused = await harness.try_restore(backup.id, safety_backup="nas")
        assert refused.failure
        assert refused.failure.code == "BackupTargetFull"
        assert ".go:" not in refused.failure.model_dump_json()
        assert harness.read_files() == {"note": "second"}

        restore = await harness.restore(backup.id)
        assert restore.notes == ("The backup target nas has no space left. The safety backup goes to local.",)
        assert harness.read_files() == {"note": "first"}

        # The safety backup has the earlier data. With `none`, no further one is made.
        assert restore.previous_backup_id
        backup_count = len(await harness.list_backups())
        await harness.restore(restore.previous_backup_id, safety_backup="none")
        assert harness.read_files() == {"note": "second"}
        assert len(await harness.list_backups()) == backup_count


@pytest.mark.needs("root")
async def test_partial_backup_can_be_restored(harness: BackupHarness) -> None:
    if os.geteuid():
        skip_missing("the right to create a device file")
    await harness.deploy_components(broken=declare_component(), files=declare_component())
    harness.write_files(note="kept")

    # A volume with a device file cannot be archived.
    os.mknod(harness.near.get_path("broken/data") / "device", stat.S_IFCHR, os.makedev(1, 3))
    backup = await harness.try_backup()
    assert backup.failure
    assert "Data of broken is missing" in backup.failure.message
    assert [part.component for part in backup.parts] == ["files"]

    harness.write_files()
    restore = await harness.restore(backup.id)
    assert "is partial" in " ".join(restore.notes)
    assert harness.read_files() == {"note": "kept"}
    assert (await harness.store.backups.get(backup.id)).status == "partial"
