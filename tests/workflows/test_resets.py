"""A reset retries a failed deployment, and repeats or undoes nothing else, whichever event it returns to."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from temporalio.client import Client
from temporalio.exceptions import ApplicationError

from activities.options import SHARED_TASK_QUEUE
from iarnet.models.access import ACTOR_MEMO_KEY, SYSTEM_ACTOR
from iarnet.planning.operation_batches import MIN_BATCH_SIZE
from tests.replay.histories import replay
from tests.support.resets import Run, get_latest_run, list_reset_points, reset_run
from tests.support.stores import new_store
from tests.workflows.release_harness import (
    ReleaseHarness,
    all_instance_names,
    clock,
    instance_name,
    wait_for_error,
)


@pytest.fixture
async def node(client: Client, tmp_path: Path, request: pytest.FixtureRequest) -> AsyncIterator[ReleaseHarness]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    harness = ReleaseHarness(client, store, tmp_path, webs=getattr(request, "param", 2))
    async with harness.run_workers():
        yield harness
        await harness.end_watches(*(app.name for app in await store.apps.list()))
    await store.aclose()


async def finish(client: Client, run: Run, code: str | None = None) -> Run:
    assert getattr(error := await wait_for_error(run), "type", error) == code, error
    return await get_latest_run(client, run.id)


async def assert_refused(client: Client, node: ReleaseHarness, run: Run, reason: str) -> None:
    """Reset a run to each of its events, and check that it says why without calling the provider."""
    app, calls = run.id.removeprefix("change."), []

    async def record(operation: str, name: str) -> None:
        calls.append((operation, name))

    node.before_step = record
    before = await node.store.deployments.list(app), await node.store.apps.get(app)
    for event_id in await list_reset_points(run):
        error = await wait_for_error(reset := await reset_run(client, run, event_id))
        assert isinstance(error, ApplicationError)
        assert error.message.startswith("ResetRefused: ")
        assert reason in error.message
        await replay(await reset.fetch_history())
    assert calls == []
    assert (await node.store.deployments.list(app), await node.store.apps.get(app)) == before


@pytest.mark.parametrize(
    ("node", "app"),
    [(2, "single"), (MIN_BATCH_SIZE, "batched")],
    indirect=["node"],
)
async def test_reset_retries_and_keeps_what_is_healthy(client: Client, node: ReleaseHarness, app: str) -> None:
    node.broken.add(instance_name(app, "api", 1))
    failed = await finish(client, await node.deploy(app, 1, on_failure="hold"), "ProviderRefused")
    database = (await node.instances(app))[instance_name(app, "db", 1)]
    for number, event_id in enumerate(await list_reset_points(failed), 2):
        retry = await finish(client, reset := await reset_run(client, failed, event_id), "ProviderRefused")
        deployment = await node.last_deployment(app)
        assert (deployment.number, deployment.cause, deployment.run_id) == (number, "retry", retry.run_id)
        await replay(await reset.fetch_history())

    node.broken.clear()
    await finish(client, await reset_run(client, retry, (await list_reset_points(retry))[-1]))
    instances = await node.instances(app)
    assert instances.keys() >= all_instance_names(app, 1)
    assert instances[database.name] == database
    await assert_refused(client, node, reset, "would undo the later change")


async def test_reset_retries_a_cancelled_deployment(client: Client, node: ReleaseHarness) -> None:
    starting, cancelled = asyncio.Event(), asyncio.Event()

    async def pause(operation: str, name: str) -> None:
        if operation == "start" and "-api-r2" in name:
            starting.set()
            await cancelled.wait()

    await finish(client, await node.deploy("aborted", 1))
    node.before_step = pause
    run = await node.deploy("aborted", 2)
    await starting.wait()
    await run.cancel()
    cancelled.set()
    assert await wait_for_error(run)
    run = await get_latest_run(client, run.id)
    await finish(client, await reset_run(client, run, (await list_reset_points(run))[-1]))
    assert (await node.instances("aborted")).keys() == all_instance_names("aborted", 2)


async def test_healing_does_not_prevent_a_retry(client: Client, node: ReleaseHarness) -> None:
    await finish(client, await node.deploy("healed", 1))
    node.broken.add(instance_name("healed", "api", 2))
    failed = await finish(client, await node.deploy("healed", 2), "ProviderRefused")
    heal, memo = {"app": "healed", "cause": "heal", "revision": 1}, {ACTOR_MEMO_KEY: SYSTEM_ACTOR}
    await client.execute_workflow("DeployApp", heal, id=failed.id, task_queue=SHARED_TASK_QUEUE, memo=memo)
    node.broken.clear()
    await finish(client, await reset_run(client, failed, (await list_reset_points(failed))[0]))
    assert (await node.instances("healed")).keys() == all_instance_names("healed", 2)


async def test_reset_undoes_no_later_change(client: Client, node: ReleaseHarness) -> None:
    succeeded = await finish(client, await node.deploy("newer", 1))
    node.broken.add(instance_name("newer", "db", 2))
    failed = await finish(client, await node.deploy("newer", 2), "ProviderRefused")
    node.broken.clear()
    stop = await client.start_workflow("StopApp", {"app": "newer"}, id=failed.id, task_queue=SHARED_TASK_QUEUE)
    stopped = await finish(client, stop)
    await finish(client, await node.deploy("newer", 3))

    await assert_refused(client, node, succeeded, "newer.1 succeeded")
    await assert_refused(client, node, failed, "would undo the later change newer.4 (deploy)")
    await assert_refused(client, node, stopped, "does not repeat StopApp")
