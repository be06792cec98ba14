"""The controller that records new machines for waiting work, and keeps a workflow running for each machine."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from secrets import token_hex

from iarnet.errors import ProviderUnavailable
from iarnet.models.cloud import MachineRequest
from iarnet.models.pool import Pool
from iarnet.runtime import fault_injection
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.runtime.local_health import loop_time
from iarnet.scheduling.queue.scale_out import plan_new_machines
from iarnet.store.base import Clock, Store
from iarnet.tasks.dispatcher import TaskDispatcher

_INTERVAL_S, _WORKFLOW_CHECK_S = 2.0, 15.0


class PoolScaler:
    """Adds machines to the pools that name a vendor. `ensure_workflow` starts a workflow unless it is running."""

    def __init__(
        self,
        store: Store,
        dispatcher: TaskDispatcher,
        ensure_workflow: Callable[[MachineRequest], Awaitable[None]],
        clock: Clock,
    ) -> None:
        self._store = store
        self._dispatcher = dispatcher
        self._ensure_workflow = ensure_workflow
        self._clock = clock
        self._wanted: dict[str, int] = {}
        self._checks_due: dict[MachineRequest, float] = {}

    @property
    def controller(self) -> Controller:
        """The controller. It is idle while no pool names a vendor."""
        return Controller(
            "pool-scaling",
            self._reconcile,
            interval_s=_INTERVAL_S,
            wake_on={"pool"},
            expected_errors=(ProviderUnavailable,),
        )

    async def _reconcile(self) -> float | None:
        if not any(pool.cloud for pool in await self._store.pools.list_pools()):
            return IDLE_S
        await self._add_machines()
        await self._ensure_workflows()
        return None

    async def _add_machines(self) -> None:
        previous, self._wanted = self._wanted, {}
        if not await self._store.tasks.list_tasks(["queued"]):
            return
        snapshot = await self._dispatcher.take_snapshot()
        wanted = await asyncio.to_thread(plan_new_machines, snapshot, self._clock())
        # A snapshot is not atomic, and can count a task that is just being assigned twice. So two passes must agree.
        agreed = {name: min(count, previous[name]) for name, count in wanted.items() if name in previous}
        for pool in (each for each in snapshot.pools if each.name in agreed):
            names = [f"{pool.name}-{token_hex(4)}" for _ in range(agreed[pool.name])]
            await self._store.pools.update(pool.name, partial(self._add_unless_changed, pool, names))
            fault_injection.crash_if_fault_armed("machine.recorded")
        self._wanted = {} if agreed else wanted

    def _add_unless_changed(self, planned: Pool, names: list[str], pool: Pool) -> Pool:
        """Add the machines, unless another process has done so during a takeover."""
        is_outdated = any(not planned.find_machine(each.name) for each in pool.machines)
        return pool if is_outdated else pool.with_new_machines(names, self._clock())

    async def _ensure_workflows(self) -> None:
        """Start the workflows of new machines, and those that were terminated or lost with Temporal's database."""
        pools = await self._store.pools.list_pools()
        requests = [MachineRequest(pool=pool.name, name=each.name) for pool in pools for each in pool.machines]
        self._checks_due = {each: self._checks_due.get(each, loop_time()) for each in requests}
        for request in (each for each in requests if self._checks_due[each] <= loop_time()):
            await self._ensure_workflow(request)
            self._checks_due[request] = loop_time() + _WORKFLOW_CHECK_S
