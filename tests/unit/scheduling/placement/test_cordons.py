"""Queued work waits for a cordoned provider, except in an allocation that is already there."""

from iarnet.scheduling.queue.allocations import find_member_obstacle
from iarnet.scheduling.queue.task_queue import require_possible_fit
from tests.unit.scheduling.queue.test_task_queue import build_provider, build_spec, build_tasks, list_providers, plan

CORDONED = build_provider("cordoned", 100).model_copy(update={"is_cordoned": True})


def test_tasks_start_elsewhere_or_wait() -> None:
    tasks = build_tasks(build_spec(10, count=2))
    assert list_providers(tasks, [], CORDONED, build_provider("other", 10)) == ["other", ""]
    assert "cordoned: provider is cordoned" in plan(tasks, [CORDONED])[0].reason
    require_possible_fit(tasks[0].spec, [CORDONED])


def test_members_of_an_allocation_still_start() -> None:
    assert find_member_obstacle(build_spec(), CORDONED) == ""
