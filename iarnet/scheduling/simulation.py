"""Runs the queue on a copy of its snapshot until nothing changes any more (decision 0161). Pure.

`plan_dispatch` decides, and the lifecycle functions change the rows. This module stands in for the store, the ledger
and the providers only.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Sequence
from datetime import datetime
from itertools import groupby

from iarnet.errors import InsufficientCapacity
from iarnet.models.lease import Lease
from iarnet.models.placement import PlacementDemand
from iarnet.models.preemption import Preemption
from iarnet.models.provider import ProviderState
from iarnet.models.scheduler import PlacementContext
from iarnet.models.simulation import SimulatedOutcome, SimulatedWorkload
from iarnet.models.task import WAITING_STATES, Task, TaskError
from iarnet.models.task_queue import ProviderRefusal, QueueSnapshot
from iarnet.models.workload import is_task_app
from iarnet.scheduling.placement.affinity import add_workloads, list_task_names
from iarnet.scheduling.placement.capacity import add_reservation
from iarnet.scheduling.placement.filters import find_provider_rejection
from iarnet.scheduling.queue import task_lifecycle as lifecycle
from iarnet.scheduling.queue.allocation_lifecycle import fail_without_allocation, requeue_allocation
from iarnet.scheduling.queue.claim_lifecycle import end_claim_attempt
from iarnet.scheduling.queue.gang_lifecycle import concerns_gang, settle_gang
from iarnet.scheduling.queue.preemption import omit_storage, release_leases
from iarnet.scheduling.queue.quota_admission import require_possible_quota_fit
from iarnet.scheduling.queue.task_queue import QueueDecision, build_queued_demand, plan_dispatch, require_possible_fit

_MAX_PASSES = 200


class SimulatedProviders:
    """The providers' states and the placement context, which follow simulated placements as the ledger would.

    Attributes:
        states: By provider ID.
        context: As it would be loaded for the next placement.
    """

    def __init__(self, states: Iterable[ProviderState], context: PlacementContext) -> None:
        self.states = {state.info.id: state for state in states}
        self.context = context

    def lose(self, provider_ids: Iterable[str]) -> None:
        """Make providers unreachable."""
        for id in provider_ids:
            self.states[id] = self.states[id].model_copy(update={"status": "unreachable"})

    def reserve(self, provider_id: str, demand: PlacementDemand, names: Sequence[str]) -> None:
        """Reserve one instance of a demand. Affinity terms call it by its `names`."""
        for id in self._list_siblings(provider_id):
            self.states[id] = add_reservation(self.states[id], [demand.resources], demand.devices)
        turns = (*(id for id in self.context.turns if id != provider_id), provider_id)
        located = [(self.states[provider_id].info.node_key, names)]
        self.context = add_workloads(self.context, located).model_copy(update={"turns": turns})

    def release(self, lease: Lease, names: Sequence[str] = ()) -> None:
        """Release a lease, whose instance affinity terms call by its `names`."""
        if lease.provider_id not in self.states:
            return
        for id in self._list_siblings(lease.provider_id):
            self.states[id] = release_leases(self.states[id], [lease])
        node = self.states[lease.provider_id].info.node_key
        remaining = tuple((Counter(self.context.workloads.get(node, ())) - Counter(names)).elements())
        self.context = self.context.model_copy(update={"workloads": self.context.workloads | {node: remaining}})

    def _list_siblings(self, provider_id: str) -> list[str]:
        key = self.states[provider_id].info.ledger_key
        return [id for id, state in self.states.items() if state.info.ledger_key == key]


class QueueSimulation:
    """The rows of the queue in a scenario.

    Args:
        snapshot: The dispatcher's. Its providers and its context are replaced by those of `providers`.
        rows: All unfinished rows in the order of their submission, including those that the snapshot omits.
        providers: Changed as work starts and ends.
        now: The time of every change.

    Attributes:
        is_settled: False if `run` has stopped before the queue came to rest.
    """

    def __init__(
        self, snapshot: QueueSnapshot, rows: Sequence[Task], providers: SimulatedProviders, now: datetime
    ) -> None:
        self.is_settled = True
        self._snapshot = snapshot
        self._providers = providers
        self._now = now
        planned = {task.id: task for task in (*snapshot.queued, *snapshot.active)}
        kept = (
            t for t in rows if t.id in planned or t.state == "blocked" or (t.state == "queued" and t.spec.allocation)
        )
        self._tasks = {task.id: task for task in kept} | planned
        self._before = dict(self._tasks)
        self._borrowed = {lease.id: lease for lease in snapshot.borrowed}
        self._refusals = list(snapshot.refusals)
        self._causes: dict[str, str] = {}
        self._preemptors: dict[str, str] = {}
        self._others: list[SimulatedWorkload] = []

    def lose(self, provider_ids: Collection[str]) -> None:
        """End the work on providers that have become unreachable, as happens once they are given up."""
        for id in [t.id for t in self._tasks.values() if t.active_attempt and _get_provider_id(t) in provider_ids]:
            task = self._tasks[id]
            self._causes[id] = cause = f"Provider {_get_provider_id(task)} is lost."
            if task.is_stop_requested or task.terms:
                self._end_attempt(task, cause)
            elif task.state == "starting" and not (task.attempts[-1].deployed_at or task.gang):
                self._update(lifecycle.withdraw_attempt(task, cause, self._now))
            else:
                error = TaskError(code="ProviderUnavailable", message=cause)
                self._end_attempt(lifecycle.decide_attempt(task, "lost", error), cause)
        for lease in [each for each in self._borrowed.values() if each.provider_id in provider_ids]:
            self._end_borrowed(lease, f"Provider {lease.provider_id} is lost.")

    def submit(self, tasks: Sequence[Task]) -> None:
        """Queue hypothetical tasks. If one can never fit, it is reported as refused."""
        for spec, array in groupby(tasks, key=lambda task: task.spec):
            elements = list(array)
            try:
                require_possible_fit(spec, [*self._providers.states.values()])
                if account := self._snapshot.accounts.get(elements[0].project):
                    require_possible_quota_fit(account.quota, elements)
            except InsufficientCapacity as error:
                self._others += (self._describe(task, "refused", error.message) for task in elements)
            else:
                self._tasks |= {task.id: task for task in elements}

    def run(self) -> None:
        """Repeat passes until one neither starts nor preempts anything."""
        for _ in range(_MAX_PASSES):
            self._end_interrupted()
            if not self._apply(plan_dispatch(self._take_snapshot())):
                self._follow_allocations()
                self._skip_dependents()
                return
        self.is_settled = False

    def list_results(self) -> list[SimulatedWorkload]:
        """Return the fate of each row that waits or has been affected, and of other nodes' affected tasks."""
        results = []
        for task in self._tasks.values():
            before, cause = self._before.get(task.id), self._causes.get(task.id, "")
            has_run = before is not None and before.active_attempt is not None
            if task.state in WAITING_STATES:
                results.append(self._describe(task, "waits", f"{cause} {task.message}"))
            elif task.is_finished and cause:
                results.append(self._describe(task, "lost", f"{cause} {_describe_loss(task)}"))
            elif task.active_attempt and (cause or not has_run):
                results.append(self._describe(task, "moves" if has_run else "starts", cause))
        return [*results, *self._others]

    def _take_snapshot(self) -> QueueSnapshot:
        tasks = self._tasks.values()
        current = {
            "queued": tuple(task for task in tasks if task.state == "queued" and not task.spec.allocation),
            "active": tuple(task for task in reversed(tasks) if task.active_attempt),
            "providers": tuple(self._providers.states.values()),
            "context": self._providers.context,
            "refusals": tuple(self._refusals),
            "borrowed": tuple(self._borrowed.values()),
        }
        return self._snapshot.model_copy(update=current)

    def _apply(self, decisions: Sequence[QueueDecision]) -> bool:
        """Carry out a pass, and return whether another one could decide differently."""
        chosen = {each.task_id: each.provider_id for each in decisions if each.provider_id}
        for task in (self._tasks[id] for id in chosen):
            if task.state == "queued" and not self._start({id: chosen[id] for id in task.gang or [task.id]}):
                break
        if chosen:  # the dispatcher also preempts only in a later pass
            return True
        for decision in decisions:
            task = self._tasks[decision.task_id]
            self._tasks[task.id] = task.model_copy(update={"message": decision.reason})
            for lease in decision.victims:
                self._preempt(lease, task)
        return any(each.victims for each in decisions)

    def _start(self, members: dict[str, str]) -> bool:
        """Start a task or a gang on the providers given by task ID, unless an owner would refuse."""
        states, context, started = dict(self._providers.states), self._providers.context, list[Task]()
        for id, provider_id in members.items():
            task, state = self._tasks[id], self._providers.states[provider_id]
            demand = build_queued_demand(task, self._snapshot)
            # The queue plans a peer's provider by its limit. Its last report stands in for the owner's answer.
            if state.info.node_id and (rejection := find_provider_rejection([demand], state)):
                count = 1 + sum(_get_provider_id(each) == provider_id for each in started)
                refusal = ProviderRefusal(provider_id, rejection.reason, demand.resources, demand.devices)
                self._refusals.append(refusal._replace(instances=count))
                self._providers.states, self._providers.context = states, context
                return False
            self._providers.reserve(provider_id, demand, list_task_names(task))
            devices = self._providers.states[provider_id].granted[len(state.granted) :]
            started.append(lifecycle.begin_attempt(task, provider_id, self._now).update_attempt(devices=devices))
        self._tasks |= {task.id: task for task in started}
        return True

    def _preempt(self, lease: Lease, preemptor: Task) -> None:
        cause = f"Preempted by {preemptor.id}, which has priority {preemptor.spec.priority}."
        if not is_task_app(lease.app):
            self._end_borrowed(self._borrowed[lease.id], cause, preemptor.id)
            return
        victim, before = self._tasks[lease.component], self._before.get(lease.component)
        self._causes.setdefault(victim.id, cause)
        if before and before.active_attempt == victim.active_attempt:  # not an attempt of the simulation
            self._preemptors[victim.id] = preemptor.id
        preemption = Preemption(task_id=preemptor.id, node="", priority=preemptor.spec.priority, time=self._now)
        self._tasks[victim.id] = lifecycle.mark_preempted(victim, preemption)

    def _end_borrowed(self, lease: Lease, cause: str, preemptor_id: str = "") -> None:
        self._providers.release(omit_storage(self._borrowed.pop(lease.id)))
        reason = f"{cause} It belongs to another node, which may run it again."
        ended = SimulatedWorkload(kind="task", id=lease.instance, outcome="lost", reason=reason)
        self._others.append(ended.model_copy(update={"source": lease.provider_id, "preempted_by": preemptor_id}))

    def _end_interrupted(self) -> None:
        """End the attempts that have to stop. The end of one can interrupt the rest of its gang."""
        for lease in [each for each in self._borrowed.values() if each.preemption]:
            self._providers.release(omit_storage(self._borrowed.pop(lease.id)))
        while task := next((each for each in self._tasks.values() if each.is_ending), None):
            attempt, verdict = task.attempts[-1], lifecycle.find_interruption(task)
            if verdict and not (task.is_stop_requested or attempt.outcome):
                self._causes.setdefault(task.id, verdict[1].message)
            cause = self._causes.get(task.id, "")
            if attempt.preemption and not (attempt.deployed_at or attempt.outcome or task.gang or task.terms):
                self._update(lifecycle.withdraw_attempt(task, cause, self._now))
            else:
                self._end_attempt(task, cause)

    def _end_attempt(self, task: Task, cause: str) -> None:
        if task.terms:
            self._update(requeue_allocation(task, cause, self._now))
            return
        if verdict := lifecycle.find_interruption(task):
            task = lifecycle.decide_attempt(task, *verdict)
        self._update(end_claim_attempt(task, self._now) if task.claim else lifecycle.end_attempt(task, self._now))

    def _update(self, task: Task) -> None:
        """Store a row, release the lease of an attempt that has ended, and make its gang follow."""
        before, self._tasks[task.id] = self._tasks[task.id], task
        if before.active_attempt and not task.active_attempt and not task.spec.allocation:
            self._providers.release(lifecycle.build_task_lease(before), list_task_names(before))
        if concerns_gang(before, task):
            members = [self._tasks[id] for id in task.gang if id in self._tasks]
            self._tasks |= {each.id: each for each in settle_gang(members, self._now)}

    def _follow_allocations(self) -> None:
        """Start the displaced members of an allocation where it is now. They have fitted into it before."""
        for task in [each for each in self._tasks.values() if each.spec.allocation and each.id in self._causes]:
            allocation = self._tasks.get(task.spec.allocation or "")
            if allocation is None or allocation.is_finished:
                self._tasks[task.id] = fail_without_allocation(task, self._now)
            elif task.state == "queued" and allocation.active_attempt:
                self._tasks[task.id] = lifecycle.begin_attempt(task, _get_provider_id(allocation), self._now)
            elif task.state == "queued":
                self._tasks[task.id] = task.model_copy(update={"message": f"Waiting for allocation {allocation.id}."})

    def _skip_dependents(self) -> None:
        while skipped := dict(self._list_doomed_dependents()):
            for id, dependency in skipped.items():
                self._causes[id] = f"It depends on {dependency.id}, which does not succeed."
                self._tasks[id] = lifecycle.skip_task(self._tasks[id], dependency, self._now)

    def _list_doomed_dependents(self) -> Iterator[tuple[str, Task]]:
        for task in (each for each in self._tasks.values() if each.state == "blocked"):
            for dependency in (self._tasks[id] for id in task.dependencies if id in self._tasks):
                if dependency.is_finished and dependency.state != "succeeded":
                    yield task.id, dependency

    def _describe(self, task: Task, outcome: SimulatedOutcome, reason: str) -> SimulatedWorkload:
        before = self._before.get(task.id)
        return SimulatedWorkload(
            kind=task.kind,
            id=task.id,
            name=task.spec.name or "",
            outcome=outcome,
            source=_get_provider_id(before) if before else "",
            target=_get_provider_id(task),
            devices=task.active_attempt.devices if task.active_attempt else (),
            preempted_by=self._preemptors.get(task.id, ""),
            reason=reason.strip(),
            is_hypothetical=before is None,
        )


def _get_provider_id(task: Task) -> str:
    return task.active_attempt.provider_id if task.active_attempt else ""


def _describe_loss(task: Task) -> str:
    if task.state == "skipped" or task.is_stop_requested or task.kind != "task":
        return ""
    return "It has no retries left." if task.spec.retries else "It has no retries."
