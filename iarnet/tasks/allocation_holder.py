"""Holds an assigned allocation until it is released, expires or loses its provider (decision 0154).

The ledgers enforce the expiry. The holder only confirms the capacity with its owner, and records how it ended.
"""

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import timedelta

from iarnet.errors import IarnetError, InsufficientCapacity, NotFound, ProviderUnavailable, StoreUnavailable
from iarnet.models.provider import ProviderInfo, ProviderState
from iarnet.models.quantity import format_uptime
from iarnet.models.task import Task
from iarnet.providers.base import Providers
from iarnet.runtime.local_health import loop_time
from iarnet.scheduling.queue import allocation_lifecycle as lifecycle
from iarnet.scheduling.queue.allocations import describe_lost_device
from iarnet.store.base import Clock, Store
from iarnet.tasks.dispatcher import TaskDispatcher

_CHECK_INTERVAL_S = 5.0
_OUTAGE_LIMIT_S = 30.0
"""Longer than a restart of either node, which must not move an allocation."""


@dataclass
class AllocationHolder:
    """Runs the attempts of allocations. `get_tick_s` returns the pause between two reads of a row."""

    store: Store
    providers: Providers
    dispatcher: TaskDispatcher
    clock: Clock
    get_tick_s: Callable[[], float]

    async def hold(self, allocation: Task) -> Task:
        """Return an allocation once its active attempt has ended. Raises `StoreUnavailable`."""
        provider_id, check_at = allocation.attempts[-1].provider_id, 0.0
        failing_since: float | None = None
        with suppress(NotFound):  # attaches a peer's provider, which is then measured and ready for tasks
            self.providers.get(provider_id)
        while not (allocation.is_stop_requested or lifecycle.has_expired(allocation, self.clock())):
            if cause := allocation.attempts[-1].error:  # its provider has left its group
                await self._release_at_owner(allocation)
                return await self._requeue(allocation, cause.message)
            if preemption := allocation.attempts[-1].preemption:
                await self._release_at_owner(allocation)  # reclaimed for a quota, of which its owner knows nothing
                return await self._requeue(allocation, preemption.describe())
            if time.monotonic() >= check_at or lifecycle.get_terms(allocation).renew_until:
                try:
                    await self._confirm(allocation)
                    failing_since = None
                except StoreUnavailable:
                    raise
                except IarnetError as error:
                    failing_since = failing_since or loop_time()
                    is_unused = allocation.state == "starting"
                    is_lost = isinstance(error, InsufficientCapacity) or is_unused
                    if is_lost or loop_time() - failing_since >= _OUTAGE_LIMIT_S:
                        await self._release_at_owner(allocation)
                        self.dispatcher.pause_provider(provider_id, error.message)
                        return await self._requeue(allocation, error.message)
                    await self._report_outage(allocation, error)
                check_at = time.monotonic() + _CHECK_INTERVAL_S
            await asyncio.sleep(self.get_tick_s())
            allocation = await self.store.tasks.get(allocation.id)
        if allocation.is_stop_requested or lifecycle.get_terms(allocation).renew_until:
            await self._release_at_owner(allocation)
        now = self.clock()
        ended = await self.store.tasks.update(allocation.id, lambda current: lifecycle.end_allocation(current, now))
        self.dispatcher.resume_provider(provider_id)
        return ended if ended.is_finished else await self.hold(ended)  # renewed at the last moment

    async def _confirm(self, allocation: Task) -> None:
        """Store that the capacity is held. Raises `InsufficientCapacity` if it is not, or the provider's error."""
        info, terms = await self._get_provider(allocation), lifecycle.get_terms(allocation)
        wanted = terms.renew_until or terms.expires_at
        assert wanted is not None
        until, message, now = wanted, "", self.clock()
        if info.node_id:
            # A duration, because the clocks of two nodes may differ.
            wanted_s = max((wanted - now).total_seconds(), 0.001)
            granted_s = await self.dispatcher.reservations.hold(info, allocation.attempts[-1].instance, wanted_s)
            if not granted_s:
                raise InsufficientCapacity(f"Node {info.node_name} no longer holds the capacity.", where=info.id)
            if granted_s < wanted_s:
                until = now + timedelta(seconds=granted_s)
                message = f"Node {info.node_name} grants at most {format_uptime(granted_s)} at a time."

        def record(current: Task) -> Task:
            # The ledger of this node may have been renewed in the meantime.
            expires_at = until if info.node_id else lifecycle.get_terms(current).expires_at or until
            granted = lifecycle.grant_allocation(current, expires_at, now, message)
            return lifecycle.clear_renewal(granted, terms.renew_until)

        await self.store.tasks.update(allocation.id, record)
        if allocation.state == "starting":
            self.dispatcher.wake()

    async def _get_provider(self, allocation: Task) -> ProviderInfo:
        state = await self._find_state(allocation)
        if state is None or state.status == "unreachable":
            id = allocation.attempts[-1].provider_id
            raise ProviderUnavailable(f"Provider {id} is unreachable.", where=id)
        # The inventory may be older than a new grant, so this counts as an outage, which has to last.
        if allocation.state == "running" and (problem := describe_lost_device(allocation, state)):
            raise ProviderUnavailable(problem, where=state.info.id)
        return state.info

    async def _find_state(self, allocation: Task) -> ProviderState | None:
        id = allocation.attempts[-1].provider_id
        return next((state for state in await self.store.providers.list_states() if state.info.id == id), None)

    async def _report_outage(self, allocation: Task, error: IarnetError) -> None:
        message = f"{error.message} The allocation moves if that lasts for {_OUTAGE_LIMIT_S:g} s."
        await self.store.tasks.update(allocation.id, lambda current: current.model_copy(update={"message": message}))

    async def _requeue(self, allocation: Task, reason: str) -> Task:
        now = self.clock()
        queued = await self.store.tasks.update(
            allocation.id, lambda current: lifecycle.requeue_allocation(current, reason, now)
        )
        self.dispatcher.wake()
        return queued

    async def _release_at_owner(self, allocation: Task) -> None:
        if (state := await self._find_state(allocation)) and state.info.node_id:
            with suppress(IarnetError):  # the owner's ledger frees the capacity at the expiry
                await self.dispatcher.reservations.hold(state.info, allocation.attempts[-1].instance, 0)
