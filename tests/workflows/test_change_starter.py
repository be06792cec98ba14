"""The conflict policies of the change starter, on a task queue without workers."""

from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest
from temporalio.client import Client

from activities.change_starter import ChangeStarter
from iarnet.errors import ChangeInProgress
from iarnet.models.rollout import RolloutStatus
from iarnet.models.workflow_io import ChangeRequest
from tests.contract.store.builders import begin_input
from tests.support.rollouts import build_rollout
from tests.support.stores import new_store
from tests.workflows.release_harness import ReleaseHarness, clock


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
