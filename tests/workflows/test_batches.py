"""Many instances come and go in one activity, with all that is promised of one activity each."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from temporalio.api.history.v1 import HistoryEvent
from temporalio.client import Client, WorkflowHandle
from temporalio.exceptions import ApplicationError, CancelledError

from activities.options import QUEUE
from iarnet.errors import ProviderRefused, ProviderUnavailable
from iarnet.models.workflow_io import ChangeRequest, Progress
from iarnet.planning.batches import MANY
from tests.replay.histories import words
from tests.stores import new_store
from tests.workflows.release_world import World, all_of, clock, ended, instance, nothing

Run = WorkflowHandle[Any, Any]


@pytest.fixture
async def world(client: Client, tmp_path: Path) -> AsyncIterator[World]:
    """Its batch is `api` and the replicas of `web`, which need that."""
    store = await new_store(tmp_path / "iarnet.db", clock)
    yield World(client, store, tmp_path, webs=MANY)
    await store.aclose()


async def summaries(run: Run) -> list[str]:
    """Of its activities, as the web UI shows them."""
    events = [e for e in (await run.fetch_history()).events if e.HasField("activity_task_scheduled_event_attributes")]
    return [_summary(event) for event in events]


async def red(run: Run) -> list[tuple[str, str]]:
    """Summary and error of the activities that have failed."""
    events = (await run.fetch_history()).events
    failed = [e.activity_task_failed_event_attributes for e in events]
    return [
        (_summary(events[each.scheduled_event_id - 1]), each.failure.application_failure_info.type)
        for each in failed
        if each.scheduled_event_id
    ]


def _summary(event: HistoryEvent) -> str:
    return event.user_metadata.summary.data.decode().strip('"')


def alone(told: list[str], component: str) -> set[str]:
    return {summary.split()[1] for summary in told if f"-{component}-" in summary}


async def test_they_come_in_their_order_and_the_story_is_told_meanwhile(world: World) -> None:
    held, started = asyncio.Event(), list[str]()

    async def hold(operation: str, name: str) -> None:
        if operation == "start":
            started.append(name.split("-")[2])
        if (operation, name) == ("probe", instance("order", "web", 1, 3)):
            await held.wait()

    async def phases() -> dict[str, str]:
        return {c.component: c.phase for c in (await run.query("progress", result_type=Progress)).components}

    world.moment = hold
    async with world.working():
        run = await world.deploy("order", 1)
        async with asyncio.timeout(60):
            while (await phases()).get("api") != "healthy":  # noqa: ASYNC110 - a query tells nobody
                await asyncio.sleep(0.1)
        held.set()
        assert await ended(run) is None
        assert set((await phases()).values()) == {"healthy", "completed"}
        await world.end_watches("order")
    assert [name for name in started if name != "mail"] == ["db", "migrate", "api", *["web"] * MANY]
    told = await summaries(run)
    assert f"deploy {MANY + 1} instances of api and 1 more" in told
    assert (alone(told, "web"), alone(told, "migrate")) == (set(), {instance("order", "migrate", 1)})


async def test_one_that_fails_is_named_and_not_tried_again_and_all_goes_back(world: World) -> None:
    broken, tries = instance("back", "web", 2, 5), Counter[str]()

    async def refuse(operation: str, name: str) -> None:
        if (operation, name) == ("start", broken):
            tries[name] += 1
            raise ProviderRefused(f"{password} is wrong", hint="mend it")

    await world.secrets.ensure("back/password")
    password = await world.secrets.get("back/password")
    async with world.working():
        assert await ended(await world.deploy("back", 1)) is None
        world.moment = refuse
        run = await world.deploy("back", 2)
        error = await ended(run)
        await world.end_watches("back")
    assert isinstance(error, ApplicationError)
    assert (error.type, error.message.startswith("web: "), tries) == ("ProviderRefused", True, {broken: 1})
    assert await red(run) == [(f"deploy {MANY + 1} instances of api and 1 more", "ProviderRefused")]
    assert password not in words(await run.fetch_history())
    assert (await world.last("back")).status == "rolled-back"
    assert (await world.instances("back")).keys() == all_of("back", 1, MANY)
    assert world.lonely == []


async def test_nothing_begins_behind_one_that_fails(world: World) -> None:
    made: list[str] = []

    async def note(operation: str, name: str) -> None:
        if operation == "create":
            made.append(name.split("-")[2])

    world.moment, world.broken = note, {instance("behind", "api", 1)}
    async with world.working():
        assert await ended(await world.deploy("behind", 1))
    assert ("api" in made, "web" in made) == (True, False)
    assert await world.instances("behind") == {}


@pytest.mark.parametrize("error", [ProviderUnavailable("The engine is away", hint="wait"), KeyError("a mistake")])
async def test_what_may_do_another_time_gets_an_activity_of_its_own(world: World, error: Exception) -> None:
    app = f"again{type(error).__name__.lower()}"
    errors = {instance(app, "web", 1, 2): [error, error]}

    async def stumble(operation: str, name: str) -> None:
        if operation == "start" and errors.get(name):
            raise errors[name].pop()

    world.moment = stumble
    async with world.working():
        run = await world.deploy(app, 1)
        assert await ended(run) is None
        await world.end_watches(app)
    assert alone(await summaries(run), "web") == errors.keys()
    assert (await world.instances(app)).keys() == all_of(app, 1, MANY)


async def test_what_was_begun_is_finished_though_another_has_failed(world: World) -> None:
    """So that it is not left half-way where what is well stays for a retry."""
    late, broken = instance("beside", "web", 1, 0), instance("beside", "web", 1, MANY - 1)
    errors = [ProviderUnavailable("The engine is away", hint="wait")]

    async def stumble(operation: str, name: str) -> None:
        if (operation, name) == ("start", late) and errors:
            raise errors.pop()

    world.moment, world.broken = stumble, {broken}
    async with world.working():
        assert await ended(await world.deploy("beside", 1, on_failure="hold"))
        await world.end_watches("beside")
    there = await world.instances("beside")
    assert there.keys() == all_of("beside", 1, MANY) - {broken}
    assert there[late].state == "running"


async def test_what_one_that_is_cut_short_has_made_is_adopted(world: World) -> None:
    last, reached = instance("cut", "web", 1, MANY - 1), asyncio.Event()

    async def hang(operation: str, name: str) -> None:
        if (operation, name) == ("start", last):
            reached.set()
            await asyncio.Event().wait()

    world.moment = hang
    async with world.working():
        run = await world.deploy("cut", 1)
        await asyncio.wait_for(reached.wait(), 60)
    before = {(name, found.id) for name, found in (await world.instances("cut")).items()}
    world.moment = nothing
    async with world.working():
        assert await ended(run) is None
        await world.end_watches("cut")
    after = await world.instances("cut")
    assert after.keys() == all_of("cut", 1, MANY)
    assert before <= {(name, found.id) for name, found in after.items()}
    assert after[last].state == "running"


async def test_a_stop_that_is_cancelled_brings_back_what_it_has_taken_away(world: World, client: Client) -> None:
    async def cancel(operation: str, name: str) -> None:
        if (operation, name) == ("remove", instance("regret", "api", 1)):
            await client.get_workflow_handle("change.regret").cancel()
            await asyncio.Event().wait()

    async with world.working():
        assert await ended(await world.deploy("regret", 1)) is None
        world.moment = cancel
        run = await client.start_workflow(
            "StopApp", ChangeRequest(app="regret"), id="change.regret", task_queue=QUEUE
        )
        assert isinstance(await ended(run), CancelledError)
        await world.end_watches("regret")
    assert any(summary.startswith(f"remove {MANY + 4} instances") for summary in await summaries(run))
    assert (await world.instances("regret")).keys() == all_of("regret", 1, MANY)
