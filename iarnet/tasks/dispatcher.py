"""The loops that assign queued tasks to providers and notify their workflows. All state is in the store."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from typing import NamedTuple

import structlog

from iarnet.errors import IarnetError, InsufficientCapacity
from iarnet.models.task import ACTIVE_STATES, WAITING_STATES, Task, TaskNotice
from iarnet.placement.task_queue import plan_dispatch
from iarnet.runtime import fault_injection
from iarnet.store.base import Store
from iarnet.tasks.base import TaskPolicy, TaskWorkflows

# Applications, gossip and other processes change the capacity and the queue without waking the loops.
_RECHECK_INTERVAL_S = 1.0
_IDLE_INTERVAL_S = 60.0
_REFUSAL_PAUSE_S = 2.0
_NOTICE_BATCH = 8

log = structlog.get_logger()


class _Refusal(NamedTuple):
    reason: str
    until: float


class TaskDispatcher:
    """Starts the tasks that fit. Several nodes may dispatch from one store."""

    def __init__(self, store: Store, workflows: TaskWorkflows, policy: TaskPolicy) -> None:
        self._store = store
        self._workflows = workflows
        self._policy = policy
        self._dispatch_due = asyncio.Event()
        self._notices_due = asyncio.Event()
        self._refusals: dict[str, _Refusal] = {}

    def wake(self) -> None:
        """Look at the queue now."""
        self._dispatch_due.set()

    def pause_provider(self, provider_id: str, reason: str) -> None:
        """Assign nothing to a provider for a moment, because its owner has less room than this node assumed."""
        self._refusals[provider_id] = _Refusal(reason, time.monotonic() + _REFUSAL_PAUSE_S)

    def resume_provider(self, provider_id: str) -> None:
        """Note that a task has freed capacity on a provider."""
        self._refusals.pop(provider_id, None)
        self.wake()

    async def run(self) -> None:
        """Dispatch and notify until cancelled."""
        await asyncio.gather(
            self._repeat(self.dispatch, self._dispatch_due), self._repeat(self._notify, self._notices_due)
        )

    async def dispatch(self) -> bool:
        """Assign the queued tasks that fit, and store why the others wait. Return whether any were queued."""
        try:
            if queued := await self._store.tasks.list_tasks(["queued"]):
                await self._dispatch(queued[::-1])
            return bool(queued)
        finally:
            self._notices_due.set()

    async def restart_missing_workflows(self) -> None:
        """Start the workflow of each unfinished task that has none, for example because it was terminated."""
        if unfinished := await self._store.tasks.list_tasks((*WAITING_STATES, *ACTIVE_STATES)):
            running = await self._workflows.list_open()
            for task in (each for each in unfinished if each.workflow_id not in running):
                if not (current := await self._store.tasks.get(task.id)).is_finished:
                    await self._send_notices([current])

    async def _dispatch(self, queued: Sequence[Task]) -> None:
        tasks, limit, now = self._store.tasks, self._policy.max_concurrent, time.monotonic()
        active = await tasks.list_tasks(ACTIVE_STATES)
        states = {state.info.id: state for state in await self._store.providers.list_states()}
        refusals = {id: refusal.reason for id, refusal in self._refusals.items() if refusal.until > now}
        decisions = plan_dispatch(queued, active, list(states.values()), limit, refusals)
        for decision in (each for each in decisions if each.provider_id):
            try:
                await tasks.assign(decision.task_id, states[decision.provider_id], limit)
            except InsufficientCapacity:  # taken in the meantime; later tasks must not overtake this one
                return
            fault_injection.crash_if_fault_armed("task.assigned")
            self._notices_due.set()
        known = {task.id: task.message for task in queued}
        await tasks.set_messages({d.task_id: d.reason for d in decisions if d.reason not in ("", known[d.task_id])})

    async def _notify(self) -> bool:
        while batch := await self._store.tasks.list_notices(_NOTICE_BATCH):
            await self._send_notices([task for task, _ in batch])
            await self._store.tasks.clear_notices({task.id: receipt for task, receipt in batch})
        return False

    async def _send_notices(self, tasks: Sequence[Task]) -> None:
        homes = {state.info.id: state.info.home for state in await self._store.providers.list_states()}

        def build_notice(task: Task) -> TaskNotice:
            if task.state in WAITING_STATES:
                return TaskNotice(message=task.message)
            attempt = task.active_attempt
            return TaskNotice(node=(attempt and homes.get(attempt.provider_id)) or self._policy.node)

        await asyncio.gather(*(self._workflows.notify(task, build_notice(task)) for task in tasks))

    async def _repeat(self, step: Callable[[], Awaitable[bool]], due: asyncio.Event) -> None:
        """Run a step whenever it is due, and again soon if it fails or returns True."""
        while True:
            due.clear()
            is_busy = True
            try:
                is_busy = await step() or self._policy.shares_store
            except IarnetError as error:
                log.warning("dispatching tasks failed", problem=error.message)
            except Exception:
                log.exception("dispatching tasks failed")
            with suppress(TimeoutError):
                async with asyncio.timeout(_RECHECK_INTERVAL_S if is_busy else _IDLE_INTERVAL_S):
                    await due.wait()
