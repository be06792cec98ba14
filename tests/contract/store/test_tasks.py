"""Tasks, their leases, dependencies, notices and logs."""

import asyncio
from datetime import timedelta

import pytest

from iarnet.errors import AlreadyExists, Conflict, InsufficientCapacity, NotFound
from iarnet.models.task import Task, TaskLogLine, TaskOutcome
from iarnet.models.task_source import TaskBuild, TaskSource
from iarnet.scheduling.queue.task_builds import record_build
from iarnet.scheduling.queue.task_lifecycle import decide_attempt, end_attempt, request_stop
from iarnet.store.sql import SqlStore
from tests.unit.scheduling.queue.test_task_queue import NOW, build_provider, build_spec, build_tasks

PROVIDER = build_provider("p", 30)


async def run_task(store: SqlStore, task: Task, outcome: TaskOutcome) -> None:
    assert await store.tasks.assign(task.id, PROVIDER, 10)
    await store.tasks.update(task.id, lambda current: end_attempt(decide_attempt(current, outcome), NOW))


async def list_states(store: SqlStore) -> list[str]:
    return [task.state for task in reversed(await store.tasks.list_tasks())]


async def test_repeated_submission_returns_the_first_and_a_changed_one_is_refused(store: SqlStore) -> None:
    tasks = build_tasks(build_spec(count=2))
    first, second = await asyncio.gather(store.tasks.submit(tasks), store.tasks.submit(tasks))
    assert first == second
    with pytest.raises(AlreadyExists):
        await store.tasks.submit(build_tasks(build_spec(count=3)))
    assert await store.tasks.count_states() == {"queued": 2}


async def test_task_is_queued_after_both_its_build_and_its_dependencies(store: SqlStore) -> None:
    spec = build_spec(count=2, depends_on=["first"]).model_copy(update={"image": "", "source": TaskSource(url="a")})
    first, *array = build_tasks(build_spec(name="first"), spec)
    early, late = (task.model_copy(update={"build": TaskBuild()}) for task in array)
    await store.tasks.submit([first, early, late])
    built = TaskBuild(image="built", architectures=("amd64",))
    await store.tasks.update_all([early.id, "removed"], lambda task: record_build(task, built))
    assert await list_states(store) == ["queued", "blocked", "blocked"]
    await run_task(store, first, "succeeded")
    assert await list_states(store) == ["succeeded", "queued", "blocked"]
    await store.tasks.update_all([late.id], lambda task: record_build(task, built))
    assert await list_states(store) == ["succeeded", "queued", "queued"]

    await run_task(store, late, "succeeded")
    assert {task.id for task in await store.tasks.list_retained_builds()} == {early.id, late.id}
    await run_task(store, early, "succeeded")
    assert {task.id for task in await store.tasks.list_retained_builds()} == {late.id}


async def test_search_matches_only_names_and_ids(store: SqlStore) -> None:
    specs = build_spec(name="night-run", count=2), build_spec(env={"WHEN": "night"})
    first, second, other = await store.tasks.submit(build_tasks(*specs))
    assert await store.tasks.list_tasks(search="night") == [second, first]
    assert await store.tasks.list_tasks(limit=1, search="night") == [second]
    assert await store.tasks.list_tasks(before=second.id, search="night") == [first]
    assert await store.tasks.list_tasks(search=other.id[1:]) == [other]
    assert await store.tasks.list_tasks(search="%") == []


async def test_concurrent_assignments_respect_the_ledger_and_the_slots(store: SqlStore) -> None:
    tasks = await store.tasks.submit(build_tasks(build_spec(count=6)))
    assert await store.tasks.assign(tasks[0].id, PROVIDER, 1)
    assert not await store.tasks.assign(tasks[1].id, PROVIDER, 1)
    results = await asyncio.gather(*(store.tasks.assign(t.id, PROVIDER, 9) for t in tasks), return_exceptions=True)
    assert (results.count(True), sum(isinstance(each, InsufficientCapacity) for each in results)) == (2, 3)
    await store.tasks.update(tasks[0].id, lambda current: end_attempt(decide_attempt(current, "failed"), NOW))
    assert len(await store.ledger.list_leases()) == 2


async def test_claims_are_listed_by_kind_and_need_no_slot(store: SqlStore) -> None:
    first, second, third = build_tasks(build_spec(count=3))
    before, after = (each.model_copy(update={"kind": "claim"}) for each in (first, third))
    for each in await store.tasks.submit([before, second, after]):
        assert await store.tasks.assign(each.id, PROVIDER, 1)
    assert [each.id for each in await store.tasks.list_tasks(kind="claim")] == [after.id, before.id]
    assert await store.tasks.count_states() == {"starting": 1}


async def test_dependents_are_queued_or_skipped_with_their_dependency(store: SqlStore) -> None:
    specs = build_spec(name="a", count=2), build_spec(name="b", depends_on=["a"]), build_spec(depends_on=["b"])
    first, second, middle, _ = await store.tasks.submit(build_tasks(*specs))
    await run_task(store, first, "succeeded")
    await store.tasks.delete(first.id)
    assert await list_states(store) == ["queued", "blocked", "blocked"]
    await run_task(store, second, "succeeded")
    await run_task(store, middle, "failed")
    assert await list_states(store) == ["succeeded", "failed", "skipped"]
    late = build_tasks(build_spec(depends_on=[second.id]), build_spec(depends_on=[middle.id]), key="late")
    assert [task.state for task in await store.tasks.submit(late)] == ["queued", "skipped"]
    with pytest.raises(NotFound):
        await store.tasks.submit(build_tasks(build_spec(depends_on=["unknown"]), key="other"))


async def test_notice_stays_if_the_task_changes_while_it_is_sent(store: SqlStore) -> None:
    (task,) = await store.tasks.submit(build_tasks(build_spec()))
    ((_, stale),) = await store.tasks.list_notices(9)
    await store.tasks.update(task.id, lambda current: request_stop(current, NOW))
    await store.tasks.clear_notices({task.id: stale})
    ((stopped, receipt),) = await store.tasks.list_notices(9)
    await store.tasks.clear_notices({task.id: receipt})
    assert (stopped.state, await store.tasks.list_notices(9)) == ("stopped", [])


async def test_log_is_bounded_and_deleted_with_a_finished_task(store: SqlStore) -> None:
    (task,) = await store.tasks.submit(build_tasks(build_spec()))
    lines = [TaskLogLine(offset=10 * n, attempt=1, time=NOW, text=f"\0{n}") for n in range(1, 6)]
    await store.task_logs.append(task.id, lines, max_bytes=30)
    assert await store.task_logs.read(task.id, 0, 9) == lines[2:]
    assert await store.task_logs.read_tail(task.id, 2) == lines[3:]
    with pytest.raises(Conflict):
        await store.tasks.delete(task.id)
    await run_task(store, task, "succeeded")
    assert await store.tasks.delete_finished(NOW) == []
    assert [each.id for each in await store.tasks.delete_finished(NOW + timedelta(seconds=1))] == [task.id]
    assert await store.task_logs.read(task.id, 0, 9) == []


async def test_log_of_short_lines_is_limited_by_their_number(store: SqlStore) -> None:
    (task,) = await store.tasks.submit(build_tasks(build_spec()))
    lines = [TaskLogLine(offset=32_000 + 2 * n, attempt=1, time=NOW, text="y") for n in range(1, 501)]
    await store.task_logs.append(task.id, lines, 4000)
    assert await store.task_logs.read(task.id, 0, 1000) == lines[-100:]
