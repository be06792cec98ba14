"""The conflict policies of the change starter, which starts its runs on a task queue without workers."""

import asyncio
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest
from temporalio.client import Client

from activities.change_starter import ChangeStarter
from iarnet.errors import ChangeInProgress
from iarnet.models.app import AppEvent
from iarnet.models.backup import BACKUP_WORKFLOW, BackupRequest
from iarnet.models.rollout import RolloutStatus
from iarnet.models.workflow_io import ChangeRequest
from tests.contract.store.builders import begin_input
from tests.support.rollouts import build_rollout
from tests.support.stores import new_store
from tests.workflows.release_harness import ReleaseHarness, clock, wait_for_error


@pytest.mark.parametrize(("holder", "winner"), [("DeployApp", "StopApp"), ("RestoreBackup", "RestoreBackup")])
async def test_forced_stop_preempts_only_deployments(
    client: Client, tmp_path: Path, holder: str, winner: str
) -> None:
    harness, app = ReleaseHarness(client, await new_store(tmp_path / "iarnet.db", clock), tmp_path), "contested"
    await harness.save_revision(app, 1)
    changes = ChangeStarter(client, harness.store, harness.providers, clock, task_queue="unserved")
    run_id = await changes.start(holder, ChangeRequest(app=app), app=app, cause="deploy", initiator="user")
    with pytest.raises(ChangeInProgress) as raised:
        await changes.submit(ChangeRequest(app=app, cause="stop"), initiator="system")
    assert raised.value.where == f"change.{app}/{run_id}"

    assert await changes.force_stop(app) == (winner == "StopApp")
    latest = client.get_workflow_handle(f"change.{app}")
    assert (await latest.describe()).workflow_type == winner
    await latest.terminate()
    await harness.store.aclose()


@pytest.mark.parametrize("status", ["rolling-back", "rolled-back"])
async def test_user_waits_for_the_lock_only_once_its_holder_has_closed_the_rollout(
    client: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, status: RolloutStatus
) -> None:
    store, app = await new_store(tmp_path / "iarnet.db", clock), status
    harness, request = ReleaseHarness(client, store, tmp_path), ChangeRequest(app=app)
    await harness.save_revision(app, 1)
    changes = ChangeStarter(client, store, harness.providers, clock, task_queue="unserved")
    run_id = await changes.start("DeployApp", request, app=app, cause="rollout", initiator="user")
    holder = await store.deployments.begin(begin_input(app=app, run_id=run_id))
    await store.rollouts.start(build_rollout(id=f"{app}.2", app=app, status=status, ending_deployment=holder.id))
    list_deployments, latest = store.deployments.list, client.get_workflow_handle(f"change.{app}")

    async def end_holder_after_the_conflict(*arguments: Any, **options: Any) -> object:
        await latest.terminate()
        return await list_deployments(*arguments, **options)

    monkeypatch.setattr(store.deployments, "list", end_holder_after_the_conflict)
    with pytest.raises(ChangeInProgress) if status == "rolling-back" else nullcontext():
        await changes.submit(request, initiator="user")
        await latest.terminate()
    await store.aclose()


async def test_user_gets_the_lock_as_soon_as_a_deployment_has_reported_its_success(
    client: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """On a slow node, a run holds the lock for seconds after its last event."""
    app = "prompt"
    store = await new_store(tmp_path / "iarnet.db", clock)
    harness = ReleaseHarness(client, store, tmp_path, webs=1)
    changes = ChangeStarter(client, store, harness.providers, clock, task_queue="unserved")
    add_event = store.events.add
    list_deployments = store.deployments.list
    has_met_the_lock = asyncio.Event()
    backups: list[asyncio.Task[str]] = []

    async def request_backup_on_success(event: AppEvent) -> AppEvent:
        """Keep the deployment's run open until the request has found the lock held."""
        added = await add_event(event)
        if event.kind == "change.succeeded":
            start = changes.start(BACKUP_WORKFLOW, BackupRequest(app=app), app=app, cause="backup", initiator="user")
            backups.append(asyncio.create_task(start))
            await has_met_the_lock.wait()
        return added

    async def notice_the_conflict(*arguments: Any, **options: Any) -> object:
        deployments = await list_deployments(*arguments, **options)
        if asyncio.current_task() in backups:
            has_met_the_lock.set()
        return deployments

    monkeypatch.setattr(store.events, "add", request_backup_on_success)
    monkeypatch.setattr(store.deployments, "list", notice_the_conflict)
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy(app, 1)) is None
        await harness.end_watches(app)

    (backup,) = backups
    run_id = await backup
    latest = client.get_workflow_handle(f"change.{app}")
    assert (await latest.describe()).run_id == run_id
    await latest.terminate()
    await store.aclose()
