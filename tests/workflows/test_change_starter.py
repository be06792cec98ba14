"""The conflict policies of the change starter, on a task queue without workers."""

from pathlib import Path

import pytest
from temporalio.client import Client

from activities.change_starter import ChangeStarter
from iarnet.errors import ChangeInProgress
from iarnet.models.workflow_io import ChangeRequest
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
