"""Asks the owners of peers' providers for capacity before a task is assigned there (decision 0145)."""

import asyncio
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any

import structlog

from iarnet.errors import IarnetError, InsufficientCapacity
from iarnet.models.provider import ProviderInfo, ProviderState
from iarnet.models.task import Task, TaskSpec
from iarnet.models.task_queue import ProviderRefusal
from iarnet.placement.task_queue import assume_peer_limit
from iarnet.store.base import TaskRepository
from iarnet.tasks.base import TaskReservations

_MAX_WAITS_PER_PROVIDER = 8
_MIN_WAIT_S = 0.1
_ERROR_PAUSE_S = 5.0

log = structlog.get_logger()


class PeerRequests:
    """Reserves and assigns tasks in the background, so that a slow peer delays only the tasks that are meant for it.

    A refused task stays queued, and its workflow takes no step. `on_change` is called when a task has been assigned
    or refused, and when a refusal no longer applies.

    Attributes:
        refusals: The refusals that still apply.
    """

    def __init__(
        self, tasks: TaskRepository, reservations: TaskReservations, max_active: int, on_change: Callable[[], None]
    ) -> None:
        self.refusals: list[ProviderRefusal] = []
        self._tasks = tasks
        self._reservations = reservations
        self._max_active = max_active
        self._on_change = on_change
        self._pending: dict[str, list[Task]] = {}
        self._running: set[asyncio.Task[None]] = set()

    def add(self, task: Task, provider: ProviderState) -> None:
        """Assign a queued task to a peer's provider if its owner agrees."""
        id = provider.info.id
        if id not in self._pending:
            self._pending[id] = []
            self._start(self._request_in_order(provider))
        self._pending[id].append(task)

    def list_pending(self) -> dict[str, str]:
        """Return the provider's ID for each task whose owner has not answered yet, by task ID."""
        return {task.id: provider_id for provider_id, tasks in self._pending.items() for task in tasks}

    async def aclose(self) -> None:
        """Cancel the requests. Reservations that were not used expire."""
        for each in self._running:
            each.cancel()
        await asyncio.gather(*self._running, return_exceptions=True)

    async def _request_in_order(self, provider: ProviderState) -> None:
        """Stop at the first refusal, because later tasks must not overtake that one."""
        info, pending = provider.info, self._pending[provider.info.id]
        try:
            while pending:
                task, resources = pending[0], pending[0].spec.resources.to_resources()
                name = task.next_instance
                try:
                    needs, max_price = task.spec.devices, task.spec.placement.max_price
                    devices = await self._reservations.reserve(info, name, resources, needs, max_price)
                    await self._tasks.assign(task.id, assume_peer_limit(provider), self._max_active, devices)
                except IarnetError as error:
                    self._add_refusal(info, task, error)
                    return
                except Exception:
                    log.exception("reserving capacity for a task failed", provider=info.id, task=task.id)
                    self._add_refusal(info, task, IarnetError("The request failed; see the log of this node."))
                    return
                del pending[0]
                self._on_change()
        finally:
            del self._pending[info.id]
            self._on_change()

    def _add_refusal(self, provider: ProviderInfo, task: Task, error: IarnetError) -> None:
        is_full = isinstance(error, InsufficientCapacity)
        waits = sum(each.provider_id == provider.id for each in self.refusals) + 1
        # A smaller task may still fit, but each size that is refused keeps a call open.
        refusal = ProviderRefusal(provider.id, error.message)
        if is_full and waits < _MAX_WAITS_PER_PROVIDER:
            refusal = refusal._replace(resources=task.spec.resources.to_resources(), devices=task.spec.devices)
        self.refusals.append(refusal)
        self._start(self._lift_refusal(refusal, provider, task.spec if is_full else None))

    async def _lift_refusal(self, refusal: ProviderRefusal, provider: ProviderInfo, awaited: TaskSpec | None) -> None:
        try:
            # The pauses bound the rate of calls, also to an owner that reports capacity and then refuses it.
            await asyncio.sleep(_MIN_WAIT_S)
            if awaited:
                with suppress(IarnetError):
                    await self._reservations.wait_for_capacity(
                        provider, awaited.resources.to_resources(), awaited.devices
                    )
                    return
            await asyncio.sleep(_ERROR_PAUSE_S)
        finally:
            self.refusals.remove(refusal)
            self._on_change()

    def _start(self, work: Coroutine[Any, Any, None]) -> None:
        started = asyncio.create_task(work)
        self._running.add(started)
        started.add_done_callback(self._running.discard)
