"""Operations on allocations: requesting, renewing and releasing them."""

import asyncio
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta

from iarnet.errors import Conflict, NotFound, ProviderUnavailable
from iarnet.models.allocation import AllocationTerms
from iarnet.models.claim_state import ClaimState
from iarnet.models.hashing import compute_hash
from iarnet.models.project import DEFAULT_PROJECT, ProjectFilter
from iarnet.models.provider import ProviderState
from iarnet.models.task import Task, TaskSpec
from iarnet.scheduling.queue import allocation_lifecycle as lifecycle
from iarnet.scheduling.queue.allocations import require_member_fit
from iarnet.scheduling.queue.task_graph import expand_submission
from iarnet.store.base import Clock, Store

_MIN_POLL_S, _MAX_POLL_S = 0.03, 0.25
_OWNER_TIMEOUT_S = 20.0


@dataclass
class AllocationService:
    """The operations that are particular to allocations. Each that takes an ID raises `NotFound`."""

    store: Store
    clock: Clock

    def build(self, spec: TaskSpec, terms: AllocationTerms, actor: str, project: str = DEFAULT_PROJECT) -> Task:
        """Return the row to submit. Its ID is derived from the project, the actor and the request's ID."""
        (task,) = expand_submission([spec], f"allocation {terms.request_id}", actor, terms.waiting_since, project)
        fingerprint = compute_hash(task.fingerprint, terms.task_type, terms.timeout_s, terms.duration_s)
        return task.model_copy(update={"kind": "allocation", "terms": terms, "fingerprint": fingerprint})

    async def get(self, allocation_id: str, projects: ProjectFilter = None) -> Task:
        """Return an allocation's row."""
        try:
            if (found := await self.store.tasks.get(allocation_id, projects)).kind == "allocation":
                return found
        except NotFound:
            pass
        hint = "List allocations with `iarnet providers allocations ls`."
        raise NotFound(f"Allocation {allocation_id!r} not found.", where=allocation_id, hint=hint)

    async def wait_while_pending(self, allocation_id: str, timeout_s: float) -> Task:
        """Return an allocation once it is active or has ended, or after the timeout."""
        return await self._wait(allocation_id, lambda row: row.state == "running", timeout_s)

    async def wait_for_end(self, allocation_id: str) -> Task:
        """Return an allocation once it has ended, or after the time that a peer gets to answer."""
        return await self._wait(allocation_id, lambda row: False, _OWNER_TIMEOUT_S)

    async def renew(self, allocation_id: str, duration_s: float | None) -> Task:
        """Let an active allocation expire `duration_s` from now, by default after its first duration.

        A peer may grant less.

        Raises:
            Conflict: It is not active.
            ProviderUnavailable: The peer that holds it has not answered.
        """
        allocation, now = await self.get(allocation_id), self.clock()
        until = now + timedelta(seconds=duration_s or lifecycle.get_terms(allocation).duration_s)
        own = {state.info.id for state in await self.store.providers.list_states() if not state.info.node_id}

        def request(current: Task) -> Task:
            is_local = bool(current.attempts) and current.attempts[-1].provider_id in own
            return lifecycle.request_renewal(current, until, now, is_local=is_local)

        requested = await self.store.tasks.update(allocation_id, request)
        renewed = await self._wait(
            allocation_id, lambda row: lifecycle.get_terms(row).renew_until != until, _OWNER_TIMEOUT_S
        )
        if lifecycle.get_terms(renewed).renew_until == until:
            await self.store.tasks.update(allocation_id, lambda current: lifecycle.clear_renewal(current, until))
            id, hint = requested.attempts[-1].provider_id, "See `iarnet network peers ls`, and try again."
            raise ProviderUnavailable(f"Provider {id} has not confirmed the renewal.", where=id, hint=hint)
        if renewed.state != "running" or len(renewed.attempts) != len(requested.attempts):
            message = f"Allocation {allocation_id} ended or lost its capacity before it was renewed."
            raise Conflict(
                message, where=allocation_id, hint=f"See `iarnet providers allocations show {allocation_id}`."
            )
        return renewed

    async def check_member(
        self, spec: TaskSpec, states: list[ProviderState], claim: ClaimState | None, project: str
    ) -> None:
        """Check a spec that names an allocation. Raises `Conflict` if that has ended, or `InsufficientCapacity`."""
        allocation = await self.get(spec.allocation or "", frozenset({project}))
        if (status := lifecycle.derive_status(allocation, self.clock())) not in ("pending", "active"):
            message = f"Allocation {allocation.id} has ended as {status}."
            raise Conflict(
                message, where="allocation", hint="Request one with `iarnet providers allocations create`."
            )
        attempt = allocation.active_attempt
        state = next((each for each in states if attempt and each.info.id == attempt.provider_id), None)
        require_member_fit(spec, allocation, state, claim)

    async def _wait(self, allocation_id: str, is_reached: Callable[[Task], bool], timeout_s: float) -> Task:
        pause = _MIN_POLL_S
        deadline = time.monotonic() + timeout_s
        while not (row := await self.get(allocation_id)).is_finished:
            if is_reached(row) or time.monotonic() >= deadline:
                break
            await asyncio.sleep(pause := min(pause * 1.5, _MAX_POLL_S))
        return row
