"""What is gone from its provider, and the change that comes next."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from temporalio.client import Client

from activities.options import QUEUE
from tests.stores import new_store
from tests.workflows.release_world import World, all_of, clock, ended, instance
from workers.recovery.startup_sweep import sweep


@pytest.fixture
async def world(client: Client, tmp_path: Path) -> AsyncIterator[World]:
    store = await new_store(tmp_path / "iarnet.db", clock)
    yield World(client, store, tmp_path)
    await store.aclose()


async def lose(world: World, name: str) -> None:
    """It is removed past us, and the provider's monitor hears of it."""
    [known] = await world.store.instances.list(names=[name])
    world.provider.lose(name)
    await world.store.instances.record(known.model_copy(update={"state": "removed", "exit_code": None}))


async def test_a_job_that_was_cleared_away_is_not_done_again(world: World) -> None:
    done = instance("pruned", "migrate", 1)
    made: list[str] = []

    async def note(operation: str, name: str) -> None:
        if operation == "create":
            made.append(name)

    async with world.working():
        assert await ended(await world.deploy("pruned", 1)) is None
        await lose(world, done)
        await lose(world, instance("pruned", "mail", 1))
        world.moment = note
        assert await ended(await world.deploy("pruned", 1, cause="heal")) is None
        assert made == [instance("pruned", "mail", 1)]
        assert {i.name for i in await world.store.instances.list("pruned")} == all_of("pruned", 1)
        assert await ended(await world.deploy("pruned", 2)) is None
        assert instance("pruned", "migrate", 2) in made, "another job is another"
        assert {i.name for i in await world.store.instances.list("pruned")} == all_of("pruned", 2)
        await world.end_watches("pruned")


async def test_of_what_is_lost_and_replaced_nothing_is_left(world: World) -> None:
    """A row of it would be healed for ever."""
    async with world.working():
        assert await ended(await world.deploy("torn", 1)) is None
        await lose(world, instance("torn", "web", 1))
        assert await ended(await world.deploy("torn", 2)) is None
        assert {i.name for i in await world.store.instances.list("torn")} == all_of("torn", 2)
        await world.end_watches("torn")


async def test_what_ran_while_its_rows_were_forgotten_runs_on(client: Client, world: World) -> None:
    """Its provider was given up for lost, and is connected again: nothing starts anew, and no job is done again. Nor
    where nothing has changed since an earlier revision."""
    change: dict[str, Any] = {"arg": {"app": "found", "revision": 2}, "id": "change.found", "task_queue": QUEUE}
    async with world.working():
        assert await ended(await world.deploy("found", 1)) is None
        first = await world.store.facts.revision("found", 1)
        assert first
        await world.store.facts.save_revision(first.model_copy(update={"number": 2}))
        assert await ended(await client.start_workflow("DeployApp", **change)) is None
        before = await world.instances("found")
        for name in before:
            await world.store.instances.forget(name)
        assert await ended(await client.start_workflow("DeployApp", **change)) is None
        assert await world.instances("found") == before
        assert {i.name for i in await world.store.instances.list("found")} == before.keys() == all_of("found", 1)
        await world.end_watches("found")


@pytest.mark.parametrize("kind", ["StopApp", "DeleteApp"])
async def test_what_was_to_end_does_when_the_run_is_lost(client: Client, world: World, kind: str) -> None:
    """As with Temporal's data; a node that starts finds an application of which no change runs."""
    app = f"lost{kind.lower()}"
    reached = asyncio.Event()

    async def hang(operation: str, name: str) -> None:
        if (operation, name) == ("remove", instance(app, "api", 1)) and not reached.is_set():
            reached.set()
            await asyncio.Event().wait()

    async with world.working():
        assert await ended(await world.deploy(app, 1)) is None
        world.moment = hang
        run = await client.start_workflow(kind, {"app": app}, id=f"change.{app}", task_queue=QUEUE)
        await asyncio.wait_for(reached.wait(), 60)
        await run.terminate()
    async with world.working():
        await sweep(client, world.store, world.watching(), {f"watch.{app}"})
        assert await ended(client.get_workflow_handle(f"change.{app}")) is None
        assert await world.instances(app) == {}
        assert (await world.store.apps.get(app)).status == "stopped"
