"""Detection of a gang whose members run, but cannot reach each other."""

import asyncio
from collections import Counter

from iarnet.errors import NotFound
from iarnet.models.gang import OVERLAY_PORT
from iarnet.models.task import Task, TaskError
from iarnet.providers.base import Provider
from iarnet.store.interfaces.tasks import TaskRepository

_CHECK_INTERVAL_S = 2.0
_MAX_FAILED_CHECKS = 10
_MAX_CHECKED_MEMBERS = 8


async def watch_gang(task: Task, provider: Provider, tasks: TaskRepository) -> TaskError:
    """Return once another member has run for 20 s without ever answering. Otherwise never return."""
    attempt, failures = task.attempts[-1], Counter[int]()
    pending = {rank for rank in range(len(attempt.gang_addresses)) if rank != task.index}
    while pending:
        await asyncio.sleep(_CHECK_INTERVAL_S)
        instance = await provider.inspect(attempt.instance)
        pending &= {*instance.unreached_ranks} if instance else set()
        for rank in sorted(pending)[:_MAX_CHECKED_MEMBERS]:
            if (state := await _read_state(tasks, task.gang[rank])) == "running":
                failures[rank] += 1
            elif state != "starting":
                pending.remove(rank)
            if failures[rank] >= _MAX_FAILED_CHECKS:
                return _describe_failure(task, rank)
    return await asyncio.Future[TaskError]()


async def _read_state(tasks: TaskRepository, task_id: str) -> str:
    try:
        member = await tasks.get(task_id)
    except NotFound:
        return "ended"
    return "ended" if member.is_ending else member.state


def _describe_failure(task: Task, rank: int) -> TaskError:
    attempt = task.attempts[-1]
    own, other = (f"{attempt.gang_providers[n]} ({attempt.gang_addresses[n]})" for n in (task.index, rank))
    return TaskError(
        code="GangUnreachable",
        message=f"Rank {task.index} on {own} gets no answer from rank {rank} on {other}.",
        where=attempt.gang_providers[rank],
        hint=f"Allow UDP port {OVERLAY_PORT} between these machines, or keep the gang on one with `--provider`.",
    )
