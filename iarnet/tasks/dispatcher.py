"""The loops that assign queued tasks to providers and notify their workflows. All state is in the store."""

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from typing import NamedTuple

import structlog

from iarnet.errors import InsufficientCapacity, NotFound, QuotaExceeded
from iarnet.models.lease import Lease, select_counted
from iarnet.models.task import ACTIVE_STATES, WAITING_STATES, Task, TaskNotice
from iarnet.models.task_queue import ProviderRefusal, QueueSnapshot, TaskAssignment
from iarnet.models.workload import is_task_app
from iarnet.runtime import fault_injection
from iarnet.runtime.controllers import IDLE_S, Controller
from iarnet.scheduling.placement.capacity import add_reservation, group_by_ledger
from iarnet.scheduling.placement.volumes import add_volume_locations
from iarnet.scheduling.queue.explanations import explain_placements
from iarnet.scheduling.queue.fair_share import select_turn_takers
from iarnet.scheduling.queue.task_lifecycle import begin_attempt
from iarnet.scheduling.queue.task_queue import QueueDecision, plan_dispatch
from iarnet.store.base import Clock, Store
from iarnet.store.named_volumes import load_volume_statuses
from iarnet.store.placement_context import PlacementContexts
from iarnet.tasks.allocation_queue import end_overdue_requests, start_members
from iarnet.tasks.base import TaskPolicy, TaskReservations, TaskWorkflows
from iarnet.tasks.gang_routes import GangMachines, GangRoutes
from iarnet.tasks.group_turns import GroupTurns
from iarnet.tasks.peer_requests import PeerRequests
from iarnet.tasks.preemption import TaskPreemptor

# Applications and gossip change the capacity for which tasks wait, without waking the dispatcher.
_RECHECK_INTERVAL_S = 1.0
_MIN_PAUSE_S, _MAX_PAUSE_S = 2.0, 30.0
_NOTICE_BATCH = 8

log = structlog.get_logger()


class _Pause(NamedTuple):
    reason: str
    duration_s: float
    until: float


class TaskDispatcher:
    """Starts the tasks that fit. Several nodes may dispatch from one store.

    Args:
        wakeup: Setting it has the effect of `wake`.
        on_dispatch: Called after each pass, with the IDs of the providers that the waiting tasks need.
        on_preempt: Called after victims have been marked. Those of this node are stopped by their own attempts.
        machines: The machines that gangs may span. Without them, no route is checked and no overlay is made.

    Attributes:
        reservations: The owners of peers' providers.
        preemptor: Carries out preemptions.
        turns: Holds back the work of groups until it has the turn.
    """

    def __init__(
        self,
        store: Store,
        workflows: TaskWorkflows,
        reservations: TaskReservations,
        policy: TaskPolicy,
        clock: Clock,
        *,
        wakeup: asyncio.Event | None = None,
        on_dispatch: Callable[[frozenset[str]], None] = lambda provider_ids: None,
        on_preempt: Callable[[], Awaitable[None]] | None = None,
        machines: GangMachines | None = None,
    ) -> None:
        self._on_dispatch = on_dispatch
        self.reservations = reservations
        self.preemptor = TaskPreemptor(store.tasks, reservations, policy.node, clock, self.wake, on_preempt)
        self.turns = GroupTurns(self.wake, policy.leaderless_s)
        self._store = store
        self.workflows = workflows
        self._policy = policy
        self._clock = clock
        self._contexts = PlacementContexts(store, policy.node, policy.placement)
        self._dispatch_due = wakeup or asyncio.Event()
        self._notices_due = asyncio.Event()
        self._pauses: dict[str, _Pause] = {}
        self._peers = PeerRequests(store.tasks, reservations, policy.max_concurrent, self.wake)
        self._routes = GangRoutes(machines, self.wake) if machines else None
        self._awaited = frozenset[str]()

    def wake(self) -> None:
        """Look at the queue now."""
        self._dispatch_due.set()

    def pause_provider(self, provider_id: str, reason: str) -> None:
        """Assign nothing to a provider that could not start a task: for 2 s, and up to 30 s if that repeats."""
        now, last = time.monotonic(), self._pauses.get(provider_id)
        if last and now < last.until:
            return
        is_repeated = last is not None and now < last.until + _MAX_PAUSE_S
        duration_s = min(2 * last.duration_s, _MAX_PAUSE_S) if last and is_repeated else _MIN_PAUSE_S
        self._pauses[provider_id] = _Pause(reason, duration_s, now + duration_s)
        log.info("provider paused for tasks", provider=provider_id, duration_s=duration_s, problem=reason)

    def resume_provider(self, provider_id: str) -> None:
        """Note that a task has freed capacity on a provider."""
        self._pauses.pop(provider_id, None)
        self.wake()

    @property
    def controllers(self) -> tuple[Controller, ...]:
        """The controllers that dispatch and notify. Each process runs them, because only it can ask its own peers."""
        create = partial(Controller, interval_s=_RECHECK_INTERVAL_S, wake_on={"task"}, starts_at_once=True)
        return (
            create("task-dispatch", self._run_pass, wakeup=self._dispatch_due, close=self._close),
            create("task-notices", self._notify, wakeup=self._notices_due),
        )

    async def dispatch(self) -> bool:
        """Assign the queued tasks that fit, and store why the others wait. Return whether any were queued."""
        try:
            # Read first: a task leaves this list only after it has left the queue.
            pending = self._peers.list_pending()
            if queued := await self._store.tasks.list_tasks(["queued"]):
                remaining = await end_overdue_requests(self._store.tasks, queued, pending, self._clock())
                await self._start_members([task for task in reversed(queued) if task.spec.allocation])
                snapshot = await self._build_snapshot(remaining, pending)
                # Those for which a peer is being asked keep the turn.
                asked = [task for task in reversed(remaining) if task.id in pending]
                takers = select_turn_takers(snapshot.queued, snapshot.active, snapshot.accounts, asked)
                self.turns.offer(takers, snapshot.providers)
                await self._dispatch(snapshot, pending)
            else:
                self.turns.offer((), ())
                self._awaited = frozenset()
                self._on_dispatch(self._awaited)
            return bool(queued)
        finally:
            self._notices_due.set()

    async def take_snapshot(self, *projects: str) -> QueueSnapshot:
        """Return the input that a pass would give to `plan_dispatch` now, with the accounts of further projects."""
        pending = self._peers.list_pending()
        return await self._build_snapshot(await self._store.tasks.list_tasks(["queued"]), pending, projects)

    async def restart_missing_workflows(self) -> None:
        """Start the workflow of each unfinished task that has none, for example because it was terminated."""
        if unfinished := await self._store.tasks.list_tasks((*WAITING_STATES, *ACTIVE_STATES)):
            running = await self.workflows.list_open()
            for task in (each for each in unfinished if each.workflow_id not in running):
                if not (current := await self._store.tasks.get(task.id)).is_finished:
                    await self._send_notices([current])

    async def end_orphaned_workflows(self) -> None:
        """Wake the workflow of each task that was deleted before its last notice was delivered, so that it ends."""
        unfinished = await self._store.tasks.list_tasks((*WAITING_STATES, *ACTIVE_STATES))
        for workflow_id in await self.workflows.list_open() - {task.workflow_id for task in unfinished}:
            try:
                await self._store.tasks.get(workflow_id.partition(".")[2])
            except NotFound:
                await self.workflows.notify_existing(workflow_id, TaskNotice(node=self._policy.node))

    async def _build_snapshot(
        self, queued: Sequence[Task], pending: Mapping[str, str], projects: Iterable[str] = ()
    ) -> QueueSnapshot:
        """Read the rest of a snapshot. `queued` is newest first, and `pending` has provider IDs by task ID."""
        active, now = await self._store.tasks.list_tasks(ACTIVE_STATES), time.monotonic()
        borrowed = await self._list_borrowed_tasks()
        # An entry for a peer may be from before the node was renamed.
        known = await self._store.providers.list_states()
        states = {s.info.id: s for s in known if not s.info.node_id or s.info.home == self._policy.node}
        assigned, pools = {task.id for task in active}, group_by_ledger([*states.values()])
        unassigned = [task for task in reversed(queued) if task.id not in assigned and not task.spec.allocation]
        for task in (each for each in unassigned if each.id in pending):
            active.append(begin_attempt(task, id := pending[task.id], task.created_at))
            for sibling in pools.get(id, ()):
                states[sibling] = add_reservation(
                    states[sibling], [task.spec.resources.to_resources()], task.spec.devices
                )
        paused = [ProviderRefusal(id, pause.reason) for id, pause in self._pauses.items() if pause.until > now]
        accounts = await self._store.quotas.read_accounts({*projects, *(t.project for t in (*queued, *active))})
        waiting = tuple(task for task in unassigned if task.id not in pending)
        takers = select_turn_takers(waiting, active, accounts, [task for task in unassigned if task.id in pending])
        volumes = await load_volume_statuses(self._store, waiting, known)
        context = await self._contexts.load_for_queue(known, active, queued, [*pending.values()])
        for statuses in volumes.values():
            context = add_volume_locations(context, statuses)
        gangs = [task.id for task in waiting if task.gang and task.spec.type == "container"]
        routes = self._routes.list_routes(states.values()) if gangs and self._routes else {}
        unrouted = dict.fromkeys(gangs if routes is None else (), "Checking which machines can reach each other.")
        return QueueSnapshot(
            queued=waiting,
            active=tuple(active),
            providers=tuple(states.values()),
            max_concurrent=self._policy.max_concurrent,
            refusals=(*self._peers.refusals, *paused),
            borrowed=borrowed,
            nominations=self.preemptor.list_nominations(),
            deferred=unrouted | self.turns.list_deferred(takers, states.values()),
            routes=routes or {},
            accounts=accounts,
            pools=tuple(pool for pool in await self._store.pools.list_pools() if pool.cloud),
            volumes=volumes,
            context=context,
        )

    async def _start_members(self, members: Sequence[Task]) -> None:
        if not members:
            return
        states, now = await self._store.providers.list_states(), time.monotonic()
        paused = {id: pause.reason for id, pause in self._pauses.items() if pause.until > now}
        limit, volumes = self._policy.max_concurrent, await load_volume_statuses(self._store, members, states)
        await start_members(
            self._store.tasks, members, states, paused=paused, max_active=limit, now=self._clock(), volumes=volumes
        )
        self._notices_due.set()

    async def _dispatch(self, snapshot: QueueSnapshot, pending: Mapping[str, str]) -> None:
        decisions = plan_dispatch(snapshot)
        try:
            await self._start_tasks(snapshot, decisions)
        except InsufficientCapacity:  # taken in the meantime; later tasks must not overtake this one
            return
        await self._record_waits(snapshot, decisions, pending)
        await self.preemptor.apply(snapshot, decisions)

    async def _start_tasks(self, snapshot: QueueSnapshot, decisions: Sequence[QueueDecision]) -> None:
        """Assign the tasks that go to this node's providers, and ask the owners for the others."""
        tasks, limit = self._store.tasks, snapshot.max_concurrent
        states = {state.info.id: state for state in snapshot.providers}
        waiting = {task.id: task for task in snapshot.queued}
        reasons = explain_placements(snapshot, decisions)
        addresses = {id: route.address for id, route in snapshot.routes.items()}
        chosen = {
            id: TaskAssignment(id, states[provider_id], decision=reasons[id], address=addresses.get(provider_id, ""))
            for id, provider_id, *_ in decisions
            if provider_id
        }
        for task in (waiting[id] for id in chosen if not (waiting[id].gang and waiting[id].index)):
            members = [(waiting[id], chosen[id]) for id in task.gang or [task.id]]
            if any(assignment.provider.info.node_id for _, assignment in members):
                self._peers.add(members)
                continue
            with suppress(QuotaExceeded):  # used up in the meantime, which must not hold up other projects
                await tasks.assign_all([assignment for _, assignment in members], limit)
            fault_injection.crash_if_fault_armed("task.assigned")
            if self.turns.heads:  # the next pass gives up the turn
                self.wake()
            self._notices_due.set()

    async def _record_waits(
        self, snapshot: QueueSnapshot, decisions: Sequence[QueueDecision], pending: Mapping[str, str]
    ) -> None:
        """Store why tasks wait, and close the providers that they wait for to borrowers."""
        tasks, waiting = self._store.tasks, {task.id: task for task in snapshot.queued}
        # An owner may yet refuse, and another pass follows its answer. Until then, the result is provisional.
        is_provisional = bool(pending or self._peers.list_pending())
        self._awaited = (self._awaited if is_provisional else frozenset()).union(*(d.awaited for d in decisions))
        self._on_dispatch(self._awaited)
        changed = (d for d in decisions if d.reason not in ("", waiting[d.task_id].message))
        await tasks.set_messages(
            {d.task_id: d.reason for d in changed if not (is_provisional and waiting[d.task_id].message)}
        )

    async def _list_borrowed_tasks(self) -> tuple[Lease, ...]:
        """Return the ledger's entries for other nodes' tasks that have not exited."""
        apps = [each.ledger_app for each in await self._store.peer_leases.list() if is_task_app(each.app)]
        entries = [entry for app in apps for entry in await self._store.ledger.list_leases(app=app)]
        running = (entry for entry in select_counted(entries) if entry.resources.memory_bytes)
        limit = self._policy.max_peer_priority
        return tuple(entry.model_copy(update={"priority": min(entry.priority, limit)}) for entry in running)

    async def _notify(self) -> float | None:
        while batch := await self._store.tasks.list_notices(_NOTICE_BATCH):
            await self._send_notices([task for task, _ in batch])
            await self._store.tasks.clear_notices({task.id: receipt for task, receipt in batch})
        return IDLE_S

    async def _send_notices(self, tasks: Sequence[Task]) -> None:
        def build_notice(task: Task) -> TaskNotice:
            if task.build and task.awaits_build:
                return TaskNotice(node=self._policy.node, build_id=task.build_id)
            if task.state in WAITING_STATES:
                return TaskNotice(message=task.message)
            return TaskNotice(node=self._policy.node, is_allocation=task.kind == "allocation")

        await asyncio.gather(*(self.workflows.notify(task, build_notice(task)) for task in tasks))

    async def _run_pass(self) -> float | None:
        return None if await self.dispatch() else IDLE_S

    async def _close(self) -> None:
        await self._peers.aclose()
        if self._routes:
            await self._routes.aclose()
        await self.preemptor.aclose()
