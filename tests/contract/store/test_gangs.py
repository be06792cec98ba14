"""The members of a gang are assigned, fail and are retried together, and victims are marked in one transaction."""

import pytest

from iarnet.errors import InsufficientCapacity
from iarnet.models.preemption import Preemption
from iarnet.models.task import DISK_PRESSURE_CODE, Task, TaskError, TaskOutcome
from iarnet.models.task_queue import TaskAssignment
from iarnet.scheduling.queue.task_lifecycle import (
    build_task_lease,
    decide_attempt,
    end_attempt,
    find_interruption,
    request_stop,
)
from iarnet.store.sql import SqlStore
from tests.contract.store.test_tasks import PROVIDER, list_states
from tests.unit.scheduling.queue.test_task_queue import NOW, build_spec, build_tasks


async def assign(store: SqlStore, members: list[Task], slots: int = 10) -> bool:
    return await store.tasks.assign_all([TaskAssignment(task.id, PROVIDER) for task in members], slots)


async def finish(store: SqlStore, task: Task, outcome: TaskOutcome | None = None) -> Task:
    """End an attempt with an outcome of its own, or else as the runner ends an interrupted one."""
    verdict = (outcome, None) if outcome else find_interruption(await store.tasks.get(task.id))
    assert verdict
    await store.tasks.update(task.id, lambda current: decide_attempt(current, *verdict))
    return await store.tasks.update(task.id, lambda current: end_attempt(current, NOW))


async def test_gang_that_lacks_capacity_or_slots_gets_nothing(store: SqlStore) -> None:
    members = await store.tasks.submit(build_tasks(build_spec(count=4, gang=True)))
    assert not await assign(store, members, slots=3)
    with pytest.raises(InsufficientCapacity):
        await assign(store, members)
    assert (await list_states(store), await store.ledger.list_leases()) == (["queued"] * 4, [])


async def test_failure_retries_every_member_and_then_stops_the_rest(store: SqlStore) -> None:
    specs = build_spec(name="job", count=3, gang=True, retries=1), build_spec(depends_on=["job"])
    *members, _ = await store.tasks.submit(build_tasks(*specs))
    assert await assign(store, members)
    assert not (await finish(store, members[0], "succeeded")).is_finished
    await finish(store, members[1], "failed")
    await finish(store, members[2])
    assert await list_states(store) == ["queued", "queued", "queued", "blocked"]

    assert await assign(store, members)
    await finish(store, members[0], "succeeded")
    await finish(store, members[2], "timed_out")
    error = (await finish(store, members[1])).error
    assert error
    assert (error.code, error.where) == ("GangMemberFailed", members[2].id)
    assert await list_states(store) == ["succeeded", "stopped", "timed_out", "skipped"]
    assert await store.ledger.list_leases() == []


async def test_members_that_have_succeeded_finish_with_the_last_one(store: SqlStore) -> None:
    specs = build_spec(name="job", count=2, gang=True, retries=1), build_spec(depends_on=["job"])
    *members, _ = await store.tasks.submit(build_tasks(*specs))
    assert await assign(store, members)
    await finish(store, members[0], "succeeded")
    await store.tasks.clear_notices({task.id: receipt for task, receipt in await store.tasks.list_notices(10)})
    await finish(store, members[1], "succeeded")
    assert await list_states(store) == ["succeeded", "succeeded", "queued"]
    assert [task.id for task, _ in await store.tasks.list_notices(10)] == [members[0].id], "its workflow waits"


async def test_gang_does_not_wait_for_the_retry_of_a_member_that_filled_a_disk(store: SqlStore) -> None:
    members = await store.tasks.submit(build_tasks(build_spec(count=2, gang=True, retries=1)))
    assert await assign(store, members)
    error = TaskError(code=DISK_PRESSURE_CODE, message="The task was stopped.")
    await store.tasks.update(members[0].id, lambda current: decide_attempt(current, "failed", error))
    await finish(store, members[1])
    await finish(store, members[0], "failed")
    assert await list_states(store) == ["failed", "stopped"]


async def test_stopping_one_member_stops_all(store: SqlStore) -> None:
    members = await store.tasks.submit(build_tasks(build_spec(count=2, gang=True)))
    await store.tasks.update(members[1].id, lambda current: request_stop(current, NOW))
    assert await list_states(store) == ["stopped", "stopped"]


async def test_preemption_marks_only_the_chosen_attempt_and_uses_a_retry(store: SqlStore) -> None:
    (task,) = await store.tasks.submit(build_tasks(build_spec(retries=1)))
    preemption = Preemption(task_id="urgent", node="here", priority=5, time=NOW)
    assert await assign(store, [task])
    first = build_task_lease(await store.tasks.get(task.id))
    await store.tasks.preempt([first], preemption)
    assert (await finish(store, task)).state == "queued"

    assert await assign(store, [task])
    await store.tasks.preempt([first], preemption)
    current = await store.tasks.get(task.id)
    assert not current.is_ending
    await store.tasks.preempt([build_task_lease(current)], preemption)
    ended = await finish(store, task)
    assert (ended.state, [attempt.was_preempted for attempt in ended.attempts]) == ("failed", [True, True])
