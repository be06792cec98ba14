"""State transitions of an allocation, and of the tasks that wait for one."""

from datetime import datetime, timedelta
from typing import Literal

from iarnet.errors import Conflict
from iarnet.models.allocation import AllocationTerms
from iarnet.models.task import Task, TaskError, TaskState

AllocationStatus = Literal["pending", "active", "released", "expired", "timed_out"]
"""`timed_out` means that no capacity was found within the request's timeout."""


def get_terms(allocation: Task) -> AllocationTerms:
    """Return the terms of a row of the kind `allocation`."""
    assert allocation.terms is not None
    return allocation.terms


def has_expired(allocation: Task, now: datetime) -> bool:
    """Return whether the ledger no longer counts an allocation, whether or not its row says so yet."""
    expires_at = get_terms(allocation).expires_at
    return expires_at is not None and now >= expires_at


def derive_status(allocation: Task, now: datetime) -> AllocationStatus:
    """Return the status that the API shows."""
    if allocation.is_finished:
        ended: dict[TaskState, AllocationStatus] = {"timed_out": "timed_out", "stopped": "released"}
        return ended.get(allocation.state, "released" if allocation.is_stop_requested else "expired")
    if has_expired(allocation, now):
        return "expired"
    return "active" if allocation.state == "running" else "pending"


def grant_allocation(allocation: Task, until: datetime, now: datetime, message: str = "") -> Task:
    """Return an assigned allocation after its owner has confirmed that it holds the capacity `until` then."""
    terms = get_terms(allocation)
    granted = allocation.update_attempt(started_at=allocation.attempts[-1].started_at or now)
    granted = _update_terms(granted, granted_at=terms.granted_at or now, expires_at=until)
    return granted.model_copy(update={"state": "running", "message": message})


def request_renewal(allocation: Task, until: datetime, now: datetime, *, is_local: bool) -> Task:
    """Return the allocation with a new expiry, which a peer has yet to confirm. Raises `Conflict` unless active."""
    status = "released" if allocation.is_stop_requested else derive_status(allocation, now)
    if status != "active":
        hint = "Wait until it is active." if status == "pending" else "Request a new allocation."
        raise Conflict(f"Allocation {allocation.id} is {status}.", where=allocation.id, hint=hint)
    return _update_terms(allocation, **{"expires_at" if is_local else "renew_until": until})


def clear_renewal(allocation: Task, until: datetime | None) -> Task:
    """Return the allocation without its pending renewal, unless another one has replaced that."""
    return _update_terms(allocation, renew_until=None) if get_terms(allocation).renew_until == until else allocation


def end_allocation(allocation: Task, now: datetime) -> Task:
    """Return the allocation finished if it has been released or has expired, and unchanged otherwise."""
    expires_at = get_terms(allocation).expires_at
    if allocation.is_finished or not (allocation.is_stop_requested or has_expired(allocation, now)):
        return allocation
    ended_at = min(now, expires_at or now)
    if allocation.active_attempt:
        allocation = allocation.update_attempt(outcome="succeeded", finished_at=ended_at)
    ended = {"state": "succeeded", "message": "", "finished_at": ended_at}
    return _update_terms(allocation, renew_until=None).model_copy(update=ended)


def requeue_allocation(allocation: Task, reason: str, now: datetime) -> Task:
    """Return an assigned allocation to the queue because its capacity is lost. Its attempt stays as a record."""
    if (ended := end_allocation(allocation, now)).is_finished:
        return ended
    error = TaskError(code="AllocationLost", message=reason, where=allocation.attempts[-1].provider_id)
    lost = allocation.update_attempt(outcome="lost", error=error, finished_at=now)
    # One that was never granted keeps its deadline, so that refusals cannot make it wait forever.
    changes = {"waiting_since": now} if allocation.state == "running" else {}
    if get_terms(allocation).granted_at is None:
        lost = _update_terms(lost, expires_at=None)
    return _update_terms(lost, renew_until=None, **changes).model_copy(update={"state": "queued", "message": reason})


def end_overdue_request(allocation: Task, now: datetime) -> Task:
    """Return a queued allocation finished if it has expired or has waited too long, and unchanged otherwise."""
    if allocation.state != "queued":
        return allocation
    if has_expired(allocation, now):
        return end_allocation(allocation, now)
    terms = get_terms(allocation)
    # Without a message, the queue has not considered it yet.
    if not allocation.message or now < terms.waiting_since + timedelta(seconds=terms.timeout_s):
        return allocation
    error = TaskError(
        code="InsufficientCapacity",
        message=f"No capacity was found within {terms.timeout_s:g} s. {allocation.message}",
        where="required_resources",
        hint="Request less, allow a longer timeout, or try again once other work has ended.",
    )
    return allocation.model_copy(update={"state": "timed_out", "error": error, "message": "", "finished_at": now})


def fail_without_allocation(task: Task, now: datetime) -> Task:
    """Return a queued task or claim after the allocation that it names has ended."""
    if task.state != "queued":
        return task
    error = TaskError(
        code="AllocationEnded",
        message=f"Allocation {task.spec.allocation} has ended, so the {task.kind} cannot start in it.",
        where="allocation",
        hint="Request a new allocation, and renew it before it expires.",
    )
    return task.model_copy(update={"state": "failed", "error": error, "message": "", "finished_at": now})


def _update_terms(allocation: Task, **changes: object) -> Task:
    return allocation.model_copy(update={"terms": get_terms(allocation).model_copy(update=changes)})
