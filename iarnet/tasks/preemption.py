"""Carries out the preemptions that `plan_dispatch` has decided (decision 0159)."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress

import structlog

from iarnet.errors import IarnetError
from iarnet.models.preemption import NOMINATION_S, Preemption
from iarnet.models.provider import ProviderInfo
from iarnet.models.task import Task
from iarnet.models.task_queue import QueueSnapshot
from iarnet.runtime import fault_injection
from iarnet.scheduling.queue.task_queue import QueueDecision
from iarnet.store.base import Clock
from iarnet.store.interfaces.tasks import TaskRepository
from iarnet.tasks.base import TaskReservations

_REQUEST_INTERVAL_S = NOMINATION_S / 3
_MAX_REQUESTS = 8

log = structlog.get_logger()


class TaskPreemptor:
    """Marks the victims on this node's providers, and asks owners to preempt on theirs."""

    def __init__(
        self,
        tasks: TaskRepository,
        owners: TaskReservations,
        node: str,
        clock: Clock,
        on_change: Callable[[], None],
        on_preempt: Callable[[], Awaitable[None]] | None,
    ) -> None:
        self._on_preempt = on_preempt
        self._tasks = tasks
        self._owners = owners
        self._node = node
        self._clock = clock
        self._on_change = on_change
        self._proposed: dict[str, set[str]] = {}
        self._nominations: dict[str, tuple[str, float]] = {}
        self._requests: dict[str, asyncio.Task[None]] = {}

    def list_nominations(self) -> dict[str, str]:
        """Return, by task ID, the peer's provider whose owner is making room for that task."""
        now = time.monotonic()
        self._nominations = {id: each for id, each in self._nominations.items() if each[1] > now}
        return {task_id: provider_id for task_id, (provider_id, _) in self._nominations.items()}

    async def apply(self, snapshot: QueueSnapshot, decisions: Sequence[QueueDecision]) -> None:
        """Mark the victims that the previous pass has chosen too, and send the requests that are due."""
        tasks = {task.id: task for task in snapshot.queued}
        providers = {state.info.id: state.info for state in snapshot.providers}
        for each in decisions:
            if each.owners and each.task_id not in self._requests and len(self._requests) < _MAX_REQUESTS:
                request = self._ask_owners(tasks[each.task_id], [providers[id] for id in each.owners])
                self._requests[each.task_id] = asyncio.create_task(request)
        # Work that ends while a snapshot is read can be counted twice, which would waste the victims.
        earlier = self._proposed
        self._proposed = {each.task_id: {lease.id for lease in each.victims} for each in decisions if each.victims}
        for each in (decision for decision in decisions if decision.victims):
            self._on_change()
            if earlier.get(each.task_id) != self._proposed[each.task_id]:
                return  # the later decisions count on these victims
            await self._mark_victims(tasks[each.task_id], each)

    async def aclose(self) -> None:
        """Cancel the requests. The owners' nominations expire."""
        requests = [*self._requests.values()]
        for each in requests:
            each.cancel()
        await asyncio.gather(*requests, return_exceptions=True)

    async def _mark_victims(self, task: Task, decision: QueueDecision) -> None:
        preemption = Preemption(task_id=task.id, node=self._node, priority=task.spec.priority, time=self._clock())
        await self._tasks.preempt(decision.victims, preemption)
        fault_injection.crash_if_fault_armed("task.preempted")
        log.info("preempting", task=task.id, victims=[lease.instance for lease in decision.victims])
        if self._on_preempt:
            await self._on_preempt()

    async def _ask_owners(self, task: Task, providers: Sequence[ProviderInfo]) -> None:
        """Ask one owner after the other, so that only one preempts, and then pause."""
        try:
            for provider in providers:
                with suppress(IarnetError):  # as a refusal: the task says why it waits
                    if await self._owners.preempt(provider, task):
                        self._nominations[task.id] = provider.id, time.monotonic() + NOMINATION_S
                        self._on_change()
                        break
            else:
                self._nominations.pop(task.id, None)
            await asyncio.sleep(_REQUEST_INTERVAL_S)
        finally:
            del self._requests[task.id]
