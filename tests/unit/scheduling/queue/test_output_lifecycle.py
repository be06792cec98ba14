"""The effect of a failed collection of outputs on a task and on its gang."""

import pytest

from iarnet.models.task import Task, TaskError, TaskOutcome, TaskOutputs
from iarnet.scheduling.queue import task_lifecycle as lifecycle
from iarnet.scheduling.queue.gang_lifecycle import settle_gang
from iarnet.scheduling.queue.output_lifecycle import describe_failed_collection, record_outputs, report_progress
from tests.unit.scheduling.queue.test_task_queue import NOW, build_spec, build_tasks


def start(task: Task) -> Task:
    return lifecycle.begin_attempt(task, "local", NOW)


def end(task: Task, outcome: TaskOutcome) -> Task:
    return lifecycle.end_attempt(lifecycle.decide_attempt(task, outcome), NOW)


def test_superseded_attempt_records_nothing() -> None:
    first = start(build_tasks(build_spec(outputs=True, retries=1))[0])
    queued = end(first, "lost")
    for task in (queued, start(queued)):
        assert record_outputs(task, first.attempts[0], TaskOutputs(file_count=1)) == task
        assert report_progress(task, first.attempts[0], 1) == task


@pytest.mark.parametrize(("outcome", "state"), [("succeeded", "succeeded"), ("failed", "stopped")])
def test_uncollected_outputs_disturb_no_other_member_and_prevent_a_retry(outcome: TaskOutcome, state: str) -> None:
    first, second = map(start, build_tasks(build_spec(outputs=True, retries=1, count=2, gang=True)))
    first = lifecycle.decide_attempt(first, "succeeded")
    outputs = describe_failed_collection(
        first, first.attempts[0], TaskError(code="InsufficientCapacity", message="It is full.")
    )
    first = lifecycle.end_attempt(record_outputs(first, first.attempts[0], outputs), NOW)
    assert (first.state, first.attempts[0].is_retained) == ("failed", True)
    assert settle_gang([first, second], NOW) == [first, second]
    assert [each.state for each in settle_gang([first, end(second, outcome)], NOW)] == ["failed", state]
