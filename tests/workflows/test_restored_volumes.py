"""A restored node starts nothing on a volume that may have moved since its backup."""

from functools import partial
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from temporalio.client import Client

from activities.bindings import BindingActivities
from activities.newer_instances import is_newer_than_store
from activities.options import SHARED_TASK_QUEUE
from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.errors import ConfirmationRequired, VolumeUnavailable
from iarnet.models.resource_binding import RestartQuery
from iarnet.models.volume import VolumeRecord
from iarnet.models.volume_helper import HelperVolume, VolumeHelper
from iarnet.models.workflow_io import ChangeRequest
from iarnet.store.factory import open_database, open_store
from iarnet.store.snapshots import load_snapshot, write_snapshot
from tests.workflows.move_harness import APP, MoveHarness, run_move_harness
from tests.workflows.release_harness import NODE, clock, wait_for_error


async def back_up(harness: MoveHarness, directory: Path) -> None:
    await harness.store.installation.get_or_create_owner(NODE)
    database = open_database(f"sqlite:///{directory}/iarnet.db")
    await database.read(partial(write_snapshot, file=directory / "snapshot.db"))
    await database.aclose()


async def restore(harness: MoveHarness, directory: Path) -> None:
    """Give the harness the store of the backup. Workers that start afterwards use it."""
    database = open_database(url := f"sqlite:///{directory}/restored.db")
    await database.write(partial(load_snapshot, file=directory / "snapshot.db", taken_at=clock(), now=clock()))
    await database.aclose()
    harness.use_store(await open_store(url, clock))


async def change(client: Client, workflow: str = "DeployApp") -> BaseException | None:
    request = ChangeRequest(app=APP, revision=1) if workflow == "DeployApp" else ChangeRequest(app=APP, cause="stop")
    handle = await client.start_workflow(workflow, request, id=f"change.{APP}", task_queue=SHARED_TASK_QUEUE)
    return await wait_for_error(handle)


@pytest.mark.parametrize("is_stopped", [False, True])
async def test_moved_component_waits_for_a_confirmation(client: Client, tmp_path: Path, is_stopped: bool) -> None:
    async with run_move_harness(client, tmp_path) as harness:
        await back_up(harness, tmp_path)
        assert await wait_for_error(await harness.start_move("db")) is None
        if is_stopped:  # then no instance on the target shows that anything has happened
            assert await change(client, "StopApp") is None
            await client.get_workflow_handle(f"watch.{APP}").result()  # it may outlive the stop briefly
            await harness.watch_activities().ensure_watch(APP)  # the harness expects one
    await restore(harness, tmp_path)
    store = harness.store
    async with harness.run_workers():
        assert await harness.watch_activities().start_change(ChangeRequest(app=APP, cause="heal"))
        assert ((await store.apps.get(APP)).status, len(await store.deployments.list(APP))) == ("degraded", 1)
        assert "db/data on near" in str(await change(client))
        assert await is_newer_than_store(store, harness.providers, APP) != is_stopped
        volumes = (HelperVolume(key="db/data"),)
        with pytest.raises(VolumeUnavailable):
            await harness.helpers.start(
                VolumeHelper(app=APP, provider_id="near", volumes=volumes, workflow_id="backup", run_id="run")
            )
        assert harness.locate("db") == ([] if is_stopped else ["far"])

        await store.volumes.confirm([VolumeRecord(app=APP, key="db/data", provider_id="far")], exclusive=True)
        assert await change(client) is None
        assert harness.locate("db") == ["far"]
        await harness.end_watches(APP)
    await store.aclose()


async def test_instance_that_mounts_a_volume_confirms_it_for_good(client: Client, tmp_path: Path) -> None:
    async with run_move_harness(client, tmp_path) as harness:
        await back_up(harness, tmp_path)
    await restore(harness, tmp_path)
    async with harness.run_workers():
        assert [await change(client, "StopApp"), await change(client)] == [None, None]
        assert harness.locate("db") == ["near"]
        await harness.end_watches(APP)
    await harness.store.aclose()


async def test_only_a_user_changes_an_application_that_is_newer(
    client: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with run_move_harness(client, tmp_path) as harness:
        await back_up(harness, tmp_path)
        assert await wait_for_error(await harness.deploy(APP, 2)) is None
    await restore(harness, tmp_path)
    store, changes = harness.store, harness.watch_activities().changes
    for cause in ("deploy", "stop", "delete"):
        with pytest.raises(ConfirmationRequired):
            await changes.submit(ChangeRequest(app=APP, cause=cause), initiator="system", on_conflict="preempt")
    assert [event.kind for event in await store.events.list(APP)].count("app.newer-than-store") == 1

    monkeypatch.setattr("activities.bindings.list_outdated_components", AsyncMock(return_value=("web",)))
    plan = BindingActivities(
        store, harness.secrets, harness.providers, ResourceCatalog(), clock
    ).plan_password_restart
    assert await plan(RestartQuery(app=APP, resource="main", initiator="system")) is None
    assert await plan(RestartQuery(app=APP, resource="main", initiator="user"))

    await changes.submit(ChangeRequest(app=APP, revision=1), initiator="user")
    await client.get_workflow_handle(f"change.{APP}").terminate()
    await store.aclose()
