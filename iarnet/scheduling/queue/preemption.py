"""The choice of the work that is stopped for a higher priority (decision 0159)."""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence
from itertools import chain, combinations, islice
from typing import NamedTuple

from iarnet.models.lease import Lease
from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderState
from iarnet.models.resources import Resources
from iarnet.models.task import Task
from iarnet.models.task_queue import QueueSnapshot
from iarnet.models.workload import TASK_APP
from iarnet.scheduling.placement.capacity import add_reservation
from iarnet.scheduling.placement.devices import release_devices
from iarnet.scheduling.placement.filters import filter_by_resources
from iarnet.scheduling.placement.placer import Booking, Placer
from iarnet.scheduling.queue.fair_share import cap_priority

# Finding the smallest set is a covering problem, so the search is bounded. It is exact for up to nine candidates.
_MAX_SEARCHED_SETS = 512


class Victim(NamedTuple):
    """Work that is preempted as a whole: one task, a gang, or an allocation and its members."""

    priority: int
    leases: tuple[Lease, ...]


class PreemptionPlan(NamedTuple):
    """Where the members of a gang, or a single task, will start once `victims` and work that is ending have ended."""

    provider_ids: tuple[str, ...]
    victims: tuple[Lease, ...]


def select_victims(candidates: Iterable[Victim], fits: Callable[[Sequence[Lease]], bool]) -> list[Victim] | None:
    """Return the victims whose release makes `fits` true, or None if releasing all of them does not.

    The highest priority among them is as low as possible. Then they are as few as possible, then the lowest, and
    then the youngest.
    """

    def suffices(victims: Iterable[Victim]) -> bool:
        return fits(list_leases(victims))

    if suffices(()):
        return []
    ordered = sorted(candidates, key=_rank_victim)
    ceilings = sorted({victim.priority for victim in ordered})
    if not (allowed := next(filter(suffices, ([v for v in ordered if v.priority <= c] for c in ceilings)), None)):
        return None
    needed = allowed
    for spared in reversed(allowed):
        if suffices(rest := [victim for victim in needed if victim is not spared]):
            needed = rest
    smaller = chain.from_iterable(combinations(allowed, size) for size in range(1, len(list_leases(needed))))
    for victims in islice(smaller, _MAX_SEARCHED_SETS):
        if len(list_leases(victims)) < len(list_leases(needed)) and suffices(victims):
            needed = list(victims)
    return needed


def list_leases(victims: Iterable[Victim]) -> list[Lease]:
    """Return the leases of all victims."""
    return [lease for victim in victims for lease in victim.leases]


def name_victim(lease: Lease) -> str:
    """Return the ID of this node's task, claim or allocation, or the instance name of a borrower's."""
    return lease.component if lease.app == TASK_APP else lease.instance


def release_leases(state: ProviderState, leases: Collection[Lease]) -> ProviderState:
    """Return a provider's state without leases that count against it."""
    if not leases:
        return state
    reserved = state.reserved.minus(sum((lease.resources for lease in leases), Resources()))
    capacity = state.capacity.release_machines({f"{lease.app}/{lease.component}" for lease in leases})
    state = release_devices(state, [grant for lease in leases for grant in lease.devices])
    return state.model_copy(update={"reserved": reserved, "capacity": capacity})


def omit_storage(lease: Lease) -> Lease:
    """Return a borrower's lease without its storage, which is held until the borrower removes the instance."""
    return lease.model_copy(update={"resources": lease.resources.model_copy(update={"storage_bytes": 0})})


class PreemptionPlanner:
    """Plans the preemptions of one pass over the queue, on the providers whose ledger this node keeps.

    The caller must place nothing else on a provider that a plan names.
    """

    def __init__(self, snapshot: QueueSnapshot, placer: Placer) -> None:
        self._placer = placer
        self._accounts = snapshot.accounts
        self._outranked: dict[tuple[str, int], list[Victim]] = {}
        self._ledgers = {s.info.id: s.info.ledger_key for s in snapshot.providers if not s.info.node_id}
        self._ending, self._candidates = _classify_holders(snapshot)
        self._marked = [lease for lease in self._ending if lease.preemption and lease.provider_id in self._ledgers]
        self._chosen: list[Victim] = []
        self._bookings: list[Booking] = []
        self._states: dict[str, ProviderState] = {}

    def has_victims(self, task: Task) -> bool:
        """Return whether work is being stopped for a task."""
        return bool(self._list_marked_ledgers(task))

    def has_protected_work(self, task: Task, provider_ids: Collection[str]) -> bool:
        """Return whether providers run another project's work that has a lower priority, but is not outranked."""
        lower = (v for v in self._candidates if v.priority < task.spec.priority and not self._outranks(task, v))
        return any(lease.provider_id in provider_ids for victim in lower for lease in victim.leases)

    def plan(
        self, members: Sequence[Task], demand: PlacementDemand, excluded: Collection[str]
    ) -> PreemptionPlan | None:
        """Choose victims so that all members fit beside those of earlier plans. Return None if that is impossible."""
        if not (self._marked or self._list_outranked(members[0])):
            return None
        chosen, booked, states = len(self._chosen), len(self._bookings), dict(self._states)
        if all(self._add_member(member, members[0], demand, excluded) for member in members):
            provider_ids = tuple(booking.provider_id for booking in self._bookings[booked:])
            return PreemptionPlan(provider_ids, tuple(list_leases(self._chosen[chosen:])))
        for booking in self._bookings[booked:]:
            self._placer.release(booking)
        del self._chosen[chosen:], self._bookings[booked:]
        self._states = states
        return None

    def _add_member(self, member: Task, first: Task, demand: PlacementDemand, excluded: Collection[str]) -> bool:
        marked = self._list_marked_ledgers(first)
        ids = (id for id in self._placer.rank(demand).suitable if id in self._ledgers and id not in excluded)
        options = {id: found for id in ids if (found := self._select(id, member, demand)) is not None}
        if not options:
            return False
        # A task stays with the provider on which its victims are stopping, so that no other task needs new ones.
        best = min(options, key=lambda id: (_measure_harm(options[id]), self._ledgers[id] not in marked))
        # The placer cannot release leases, so its state is useful only until the first of these bookings.
        for id in (id for id, ledger in self._ledgers.items() if ledger == self._ledgers[best]):
            self._states.setdefault(id, self._placer.get_state(id))
        self._chosen += options[best]
        self._bookings.append(self._placer.reserve(demand, best, name=member.id))
        return True

    def _select(self, provider_id: str, task: Task, demand: PlacementDemand) -> list[Victim] | None:
        def is_here(holder: Lease | Booking) -> bool:
            return self._ledgers.get(holder.provider_id) == self._ledgers[provider_id]

        def fits(leases: Sequence[Lease]) -> bool:
            future = release_leases(state, [*filter(is_here, leases)])
            for each in demands:
                if filter_by_resources([each], future):
                    return False
                future = add_reservation(future, [each.resources], each.devices)
            return True

        state = self._states.get(provider_id) or self._placer.get_state(provider_id)
        state = release_leases(state, [*filter(is_here, (*self._ending, *list_leases(self._chosen)))])
        demands = [*(booking.demand for booking in self._bookings if is_here(booking)), demand]
        lower = (victim for victim in self._list_outranked(task) if any(map(is_here, victim.leases)))
        chosen = {victim.leases[0].id for victim in self._chosen}
        return select_victims((victim for victim in lower if victim.leases[0].id not in chosen), fits)

    def _list_outranked(self, task: Task) -> list[Victim]:
        """Return the work that a task may preempt, each with the priority that it has against that task."""
        if (key := (task.project, task.spec.priority)) not in self._outranked:
            lower = (victim for victim in self._candidates if self._outranks(task, victim))
            self._outranked[key] = [v._replace(priority=self._compare_priorities(task, v)[1]) for v in lower]
        return self._outranked[key]

    def _outranks(self, task: Task, victim: Victim) -> bool:
        own, other = self._compare_priorities(task, victim)
        return other < own

    def _compare_priorities(self, task: Task, victim: Victim) -> tuple[int, int]:
        """Return the priorities of a task and of a victim, which are capped between two projects."""
        lease = victim.leases[0]
        if lease.app != TASK_APP or lease.project == task.project:
            return task.spec.priority, victim.priority
        own = cap_priority(task.spec.priority, task.project, self._accounts)
        return own, cap_priority(victim.priority, lease.project, self._accounts)

    def _list_marked_ledgers(self, task: Task) -> set[str]:
        own = (lease for lease in self._marked if lease.preemption and lease.preemption.task_id == task.id)
        return {self._ledgers[lease.provider_id] for lease in own}


def _classify_holders(snapshot: QueueSnapshot) -> tuple[list[Lease], list[Victim]]:
    """Return the leases that are about to be released, and the work that may be preempted."""
    ids = {task.id for task in snapshot.active}
    groups: defaultdict[str, list[Task]] = defaultdict(list)
    # An allocation comes before its members, and its priority is theirs.
    for task in sorted(snapshot.active, key=lambda task: task.kind != "allocation"):
        parent = task.spec.allocation if task.spec.allocation in ids else None
        groups[parent or (task.gang[0] if task.gang else task.id)].append(task)
    ending = [omit_storage(lease) for lease in snapshot.borrowed if lease.preemption]
    candidates = [Victim(each.priority, (omit_storage(each),)) for each in snapshot.borrowed if not each.preemption]
    for tasks in groups.values():
        leases = tuple(_describe_lease(task, is_counted=task.spec.allocation not in ids) for task in tasks)
        if all(task.is_ending for task in tasks):
            ending += leases
        elif tasks[0].spec.preemptible:
            candidates.append(Victim(tasks[0].spec.priority, leases))
    return ending, candidates


def _describe_lease(task: Task, *, is_counted: bool) -> Lease:
    """Describe an active task as the ledger describes a borrower's. A member of an allocation frees nothing."""
    attempt = task.attempts[-1]
    return Lease(
        id=attempt.instance,
        provider_id=attempt.provider_id,
        app=TASK_APP,
        component=task.id,
        instance=attempt.instance,
        resources=task.spec.resources.to_resources() if is_counted else Resources(),
        devices=attempt.devices if is_counted else (),
        state="active",
        priority=task.spec.priority,
        preemptible=task.spec.preemptible,
        granted_at=attempt.assigned_at,
        preemption=attempt.preemption,
        project=task.project,
    )


def _rank_victim(victim: Victim) -> tuple[int, int, float, str]:
    """Sort the victims that are given up first to the front."""
    lease = victim.leases[0]
    return victim.priority, len(victim.leases), -lease.granted_at.timestamp() if lease.granted_at else 0, lease.id


def _measure_harm(victims: Sequence[Victim]) -> tuple[float, ...]:
    """Order the choices on different providers as `select_victims` orders those on one."""
    if not victims:
        return ()
    priorities = [victim.priority for victim in victims]
    return max(priorities), len(list_leases(victims)), sum(priorities), max(_rank_victim(v)[2] for v in victims)
