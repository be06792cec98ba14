"""The loop that stops expired and idle claims, and keeps their ports open (decision 0152)."""

from collections.abc import Callable
from contextlib import suppress
from functools import partial

from iarnet.errors import NotFound
from iarnet.models.task import ACTIVE_STATES, WAITING_STATES, Task
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.scheduling.queue import claim_lifecycle as lifecycle
from iarnet.tasks.port_forwarder import ClaimPortForwarder
from iarnet.tasks.service import TaskService

_CHECK_INTERVAL_S = 1.0


class ClaimController:
    """Stores decisions about claims. The runner of an attempt carries them out.

    Args:
        tasks: The queue that holds the claims.
        forwarder: Listens on the claims' ports.
    """

    def __init__(self, tasks: TaskService, forwarder: ClaimPortForwarder) -> None:
        self._tasks = tasks
        self._store = tasks.store
        self._forwarder = forwarder

    @property
    def controller(self) -> Controller:
        """The controller that checks the claims every second while there are any."""
        return Controller(
            "claims",
            self._run_pass,
            interval_s=_CHECK_INTERVAL_S,
            wake_on={"task"},
            wakeup=self._tasks.claims_changed,
            starts_at_once=True,
            close=self._forwarder.aclose,
        )

    async def check_claims(self) -> bool:
        """Check each unfinished claim once, and return whether there are any."""
        claims = await self._store.tasks.list_tasks((*WAITING_STATES, *ACTIVE_STATES), kind="claim")
        states = {s.info.id: s for s in await self._store.providers.list_states()} if claims else {}
        needs_usage = any(lifecycle.get_claim_state(each).options.idle_timeout_s for each in claims)
        reports = await self._store.usage.list_reports() if needs_usage else []
        by_provider = {report.source: report for report in reports if report.kind == "provider"}
        served = [each for each in claims if not each.is_stop_requested]
        endpoints = await self._forwarder.serve(served)
        for claim in claims:
            if claim.id in endpoints:
                await self._apply(claim, partial(lifecycle.update_claim, endpoints=endpoints[claim.id]))
            state = states.get(claim.active_attempt.provider_id) if claim.active_attempt else None
            if state and (report := by_provider.get(state.info.id)):
                await self._apply(
                    claim, partial(lifecycle.record_usage, report=report, devices=state.capacity.devices)
                )
            await self._apply(claim, partial(lifecycle.stop_if_due, now=self._tasks.clock()))
        return bool(claims)

    async def _run_pass(self) -> float | None:
        return None if await self.check_claims() else IDLE_S

    async def _apply(self, claim: Task, change: Callable[[Task], Task]) -> None:
        """Store a change, without a transaction if it has no effect on the row as it was read."""
        if change(claim) != claim:
            with suppress(NotFound):
                await self._store.tasks.update(claim.id, change)
            self._tasks.dispatcher.wake()
