"""Operations on claims: creating, reading, stopping, starting and removing them."""

import asyncio
import socket
import time
from contextlib import suppress
from dataclasses import dataclass
from secrets import token_hex

from iarnet.errors import Conflict, InsufficientCapacity, NotFound, PortTaken, error_from_details
from iarnet.models.claim import Claim, ClaimSpec
from iarnet.models.project import DEFAULT_PROJECT, ProjectFilter
from iarnet.models.task import ACTIVE_STATES, WAITING_STATES, Task, TaskSpec, TaskState
from iarnet.scheduling.queue.claim_lifecycle import (
    build_claim_row,
    describe_claim,
    get_claim_state,
    set_disk_limit,
    start_claim,
)
from iarnet.scheduling.queue.quota_admission import require_possible_quota_fit
from iarnet.tasks.service import TaskService

_STOP_MARGIN_S = 30.0
_POLL_S = 0.2


@dataclass(frozen=True)
class ClaimService:
    """The operations behind the routes for claims. Each raises `NotFound` for an ID that is not a claim's."""

    tasks: TaskService

    async def create(
        self,
        spec: ClaimSpec,
        actor: str,
        key: str | None = None,
        *,
        claim_id: str = "",
        project: str = DEFAULT_PROJECT,
    ) -> Claim:
        """Queue a claim, or return the earlier one with the same idempotency `key` or `claim_id`.

        Raises:
            InsufficientCapacity: It can never fit.
            PortTaken: One of its host ports is in use.
            NotFound: A secret or a pool does not exist.
            AlreadyExists: The key or ID was used for something else.
        """
        row = build_claim_row(spec, key or token_hex(16), actor, self.tasks.clock(), project)
        row = row.model_copy(update={"id": claim_id or row.id})
        try:
            await self.tasks.store.tasks.get(row.id)
        except NotFound:
            await self._require_free_ports(spec)
        return await self._describe((await self.tasks.enqueue([spec.container], [row]))[0])

    async def start_here(
        self, container: TaskSpec, actor: str, timeout_s: float, project: str = DEFAULT_PROJECT
    ) -> Claim:
        """Create a claim on this node's own engine, and return it once it runs. Otherwise it is deleted.

        Raises:
            InsufficientCapacity: It does not fit now.
            Conflict: It has not started within the timeout, or was stopped.
            IarnetError: The reason for which it has failed.
        """
        node = self.tasks.policy.node
        infos = [state.info for state in await self.tasks.store.providers.list_states()]
        if not (ids := tuple(i.id for i in infos if i.origin == "internal" and i.runs_containers)):
            raise InsufficientCapacity(
                f"Node {node} has no container engine.", where=node, hint="Run `iarnet doctor`."
            )
        placement = container.placement.model_copy(update={"providers": ids})
        spec = ClaimSpec(container=container.model_copy(update={"placement": placement}))
        claim = await self.create(spec, actor, project=project)
        try:
            return await self._wait_until_running(claim.id, timeout_s)
        except BaseException:
            # Also if the request is cancelled, because its caller never learns the claim's ID.
            await asyncio.shield(self._discard(claim.id))
            raise

    async def get(self, claim_id: str) -> Claim:
        """Return a claim."""
        return await self._describe(await self._require(claim_id))

    async def list_claims(
        self, limit: int, *, is_finished: bool | None = None, projects: ProjectFilter = None
    ) -> list[Claim]:
        """Return the newest claims, newest first: all, or those that have or have not stopped or failed."""
        states: tuple[TaskState, ...] = ()
        if is_finished is not None:
            states = ("stopped", "failed") if is_finished else (*WAITING_STATES, *ACTIVE_STATES)
        rows = await self.tasks.store.tasks.list_tasks(states, limit, kind="claim", projects=projects)
        providers = await self.tasks.store.providers.list_states()
        return [describe_claim(row, providers) for row in rows]

    async def stop(self, claim_id: str) -> Claim:
        """Request that a claim stops, without waiting for it. One that has stopped or failed is unchanged."""
        await self._require(claim_id)
        return await self._describe(await self.tasks.stop(claim_id))

    async def start(self, claim_id: str, storage_bytes: int | None = None) -> Claim:
        """Queue a stopped or failed claim again, with the given disk limit. One that waits or runs is unchanged.

        Raises:
            Conflict: It is still stopping, or it has not stopped and has another disk limit.
            QuotaExceeded: It is larger than its project's quota.
            InsufficientCapacity: It can no longer fit.
            NotFound: A secret, a volume, a pool or its allocation no longer exists.
        """
        if (row := set_disk_limit(await self._require(claim_id), storage_bytes)).is_finished:
            require_possible_quota_fit(await self.tasks.store.quotas.get(row.project), [row])
            await self.tasks.require_runnable([row.spec], [row])
            row = await self.tasks.store.tasks.update(
                claim_id, lambda stored: start_claim(set_disk_limit(stored, storage_bytes), self.tasks.clock())
            )
            self.tasks.announce(row)
        if row.is_stop_requested:
            raise Conflict(
                f"Claim {claim_id} is still stopping.", where=claim_id, hint="Start it once it is Stopped."
            )
        if storage_bytes not in (None, row.spec.resources.storage_bytes):
            message = f"The disk limit of claim {claim_id} can change only while it is stopped."
            raise Conflict(message, where="storage_bytes", hint=f"Run `iarnet claims stop {claim_id}` first.")
        return await self._describe(row)

    async def remove(self, claim_id: str) -> None:
        """Stop a claim, wait for it and delete it with its log and home. Raises `Conflict` while it is stopping."""
        grace_s = (await self.stop(claim_id)).spec.container.stop_grace_period_s
        if not (await self.tasks.wait(claim_id, grace_s + _STOP_MARGIN_S)).is_finished:
            hint = f"Repeat `iarnet claims rm {claim_id}` later."
            raise Conflict(f"Claim {claim_id} is still stopping.", where=claim_id, hint=hint)
        await self.tasks.remove(claim_id)

    async def _discard(self, claim_id: str) -> None:
        with suppress(Conflict, NotFound):
            await self.remove(claim_id)

    async def _require(self, claim_id: str) -> Task:
        try:
            row = await self.tasks.store.tasks.get(claim_id)
        except NotFound:
            row = None
        if row is None or row.kind != "claim":
            raise NotFound(
                f"Claim {claim_id!r} not found.", where=claim_id, hint="List claims with `iarnet claims ls`."
            )
        return row

    async def _describe(self, row: Task) -> Claim:
        return describe_claim(row, await self.tasks.store.providers.list_states())

    async def _require_free_ports(self, spec: ClaimSpec) -> None:
        if not (ports := {each.host_port: each.host_ip for each in spec.ports if each.host_port}):
            return
        # A stopped claim keeps its ports, although nothing listens on them.
        states = [get_claim_state(row) for row in await self.tasks.store.tasks.list_tasks(kind="claim")]
        taken = {each.host_port for state in states for each in (state.endpoints or state.options.ports)}
        for port, host_ip in ports.items():
            if port in taken or not _can_bind(host_ip, port):
                problem = "belongs to another claim" if port in taken else "is in use on this node"
                hint = "Choose another host port, or omit it to have one allocated."
                raise PortTaken(f"Host port {port} {problem}.", where="ports", hint=hint)

    async def _wait_until_running(self, claim_id: str, timeout_s: float) -> Claim:
        deadline = time.monotonic() + timeout_s
        while (claim := await self.get(claim_id)).status.phase != "Running":
            status = claim.status
            if status.error:
                raise error_from_details(status.error.model_dump())
            if status.phase == "Pending" and status.reason and not claim.attempts:
                hint = "Create a claim instead, which waits for capacity on any node."
                raise InsufficientCapacity(
                    f"The container does not fit now. {status.reason}", where="resources", hint=hint
                )
            if claim.finished_at or time.monotonic() >= deadline:
                message = f"The container has not started within {timeout_s:g} s. {status.reason}".strip()
                raise Conflict(message, where=claim_id, hint="Pass a longer timeout_s, or create a claim instead.")
            await asyncio.sleep(_POLL_S)
        return claim


def _can_bind(host_ip: str, port: int) -> bool:
    try:
        socket.create_server((host_ip, port)).close()
    except OSError:
        return False
    return True
