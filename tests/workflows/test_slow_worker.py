"""Events and timeouts on a worker that is too slow for Temporal."""

from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from secrets import token_hex

import pytest
from temporalio import activity, workflow
from temporalio.client import Client, WorkflowHistory
from temporalio.exceptions import ApplicationError
from temporalio.worker import Replayer, Worker

from activities.event_deduplication import EventDeduplicationInterceptor
from activities.options import LOCAL_ACTIVITY_OPTIONS, WATCH_OPTIONS, WORKFLOW_TASK_TIMEOUT
from iarnet.models.app import AppEvent
from iarnet.store.sql import SqlStore
from tests.support.stores import new_store
from workers.temporal import adaptive_timeouts
from workers.temporal.adaptive_timeouts import AdaptiveTimeoutInterceptor

OPTIONS = WATCH_OPTIONS | {"schedule_to_start_timeout": timedelta(seconds=15)}


@workflow.defn(sandboxed=False)
class Repeating:
    @workflow.run
    async def run(self) -> None:
        if await workflow.execute_local_activity("record", "local", **LOCAL_ACTIVITY_OPTIONS) == 1:
            raise RuntimeError("Loses the workflow task with its local activity's result, as a timeout does.")
        for _ in range(2):
            await workflow.execute_activity("record", "regular", **OPTIONS)


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[SqlStore]:
    opened = await new_store(tmp_path / "iarnet.db", partial(datetime.now, UTC))
    yield opened
    await opened.aclose()


async def run_repeating(client: Client, store: SqlStore) -> tuple[list[str], WorkflowHistory]:
    """Run the workflow, and return the executions of its activities and its history."""
    executions: list[str] = []

    @activity.defn
    async def record(kind: str) -> int:
        executions.append(kind)
        await store.events.add(AppEvent(time=datetime.now(UTC), app="shop", kind=kind, message="happened"))
        if kind == "regular" and activity.info().attempt == 1:
            raise ApplicationError("lost")
        return len(executions)

    name, interceptors = token_hex(4), [EventDeduplicationInterceptor()]
    async with Worker(client, task_queue=name, workflows=[Repeating], activities=[record], interceptors=interceptors):
        run = await client.start_workflow(Repeating.run, id=name, task_queue=name, task_timeout=WORKFLOW_TASK_TIMEOUT)
        await run.result()
    return executions, await run.fetch_history()


async def test_repeated_activities_record_their_events_once(client: Client, store: SqlStore) -> None:
    for _ in range(2):
        executions, _history = await run_repeating(client, store)
        assert executions.count("local") >= 2
        assert executions.count("regular") >= 4
    assert [event.kind for event in await store.events.list()] == ["local", "regular", "regular"] * 2


@pytest.mark.parametrize(("slowdown", "expected_s"), [(1, [5, 10, 15]), (3, [15, 30, 40])])
async def test_timeouts_follow_the_slowdown_and_replay_without_it(
    client: Client, store: SqlStore, monkeypatch: pytest.MonkeyPatch, slowdown: int, expected_s: list[int]
) -> None:
    monkeypatch.setattr(adaptive_timeouts, "get_slowdown", lambda _: slowdown)
    adaptive = Client(client.service_client, namespace=client.namespace, interceptors=[AdaptiveTimeoutInterceptor()])
    _, history = await run_repeating(adaptive, store)

    started = history.events[0].workflow_execution_started_event_attributes
    scheduled = next(a for e in history.events if (a := e.activity_task_scheduled_event_attributes).activity_id)
    timeouts = started.workflow_task_timeout, scheduled.start_to_close_timeout, scheduled.schedule_to_start_timeout
    assert [each.ToTimedelta() for each in timeouts] == [timedelta(seconds=each) for each in expected_s]
    await Replayer(workflows=[Repeating]).replay_workflow(history)
