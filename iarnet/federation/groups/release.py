"""Frees what a group's work holds once this node, or the owner of a provider, has left the group."""

from datetime import datetime
from functools import partial

from iarnet.models.task import ACTIVE_STATES, WAITING_STATES, Task, TaskError
from iarnet.scheduling.queue.claim_lifecycle import evict_attempt
from iarnet.scheduling.queue.task_lifecycle import decide_attempt, request_stop
from iarnet.store.base import Store


async def stop_group_work(store: Store, name: str, now: datetime) -> None:
    """Stop all of this node's unfinished work for a group. Idempotent."""
    message, hint = (
        f"Stopped because this node is no longer a member of group {name}.",
        "See `iarnet network groups ls`.",
    )
    error = TaskError(code="Cancelled", message=message, where="placement.group", hint=hint)
    for task in await store.tasks.list_tasks((*WAITING_STATES, *ACTIVE_STATES)):
        if task.spec.placement.group == name:
            await store.tasks.update(task.id, partial(_stop, error=error, now=now))


async def vacate_former_members(store: Store, name: str) -> None:
    """Take this node's work for a group off the providers of nodes that have left it. Idempotent.

    Claims and allocations are queued again, and so is a task that has retries left.
    """
    outside = {state.info.id for state in await store.providers.list_states() if name not in state.groups}
    for task in await store.tasks.list_tasks(ACTIVE_STATES):
        if task.spec.placement.group == name and (id := task.attempts[-1].provider_id) in outside:
            message = f"The node of provider {id} has left group {name}."
            hint = "Set retries to have such a task run again."
            cause = TaskError(code="GroupMemberLeft", message=message, where=id, hint=hint)
            await store.tasks.update(task.id, partial(evict_attempt, number=task.attempts[-1].number, cause=cause))


def _stop(task: Task, *, error: TaskError, now: datetime) -> Task:
    if task.is_finished or task.is_stop_requested:
        return task
    task = request_stop(task, now)
    return task.model_copy(update={"error": error}) if task.is_finished else decide_attempt(task, "stopped", error)
