"""Asks the owners of peers' providers for capacity before a task is assigned there (decision 0145)."""

import asyncio
from collections.abc import Callable, Coroutine, Sequence
from contextlib import suppress
from typing import Any
from zlib import crc32

import structlog

from iarnet.errors import IarnetError, InsufficientCapacity, QuotaExceeded
from iarnet.models.devices import DeviceGrant
from iarnet.models.provider import ProviderInfo, ProviderState
from iarnet.models.task import Task, TaskSpec
from iarnet.models.task_queue import ProviderRefusal, TaskAssignment
from iarnet.scheduling.queue.task_queue import assume_peer_limit
from iarnet.store.interfaces.tasks import TaskRepository
from iarnet.tasks.base import TaskReservations

_MAX_WAITS_PER_PROVIDER = 8
_MIN_WAIT_S = 0.1
_ERROR_PAUSE_S = 5.0
_MAX_GANG_PAUSE_S = 1.0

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
        self._pending: dict[str, list[tuple[Task, TaskAssignment]]] = {}
        self._pending_members: dict[str, str] = {}
        self._collisions = 0
        self._running: set[asyncio.Task[None]] = set()

    def add(self, members: Sequence[tuple[Task, TaskAssignment]]) -> None:
        """Assign a queued task, or the members of a gang by rank, if the owners of their providers agree."""
        task, provider = members[0][0], members[0][1].provider
        if task.gang:
            self._pending_members |= {member.id: each.provider.info.id for member, each in members}
            self._start(self._request_gang(members))
            return
        if (id := provider.info.id) not in self._pending:
            self._pending[id] = []
            self._start(self._request_in_order(provider))
        self._pending[id].append(members[0])

    def list_pending(self) -> dict[str, str]:
        """Return the provider's ID for each task that waits for an owner's answer, by task ID."""
        return {task.id: id for id, tasks in self._pending.items() for task, _ in tasks} | self._pending_members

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
                task, assignment = pending[0]
                try:
                    devices = await self._reservations.reserve(info, task)
                    await self._assign(task, _confirm(assignment, devices))
                except Exception as error:
                    self._add_refusal(info, task, error)
                    return
                del pending[0]
                self._on_change()
        finally:
            del self._pending[info.id]
            self._on_change()

    async def _assign(self, task: Task, assignment: TaskAssignment) -> None:
        try:
            await self._tasks.assign_all([assignment], self._max_active)
        except QuotaExceeded:  # used up in the meantime; as a refusal, it would close the provider to other projects
            await self._release([(task, assignment.provider.info)])
            await asyncio.sleep(_MIN_WAIT_S)

    async def _request_gang(self, members: Sequence[tuple[Task, TaskAssignment]]) -> None:
        """Reserve for all members and assign them, or release everything (decision 0160)."""
        # Every node asks the owners in the same order, so two gangs mostly meet at the first one.
        remote = sorted(
            ((task, each.provider.info) for task, each in members if each.provider.info.node_id),
            key=lambda each: (each[1].node_id, each[1].remote_id),
        )
        grants: dict[str, tuple[DeviceGrant, ...]] = {}
        try:
            for position, (task, info) in enumerate(remote, 1):
                try:
                    grants[task.id] = await self._reservations.reserve(info, task)
                except Exception as error:
                    await self._release(remote[: position - 1])
                    self._add_refusal(info, task, error, sum(each.id == info.id for _, each in remote[:position]))
                    break
            else:
                assignments = [_confirm(each, grants.get(task.id, ())) for task, each in members]
                with suppress(InsufficientCapacity):  # a borrower has taken the room of a member on this node
                    if await self._tasks.assign_all(assignments, self._max_active):
                        return
                # Another node on this store may have assigned the gang, and would lose these reservations.
                if not (await self._tasks.get(members[0][0].id)).active_attempt:
                    await self._release(remote)
            self._collisions += 1
            await asyncio.sleep(crc32(f"{members[0][0].id} {self._collisions}".encode()) / 2**32 * _MAX_GANG_PAUSE_S)
        except IarnetError as error:  # the reservations expire, unless the next pass uses them
            log.warning("assigning a gang failed", task=members[0][0].id, problem=error.message)
        finally:
            for task, _ in members:
                del self._pending_members[task.id]
            self._on_change()

    async def _release(self, reservations: Sequence[tuple[Task, ProviderInfo]]) -> None:
        for task, provider in reservations:
            with suppress(IarnetError):  # it expires
                await self._reservations.release(provider, task)

    def _add_refusal(self, provider: ProviderInfo, task: Task, error: Exception, count: int = 1) -> None:
        """Note that an owner has refused a task, or `count` members of its gang."""
        if not isinstance(error, IarnetError):
            log.error("reserving capacity for a task failed", provider=provider.id, task=task.id, exc_info=error)
            error = IarnetError("The request failed; see the log of this node.")
        is_full, spec = isinstance(error, InsufficientCapacity), task.spec
        waits = sum(each.provider_id == provider.id for each in self.refusals) + 1
        # A smaller task may still fit, but each size that is refused keeps a call open.
        refusal = ProviderRefusal(provider.id, error.message)
        if is_full and waits < _MAX_WAITS_PER_PROVIDER:
            resources = spec.resources.to_resources()
            refusal = ProviderRefusal(provider.id, error.message, resources, spec.devices, spec.priority, count)
        self.refusals.append(refusal)
        self._start(self._lift_refusal(refusal, provider, spec if is_full else None))

    async def _lift_refusal(self, refusal: ProviderRefusal, provider: ProviderInfo, awaited: TaskSpec | None) -> None:
        try:
            # The pauses bound the rate of calls, also to an owner that reports capacity and then refuses it.
            await asyncio.sleep(_MIN_WAIT_S)
            if awaited:
                with suppress(IarnetError):
                    await self._reservations.wait_for_capacity(provider, awaited, refusal.instances)
                    return
            await asyncio.sleep(_ERROR_PAUSE_S)
        finally:
            self.refusals.remove(refusal)
            self._on_change()

    def _start(self, work: Coroutine[Any, Any, None]) -> None:
        started = asyncio.create_task(work)
        self._running.add(started)
        started.add_done_callback(self._running.discard)


def _confirm(assignment: TaskAssignment, devices: tuple[DeviceGrant, ...]) -> TaskAssignment:
    """Return an assignment after the provider's owner has reserved its capacity and these devices."""
    return assignment._replace(provider=assume_peer_limit(assignment.provider), devices=devices)
