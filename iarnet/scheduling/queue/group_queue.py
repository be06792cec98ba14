"""The order of work in a group: by priority and then age, across all members (decision 0156)."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from iarnet.errors import InsufficientCapacity
from iarnet.models.group import GroupQueueEntry, QueueHead, QueueRank
from iarnet.models.provider import ProviderState
from iarnet.models.task import Task
from iarnet.scheduling.queue.task_queue import require_possible_fit


class MemberQueue(NamedTuple):
    """A member's queued work in one group, in order, from the first task that could run."""

    head: QueueHead
    tasks: Sequence[Task]


def get_queue_rank(task: Task) -> QueueRank:
    """Return a task's place in its group. Tasks that were submitted together with one priority share a turn."""
    return -task.spec.priority, task.submitted_at


def split_by_group(queued: Iterable[Task], providers: Iterable[ProviderState]) -> dict[str, MemberQueue]:
    """Return a node's queue for each group name.

    Work that no active provider could run even when idle is passed over, so that it does not block the group.
    """
    by_group: defaultdict[str, list[Task]] = defaultdict(list)
    for task in queued:
        if (name := task.spec.placement.group) and not task.spec.allocation:
            by_group[name].append(task)
    active = [state for state in providers if state.status == "active"] if by_group else []
    queues: dict[str, MemberQueue] = {}
    for name, tasks in by_group.items():
        if ordered := _drop_impossible_prefix(sorted(tasks, key=get_queue_rank), active):
            first, count = ordered[0], len(ordered)
            head = QueueHead(
                task_id=first.id, priority=first.spec.priority, submitted_at=first.submitted_at, waiting=count
            )
            queues[name] = MemberQueue(head, ordered)
    return queues


def order_heads(heads: Mapping[str, QueueHead]) -> tuple[GroupQueueEntry, ...]:
    """Return the leader's queue, given each member's next workload by node ID."""
    ordered = sorted(heads, key=lambda node_id: (heads[node_id].rank, node_id))
    return tuple(GroupQueueEntry(node_id=node_id, **dict(heads[node_id])) for node_id in ordered)


def _drop_impossible_prefix(tasks: list[Task], providers: Sequence[ProviderState]) -> list[Task]:
    for position, task in enumerate(tasks):
        if position and task.spec == tasks[position - 1].spec:  # the elements of an array
            continue
        try:
            require_possible_fit(task.spec, providers, task.kind, task.claim)
        except InsufficientCapacity:
            continue
        return tasks[position:]
    return []
