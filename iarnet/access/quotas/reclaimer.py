"""The loop that stops work in projects that exceed their quota (decision 0171). All its state is in the store."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from datetime import timedelta

import structlog

from iarnet.access.quotas.victims import QuotaVictim, describe_overuse, select_quota_victims
from iarnet.models.app import AppEvent
from iarnet.models.preemption import Preemption
from iarnet.models.quota import QuotaStatus
from iarnet.models.task import ACTIVE_STATES
from iarnet.models.workload import TASK_APP
from iarnet.runtime.controllers import Controller
from iarnet.store.base import Clock, Store
from iarnet.store.interfaces.quotas import ProjectHoldings

RECLAIM_EVENT_KIND = "quota.reclaimed"

_CHECK_INTERVAL_S = 5.0
_STOP_RETRY_S = 60.0

log = structlog.get_logger()


class QuotaReclaimer:
    """Brings projects back within their quotas.

    Args:
        store: Holds the quotas and the work.
        stop_app: Starts to stop an application, and returns False if that is not possible now.
        node: This node's name.
        clock: The current time.
    """

    def __init__(self, store: Store, stop_app: Callable[[str], Awaitable[bool]], node: str, clock: Clock) -> None:
        self._store = store
        self._stop_app = stop_app
        self._node = node
        self._clock = clock
        self._retry_at: dict[str, float] = {}

    @property
    def controller(self) -> Controller:
        """The controller that checks the quotas."""
        return Controller("quotas", self.reclaim, interval_s=_CHECK_INTERVAL_S)

    async def reclaim(self) -> None:
        """Stop work in each project that has exceeded its quota for its grace period. Idempotent."""
        self._retry_at = {app: at for app, at in self._retry_at.items() if at > time.monotonic()}
        overuse = await self._store.quotas.list_overuse()
        # A failure in one project must not exempt the others.
        results = await asyncio.gather(*map(self._reclaim_project, overuse), return_exceptions=True)
        for error in (each for each in results if each):
            raise error

    async def _reclaim_project(self, holdings: ProjectHoldings) -> None:
        status, store, now = holdings.status, self._store, self._clock()
        tasks, apps = await store.tasks.list_tasks(ACTIVE_STATES), await store.apps.list(frozenset([status.project]))
        providers = {state.info.id: state for state in await store.providers.list_states()}
        victims = select_quota_victims(status, holdings.leases, tasks=tasks, apps=apps, providers=providers)
        since = (status.exceeded_since or now) if victims else None
        if since != status.exceeded_since:
            await store.quotas.set_exceeded_since(status.project, since)
        if since is None or now < since + timedelta(seconds=status.quota.grace_period_s):
            return
        for victim in victims:
            await (self._reclaim_app if victim.app else self._reclaim_tasks)(status, victim)

    async def _reclaim_tasks(self, status: QuotaStatus, victim: QuotaVictim) -> None:
        event = self._build_event(status, victim)
        preemption = Preemption(task_id="", node=self._node, priority=0, time=event.time, overuse=event.message)
        await self._store.quotas.reclaim_tasks(victim.task_ids, preemption, event)
        log.info("reclaiming quota", project=status.project, tasks=victim.task_ids, limit=victim.kind)

    async def _reclaim_app(self, status: QuotaStatus, victim: QuotaVictim) -> None:
        if victim.app in self._retry_at:  # its stop has failed
            return
        events = self._store.events
        # The event comes first, so that no crash leaves a stopped application without its reason.
        latest = await events.list_before(victim.app, await events.get_last_id() + 1, 1)
        if not (latest and latest[0].kind == RECLAIM_EVENT_KIND):
            await events.add(self._build_event(status, victim))
        if await self._stop_app(victim.app):
            self._retry_at[victim.app] = time.monotonic() + _STOP_RETRY_S
            log.info("reclaiming quota", project=status.project, app=victim.app, limit=victim.kind)

    def _build_event(self, status: QuotaStatus, victim: QuotaVictim) -> AppEvent:
        return AppEvent(
            time=self._clock(),
            app=victim.app or TASK_APP,
            component=next(iter(victim.task_ids), ""),
            kind=RECLAIM_EVENT_KIND,
            message=describe_overuse(status, victim.kind),
            data={"project": status.project, "limit": victim.kind},
        )
