"""Batched operations keep the guarantees of individual activities."""

import asyncio
from collections import Counter
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from temporalio.api.history.v1 import HistoryEvent
from temporalio.client import Client, WorkflowHandle
from temporalio.exceptions import ApplicationError, CancelledError

from activities.options import SHARED_TASK_QUEUE
from iarnet.errors import ProviderRefused, ProviderUnavailable
from iarnet.models.deployment import DeploymentProgress
from iarnet.models.workflow_io import ChangeRequest
from iarnet.planning.operation_batches import MIN_BATCH_SIZE
from tests.replay.histories import history_text
from tests.support.stores import new_store
from tests.workflows.release_harness import (
    ReleaseHarness,
    all_instance_names,
    clock,
    instance_name,
    no_hook,
    wait_for_error,
)

Run = WorkflowHandle[Any, Any]


@pytest.fixture
async def harness(client: Client, tmp_path: Path) -> AsyncIterator[ReleaseHarness]:
    """A harness whose batch consists of `api` and the `web` replicas that depend on it."""
    store = await new_store(tmp_path / "iarnet.db", clock)
    yield ReleaseHarness(client, store, tmp_path, webs=MIN_BATCH_SIZE)
    await store.aclose()


async def summaries(run: Run) -> list[str]:
    """Return the summaries of the run's activities, as the web UI shows them."""
    events = [e for e in (await run.fetch_history()).events if e.HasField("activity_task_scheduled_event_attributes")]
    return [_summary(event) for event in events]


async def failed_activities(run: Run) -> list[tuple[str, str]]:
    """Return the summary and error type of each failed activity."""
    events = (await run.fetch_history()).events
    failed = [e.activity_task_failed_event_attributes for e in events]
    return [
        (_summary(events[each.scheduled_event_id - 1]), each.failure.application_failure_info.type)
        for each in failed
        if each.scheduled_event_id
    ]


def _summary(event: HistoryEvent) -> str:
    return event.user_metadata.summary.data.decode().strip('"')


def unbatched_instances(found: list[str], component: str) -> set[str]:
    return {summary.split()[2] for summary in found if f"-{component}-" in summary}


async def test_deploys_in_dependency_order_and_reports_progress(harness: ReleaseHarness) -> None:
    held, started = asyncio.Event(), list[str]()

    async def hold(operation: str, name: str) -> None:
        if operation == "start":
            started.append(name.split("-")[2])
        if (operation, name) == ("probe", instance_name("order", "web", 1, 3)):
            await held.wait()

    async def phases() -> dict[str, str]:
        return {
            c.component: c.phase for c in (await run.query("progress", result_type=DeploymentProgress)).components
        }

    harness.before_step = hold
    async with harness.run_workers():
        run = await harness.deploy("order", 1)
        async with asyncio.timeout(60):
            while (await phases()).get("api") != "healthy":  # noqa: ASYNC110 - queries must be polled
                await asyncio.sleep(0.1)
        held.set()
        assert await wait_for_error(run) is None
        assert set((await phases()).values()) == {"healthy", "completed"}
        await harness.end_watches("order")
    assert [name for name in started if name != "mail"] == ["db", "migrate", "api", *["web"] * MIN_BATCH_SIZE]
    found = await summaries(run)
    assert f"api, web: deploy {MIN_BATCH_SIZE + 1} instances" in found
    assert (unbatched_instances(found, "web"), unbatched_instances(found, "migrate")) == (
        set(),
        {instance_name("order", "migrate", 1)},
    )


async def test_permanent_failure_is_reported_once_and_rolled_back(harness: ReleaseHarness) -> None:
    broken, tries = instance_name("back", "web", 2, 5), Counter[str]()

    async def refuse(operation: str, name: str) -> None:
        if (operation, name) == ("start", broken):
            tries[name] += 1
            raise ProviderRefused(f"{password} is wrong", hint="fix it")

    await harness.secrets.ensure("back/password")
    password = await harness.secrets.get("back/password")
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("back", 1)) is None
        harness.before_step = refuse
        run = await harness.deploy("back", 2)
        error = await wait_for_error(run)
        await harness.end_watches("back")
    assert isinstance(error, ApplicationError)
    assert (error.type, error.message.startswith("ProviderRefused: web: "), tries) == (
        "ProviderRefused",
        True,
        {broken: 1},
    )
    assert await failed_activities(run) == [(f"api, web: deploy {MIN_BATCH_SIZE + 1} instances", "ProviderRefused")]
    assert password not in history_text(await run.fetch_history())
    assert (await harness.last_deployment("back")).status == "rolled-back"
    assert (await harness.instances("back")).keys() == all_instance_names("back", 1, MIN_BATCH_SIZE)
    assert harness.last_replicas_removed == []
    progress = (await harness.last_deployment("back")).progress
    assert progress is not None
    steps, spans = progress.timeline.steps, progress.timeline.operations
    assert [span.step for span in steps] == ["planning", "deploying", "rolling back"]
    assert [span.instance for span in spans if span.state != "succeeded"] == [broken]
    assert {span.rollback for span in spans} == {False, True}
    assert all(span.finished_at and span.started_at <= span.finished_at for span in (*steps, *spans))
    batched = [span for span in spans if span.component == "web" and span.kind == "deploy" and not span.rollback]
    assert all(span.finished_at != span.started_at for span in batched), "times must not be those of the signals"


async def test_dependents_of_failed_operation_do_not_start(harness: ReleaseHarness) -> None:
    created: list[str] = []

    async def record(operation: str, name: str) -> None:
        if operation == "create":
            created.append(name.split("-")[2])

    harness.before_step, harness.broken = record, {instance_name("behind", "api", 1)}
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("behind", 1))
    assert ("api" in created, "web" in created) == (True, False)
    assert await harness.instances("behind") == {}


@pytest.mark.parametrize("error", [ProviderUnavailable("The engine is unreachable", hint="wait"), KeyError("a bug")])
async def test_retryable_failure_is_retried_as_individual_activity(harness: ReleaseHarness, error: Exception) -> None:
    app = f"again{type(error).__name__.lower()}"
    errors = {instance_name(app, "web", 1, 2): [error, error]}

    async def fail_start(operation: str, name: str) -> None:
        if operation == "start" and errors.get(name):
            raise errors[name].pop()

    harness.before_step = fail_start
    async with harness.run_workers():
        run = await harness.deploy(app, 1)
        assert await wait_for_error(run) is None
        await harness.end_watches(app)
    assert unbatched_instances(await summaries(run), "web") == errors.keys()
    assert (await harness.instances(app)).keys() == all_instance_names(app, 1, MIN_BATCH_SIZE)


async def test_started_operation_finishes_after_another_fails(harness: ReleaseHarness) -> None:
    """With `on_failure=hold`, a started operation must not be left half done."""
    late, broken = instance_name("beside", "web", 1, 0), instance_name("beside", "web", 1, MIN_BATCH_SIZE - 1)
    errors = [ProviderUnavailable("The engine is unreachable", hint="wait")]

    async def fail_start(operation: str, name: str) -> None:
        if (operation, name) == ("start", late) and errors:
            raise errors.pop()

    harness.before_step, harness.broken = fail_start, {broken}
    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("beside", 1, on_failure="hold"))
        await harness.end_watches("beside")
    existing = await harness.instances("beside")
    assert existing.keys() == all_instance_names("beside", 1, MIN_BATCH_SIZE) - {broken}
    assert existing[late].state == "running"


async def test_adopts_instances_of_interrupted_batch(harness: ReleaseHarness) -> None:
    last, reached = instance_name("cut", "web", 1, MIN_BATCH_SIZE - 1), asyncio.Event()

    async def hang(operation: str, name: str) -> None:
        if (operation, name) == ("start", last):
            reached.set()
            await asyncio.Event().wait()

    harness.before_step = hang
    async with harness.run_workers():
        run = await harness.deploy("cut", 1)
        await asyncio.wait_for(reached.wait(), 60)
    before = {(name, found.id) for name, found in (await harness.instances("cut")).items()}
    harness.before_step = no_hook
    async with harness.run_workers():
        assert await wait_for_error(run) is None
        await harness.end_watches("cut")
    after = await harness.instances("cut")
    assert after.keys() == all_instance_names("cut", 1, MIN_BATCH_SIZE)
    assert before <= {(name, found.id) for name, found in after.items()}
    assert after[last].state == "running"


async def test_cancelled_stop_restores_removed_instances(harness: ReleaseHarness, client: Client) -> None:
    async def cancel(operation: str, name: str) -> None:
        if (operation, name) == ("remove", instance_name("regret", "api", 1)):
            await client.get_workflow_handle("change.regret").cancel()
            await asyncio.Event().wait()

    async with harness.run_workers():
        assert await wait_for_error(await harness.deploy("regret", 1)) is None
        harness.before_step = cancel
        run = await client.start_workflow(
            "StopApp", ChangeRequest(app="regret"), id="change.regret", task_queue=SHARED_TASK_QUEUE
        )
        assert isinstance(await wait_for_error(run), CancelledError)
        await harness.end_watches("regret")
    assert any(summary.endswith(f": remove {MIN_BATCH_SIZE + 4} instances") for summary in await summaries(run))
    assert (await harness.instances("regret")).keys() == all_instance_names("regret", 1, MIN_BATCH_SIZE)
