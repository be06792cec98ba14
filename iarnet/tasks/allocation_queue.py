"""The steps of a pass over the queue that concern allocations and their members, the tasks that name one."""

from collections.abc import Collection, Mapping, Sequence
from datetime import datetime

from iarnet.errors import InsufficientCapacity, NotFound
from iarnet.models.explanation import PlacementDecision
from iarnet.models.provider import ProviderState
from iarnet.models.task import Task
from iarnet.models.task_queue import TaskAssignment
from iarnet.models.task_volumes import VolumeStatus
from iarnet.scheduling.placement.volumes import find_volume_obstacle
from iarnet.scheduling.queue.allocation_lifecycle import end_overdue_request, fail_without_allocation, has_expired
from iarnet.scheduling.queue.allocations import find_member_obstacle
from iarnet.scheduling.queue.task_queue import order_queue
from iarnet.store.interfaces.tasks import TaskRepository

_BEHIND_OTHERS = "Waiting for its allocation, behind tasks that have a higher priority or were submitted earlier."
_NO_SLOT = "Waiting for a slot: all of tasks.max_concurrent are in use."


async def end_overdue_requests(
    tasks: TaskRepository, queued: Sequence[Task], pending: Collection[str], now: datetime
) -> list[Task]:
    """End the allocations that have waited too long and are not `pending` at a peer. Return the other rows."""
    ended = set()
    for each in (task for task in queued if task.kind == "allocation" and task.id not in pending):
        if end_overdue_request(each, now).is_finished:
            await tasks.update(each.id, lambda current: end_overdue_request(current, now))
            ended.add(each.id)
    return [task for task in queued if task.id not in ended]


async def start_members(
    tasks: TaskRepository,
    members: Sequence[Task],
    states: Sequence[ProviderState],
    *,
    paused: Mapping[str, str],
    max_active: int,
    now: datetime,
    volumes: Mapping[str, Mapping[str, VolumeStatus]] = {},
) -> None:
    """Assign queued members to the providers of their allocations, and store why the others wait.

    Members compete only with those of the same allocation, in the order of the queue. No peer is asked first, because
    the allocation is their reservation.

    Args:
        tasks: The queue.
        members: In the order of their submission.
        states: All providers.
        paused: Why providers take no task now, by ID.
        max_active: The most tasks that may be active.
        now: The current time.
        volumes: The named volumes that the members mount, by project and name.
    """
    providers = {state.info.id: state for state in states}
    allocations = {id: await _find(tasks, id) for id in {task.spec.allocation for task in members} if id}
    full, messages = set[str](), dict[str, str]()
    for task in order_queue(members):
        allocation = allocations[task.spec.allocation or ""]
        if (
            allocation is None
            or allocation.is_finished
            or allocation.is_stop_requested
            or has_expired(allocation, now)
        ):
            await tasks.update(task.id, lambda current: fail_without_allocation(current, now))
            continue
        is_granted = allocation.state == "running" and not allocation.is_ending
        state = providers.get(allocation.attempts[-1].provider_id) if is_granted else None
        own = volumes.get(task.project, {})
        if state is None:
            reason = f"Waiting for allocation {allocation.id}, which has no capacity yet."
        elif obstacle := find_volume_obstacle(task.spec.volumes, own):
            reason = f"Waiting for a volume: {obstacle}."
        elif obstacle := paused.get(state.info.id) or find_member_obstacle(task.spec, state, task.claim, own):
            reason = f"Waiting for {state.info.id}, where its allocation is: {obstacle.removesuffix('.')}."
        elif allocation.id in full:
            reason = _BEHIND_OTHERS
        elif reason := await _assign(tasks, task, state, max_active):
            full.add(allocation.id)
        if reason not in ("", task.message):
            messages[task.id] = reason
    await tasks.set_messages(messages)


async def _find(tasks: TaskRepository, allocation_id: str) -> Task | None:
    try:
        return await tasks.get(allocation_id)
    except NotFound:
        return None


async def _assign(tasks: TaskRepository, task: Task, state: ProviderState, max_active: int) -> str:
    """Return why a member cannot start, or "" once it is assigned."""
    decision = PlacementDecision(reason=f"its allocation {task.spec.allocation} is there")
    try:
        is_assigned = await tasks.assign_all([TaskAssignment(task.id, state, decision=decision)], max_active)
        return "" if is_assigned else _NO_SLOT
    except InsufficientCapacity as error:
        return f"Waiting for capacity: {error.message}"
