"""Changes that follow the loss of instances, records or workflow runs."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from temporalio.client import Client

from activities.options import SHARED_TASK_QUEUE
from tests.support.stores import new_store
from tests.workflows.release_harness import ReleaseHarness, all_instance_names, clock, instance_name, wait_for_error
from workers.recovery.missing_workflows import start_missing_workflows


@pytest.fixture
async def harness(client: Client, tmp_path: Path) -> AsyncIterator[ReleaseHarness]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    yield ReleaseHarness(client, store, tmp_path)
    await store.aclose()


async def remove_externally(harness: ReleaseHarness, name: str) -> None:
    """Remove the instance externally, and record that as the provider's monitor would."""
    [known] = await harness.store.instances.list(names=[name])
    harness.provider.remove_externally(name)
    await harness.store.instances.record(known.model_copy(update={"state": "removed", "exit_code": None}))


async def test_pruned_job_is_not_rerun(harness: ReleaseHarness) -> None:
    done = instance_name("pruned", "migrate", 1)
    created: list[str] = []

    async def record(operation: str, name: str) -> None:
        if operation == "create":
            created.append(name)

    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("pruned", 1)) is None
        await remove_externally(harness, done)
        await remove_externally(harness, instance_name("pruned", "mail", 1))
        harness.before_step = record
        assert await wait_for_error(await harness.deploy("pruned", 1, cause="heal")) is None
        assert created == [instance_name("pruned", "mail", 1)]
        assert {i.name for i in await harness.store.instances.list("pruned")} == all_instance_names("pruned", 1)
        assert await wait_for_error(await harness.deploy("pruned", 2)) is None
        assert instance_name("pruned", "migrate", 2) in created, "a changed job runs again"
        assert {i.name for i in await harness.store.instances.list("pruned")} == all_instance_names("pruned", 2)
        await harness.end_watches("pruned")


async def test_replacing_lost_instance_deletes_its_record(harness: ReleaseHarness) -> None:
    """A leftover record would trigger healing forever."""
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("torn", 1)) is None
        await remove_externally(harness, instance_name("torn", "web", 1))
        assert await wait_for_error(await harness.deploy("torn", 2)) is None
        assert {i.name for i in await harness.store.instances.list("torn")} == all_instance_names("torn", 2)
        await harness.end_watches("torn")


async def test_adopts_running_instances_whose_records_were_deleted(client: Client, harness: ReleaseHarness) -> None:
    """A lost provider is reconnected: nothing restarts and no job reruns, even one from an earlier revision."""
    change: dict[str, Any] = {
        "arg": {"app": "found", "revision": 2},
        "id": "change.found",
        "task_queue": SHARED_TASK_QUEUE,
    }
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("found", 1)) is None
        first = await harness.store.revisions.get("found", 1)
        assert first
        await harness.store.revisions.save(first.model_copy(update={"number": 2}))
        assert await wait_for_error(await client.start_workflow("DeployApp", **change)) is None
        before = await harness.instances("found")
        for name in before:
            await harness.store.instances.delete(name)
        assert await wait_for_error(await client.start_workflow("DeployApp", **change)) is None
        assert await harness.instances("found") == before
        assert (
            {i.name for i in await harness.store.instances.list("found")}
            == before.keys()
            == all_instance_names("found", 1)
        )
        await harness.end_watches("found")


@pytest.mark.parametrize("kind", ["StopApp", "DeleteApp"])
async def test_interrupted_stop_is_completed_at_startup(client: Client, harness: ReleaseHarness, kind: str) -> None:
    """As after a loss of Temporal's data: a starting node finds an application whose change is not running."""
    app = f"lost{kind.lower()}"
    reached = asyncio.Event()

    async def hang(operation: str, name: str) -> None:
        if (operation, name) == ("remove", instance_name(app, "api", 1)) and not reached.is_set():
            reached.set()
            await asyncio.Event().wait()

    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy(app, 1)) is None
        harness.before_step = hang
        run = await client.start_workflow(kind, {"app": app}, id=f"change.{app}", task_queue=SHARED_TASK_QUEUE)
        await asyncio.wait_for(reached.wait(), 60)
        await run.terminate()
    async with harness.run_workers():
        await start_missing_workflows(client, harness.store, harness.watch_activities(), {f"watch.{app}"})
        assert await wait_for_error(client.get_workflow_handle(f"change.{app}")) is None
        assert await harness.instances(app) == {}
        assert (await harness.store.apps.get(app)).status == "stopped"
