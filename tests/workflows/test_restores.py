"""Backups and restores of applications that are stopped, crashed, deleted or newer than their backup."""

import re
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from temporalio.client import Client

from iarnet.models.backup_schedule import SCHEDULED_WORKFLOW, BackupSchedule, ScheduledBackupRequest
from tests.workflows.backup_harness import POISON, BackupHarness, declare_component, run_backup_harness
from tests.workflows.move_harness import APP
from tests.workflows.release_harness import instance_name

pytestmark = pytest.mark.needs("debian-package")


@pytest.fixture
async def harness(client: Client, tmp_path: Path) -> AsyncIterator[BackupHarness]:
    async with run_backup_harness(client, tmp_path) as running:
        yield running


async def test_crashed_application_is_restored(harness: BackupHarness) -> None:
    await harness.deploy_components(files=declare_component("database"))
    harness.write_files(note="good")
    backup = await harness.back_up()

    # The instance has exited, and cannot start on its data.
    harness.write_files(**{POISON: ""})
    name = instance_name(APP, "files", 1)
    harness.near.exit_instance(name, exit_code=137)
    await harness.store.instances.record((await harness.instances(APP))[name])

    await harness.restore(backup.id)

    assert harness.read_files() == {"note": "good"}
    assert harness.locate("files") == ["near"]
    assert await harness.get_status() == "running"


async def test_program_that_crashes_on_any_data_does_not_prevent_a_restore(harness: BackupHarness) -> None:
    # `report` reads the volume of `files`, and fails because of its own.
    compose = """
services:
  files: {image: "busybox:stable", expose: ["6000"], volumes: ["data:/data"]}
  report: {image: "busybox:stable", expose: ["6001"], volumes: ["data:/data:ro", "own:/own"]}
volumes: {data: {}, own: {}}
"""
    await harness.deploy_files(APP, compose_DOT_yaml=compose)
    harness.write_files(note="good")
    backup = await harness.back_up(components=("files",))
    harness.write_files(note="bad")
    harness.write_files("report/own", **{POISON: ""})

    # While the application is running, the restore is undone.
    undone = await harness.try_restore(backup.id)
    assert undone.failure
    assert f"`iarnet apps stop {APP}`" in undone.failure.hint
    assert harness.read_files() == {"note": "bad"}

    # After the command in the hint, the restored data stays.
    await harness.change("StopApp")
    kept = await harness.try_restore(backup.id)
    assert kept.failure
    assert f"The data was restored, but {APP} did not start" in kept.failure.message
    assert harness.read_files() == {"note": "good"}


async def test_stopped_application_is_backed_up_and_verified_without_a_start(harness: BackupHarness) -> None:
    await harness.deploy_components(files=declare_component("database"))
    harness.write_files(note="kept")
    await harness.store.backup_policies.save_schedule(BackupSchedule(app=APP, project="default"))
    await harness.change("StopApp")

    request = ScheduledBackupRequest(app=APP)
    assert await harness.run(SCHEDULED_WORKFLOW, request, f"backup-schedule.{APP}.run") is None
    (backup,) = await harness.list_backups()
    assert backup.status == "succeeded"
    assert await harness.get_status() == "stopped"

    verification = await harness.restore(backup.id, verify_only=True)
    assert [check.level for check in verification.checks] == ["health"]
    assert await harness.get_status() == "stopped"
    assert await harness.instances(APP) == {}


async def test_volumes_of_a_deleted_application_are_backed_up(harness: BackupHarness) -> None:
    await harness.deploy_components(files=declare_component("database"))
    harness.write_files(note="kept")
    await harness.change("DeleteApp", keep_data=True)

    backup = await harness.back_up()
    await harness.restore(backup.id, verify_only=True)
    assert harness.list_leftovers() == []

    await harness.activate(harness.far)
    await harness.deploy_components("copy", files=declare_component("database", placement={"provider": "far"}))
    await harness.restore(backup.id, "copy")
    assert (harness.far.get_path("files/data") / "note").read_text() == "kept"


async def test_newer_job_runs_only_on_request(harness: BackupHarness) -> None:
    def count_migrations() -> int:
        return sum("-migrate-" in name for name in harness.started)

    compose = """
services:
  migrate: {image: "busybox:stable", command: touch /data/first, volumes: ["data:/data"]}
  files:
    image: busybox:stable
    expose: ["6000"]
    volumes: ["data:/data"]
    depends_on: {migrate: {condition: service_completed_successfully}}
volumes: {data: {}}
"""
    await harness.deploy_files(APP, compose_DOT_yaml=compose)
    backup = await harness.back_up()
    await harness.change("DeployApp", settings={"migrate.command": "touch /data/second"})
    await harness.change("StopApp")
    assert count_migrations() == 2

    # The restore starts the application without the job.
    restore = await harness.restore(backup.id)
    assert await harness.get_status() == "running"
    assert count_migrations() == 2

    # Both commands in its note work.
    (note,) = restore.notes
    assert re.findall("`iarnet (.*?)`", note) == [
        f"rollback {APP} --revision r2 --run-jobs",
        f"rollback {APP} --revision r1",
    ]
    await harness.change("DeployApp", cause="rollback", revision=2, run_jobs=True)
    assert count_migrations() == 3
    await harness.change("DeployApp", cause="rollback", revision=1)
