"""State transitions that the members of a gang take together (decision 0160).

The members are assigned in one transaction and no attempt is withdrawn, so all have the same number of attempts.
"""

from collections.abc import Sequence
from datetime import datetime

from iarnet.models.task import Task, TaskAttempt
from iarnet.scheduling.queue.task_lifecycle import find_interruption, request_stop

_AWAITS_MEMBERS = "Succeeded. Waiting for the rest of its gang, because it runs again if another member fails."


def concerns_gang(before: Task, after: Task) -> bool:
    """Return whether a change of a task requires `settle_gang`."""
    return bool(after.gang) and _get_progress(before) != _get_progress(after)


def settle_gang(members: Sequence[Task], now: datetime) -> list[Task]:
    """Return the members after one of them has changed. Idempotent.

    A request to stop one applies to all, and a failure interrupts the others. While the gang has retries left, a
    member that has succeeded does not finish before the others have.
    """
    if any(each.is_stop_requested or _has_forgone_retries(each) for each in members):
        return [request_stop(each, now) for each in members]
    if not all(each.attempts for each in members):
        return list(members)
    # A member that only awaits the collection of its outputs disturbs no other, but it cannot run again with them.
    uncollected = [each for each in members if each.attempts[-1].holds_final_outputs]
    failed = [each for each in members if _has_failed(each.attempts[-1])]
    if failed and any(map(_has_retries, uncollected)):
        return [request_stop(each, now) for each in members]
    cause = next((each.attempts[-1].failed_member or each.id for each in failed), None)
    has_ended = all(each.attempts[-1].finished_at for each in members)
    return [_settle_member(each, cause, now, has_ended=has_ended) for each in members]


def _settle_member(member: Task, cause: str | None, now: datetime, *, has_ended: bool) -> Task:
    attempt = member.attempts[-1]
    if cause and not (attempt.outcome or find_interruption(member)):
        return member.update_attempt(failed_member=cause)
    if not (attempt.outcome == "succeeded" and attempt.finished_at and _has_retries(member)):
        return member
    if has_ended and not cause:
        ended = {"exit_code": attempt.exit_code, "finished_at": member.finished_at or now}
        return member.model_copy(update=ended | {"state": "succeeded", "message": ""})
    waiting = {"state": "queued", "message": ""} if cause else {"state": "blocked", "message": _AWAITS_MEMBERS}
    return member.model_copy(update=waiting | {"exit_code": None, "finished_at": None})


def _has_failed(attempt: TaskAttempt) -> bool:
    return attempt.outcome not in (None, "succeeded") and not (attempt.holds_outputs and attempt.lacks_only_outputs)


def _has_forgone_retries(member: Task) -> bool:
    was_filling_disk = member.state == "failed" and any(each.was_filling_disk for each in member.attempts)
    return (member.state == "stopped" or was_filling_disk) and _has_retries(member)


def _has_retries(member: Task) -> bool:
    return len(member.attempts) <= member.spec.retries


def _get_progress(task: Task) -> tuple[object, ...]:
    return task.is_stop_requested, [
        (attempt.outcome, attempt.finished_at) for attempt in task.attempts if attempt.outcome
    ]
