"""The order of the queue between projects, and the quotas within one pass (decision 0172).

The order is dominant resource fairness: Ghodsi et al., "Dominant Resource Fairness: Fair Allocation of Multiple
Resource Types", NSDI 2011.
"""

import heapq
from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator, Mapping, Sequence

from iarnet.models.quota import (
    AMOUNT_KINDS,
    KIND_NAMES,
    AmountKind,
    QuotaAccount,
    QuotaAmounts,
    estimate_task_lease,
    format_amount,
    sum_use,
)
from iarnet.models.resources import Resources
from iarnet.models.task import Task
from iarnet.models.task_queue import QueueSnapshot

_NO_ACCOUNT = QuotaAccount()


def cap_priority(priority: int, project: str, accounts: Mapping[str, QuotaAccount]) -> int:
    """Return the priority that a project's work has against the work of other projects."""
    return min(priority, accounts.get(project, _NO_ACCOUNT).quota.max_priority)


def group_units(tasks: Iterable[Task]) -> list[list[Task]]:
    """Return the tasks in their order as units that start together: single tasks and gangs."""
    units = defaultdict[str, list[Task]](list)
    for task in tasks:
        units[task.gang[0] if task.gang else task.id].append(task)
    return [*units.values()]


class FairOrder:
    """Merges the queues of the projects.

    The next unit is the head with the highest capped priority, then the one whose project has the lowest dominant
    share, and then the oldest. Call `charge` for a unit that gets or keeps capacity before taking the next one.

    Args:
        units: All units, by priority and then age.
        snapshot: The snapshot that they are from.
        totals: The capacity that the projects share.
    """

    def __init__(self, units: Iterable[Sequence[Task]], snapshot: QueueSnapshot, totals: Resources) -> None:
        self._queues = defaultdict[str, deque[Sequence[Task]]](deque)
        for members in units:
            self._queues[members[0].project].append(members)
        self._snapshot = snapshot
        self._totals = totals
        # A single project has nobody to be fair to.
        self._use = _sum_by_project(snapshot.active, snapshot.accounts, self._queues if len(self._queues) > 1 else ())
        self._slots = Counter(task.project for task in snapshot.active if self._use and task.needs_slot)

    def __iter__(self) -> Iterator[Sequence[Task]]:
        if not self._use:
            yield from (members for queue in self._queues.values() for members in queue)
            return
        ages = {task.id: position for position, task in enumerate(self._snapshot.queued)}
        heads = sorted(self._rank_head(project, ages) for project in self._queues)
        while heads:
            project = heapq.heappop(heads)[-1]
            yield self._queues[project].popleft()
            if self._queues[project]:
                heapq.heappush(heads, self._rank_head(project, ages))

    def charge(self, members: Sequence[Task]) -> None:
        """Add a unit to its project's share."""
        if (project := members[0].project) in self._use:
            self._use[project] += _measure(members)
            self._slots[project] += members[0].needs_slot * len(members)

    def _rank_head(self, project: str, ages: Mapping[str, int]) -> tuple[int, float, int, str]:
        head, used = self._queues[project][0][0], self._use[project]
        shares = (getattr(used, kind) / total for kind, total in self._totals if total)
        dominant = max([self._slots[project] / max(self._snapshot.max_concurrent, 1), *shares])
        return -cap_priority(head.spec.priority, project, self._snapshot.accounts), dominant, ages[head.id], project


class QuotaGate:
    """The room that the quotas leave during one pass. Units must be presented in the order of the queue.

    A unit that will fit once its project's tasks have ended keeps the project's later units from taking the resources
    that it lacks, so that small tasks cannot starve a large one. Other projects are not affected.
    """

    def __init__(self, active: Sequence[Task], accounts: Mapping[str, QuotaAccount]) -> None:
        self._accounts = {project: account for project, account in accounts.items() if account.quota.has_limits}
        self._used = _sum_by_project(active, accounts, self._accounts)
        lasting = (task for task in active if not (task.needs_slot or task.is_ending))
        self._lasting = _sum_by_project(lasting, accounts, self._accounts)
        self._asked = defaultdict[str, QuotaAmounts](QuotaAmounts)
        self._awaited = defaultdict[str, dict[AmountKind, None]](dict)

    def find_obstacle(self, members: Sequence[Task]) -> str:
        """Return why a unit has to wait for its project's quota, or ""."""
        if not (account := self._accounts.get(project := members[0].project)):
            return ""
        quota, waiting = account.quota, f"Waiting for the quota of project {project} on"
        if quota.is_spent(account.spend):
            limit = format_amount("monthly_spend", quota.monthly_spend or 0)
            return f"{waiting} monthly spend: the limit of {limit} is used up until the next month (UTC)."
        for kind in quota.list_undeclared(estimate_task_lease(members[0])):
            return f"{waiting} {KIND_NAMES[kind]}: it requests no amount, and so cannot start while that is limited."
        needed, used = _measure(members), self._used[project]
        taken = [kind for kind in self._awaited[project] if getattr(needed, kind)]
        short = self._list_short(project, used, needed)
        if short and not self._list_short(project, self._lasting[project], needed):
            self._awaited[project] |= dict.fromkeys(short)
        if taken:
            return f"{waiting} {KIND_NAMES[taken[0]]}, behind the project's work that is ahead of it in the queue."
        if not short:
            return ""
        in_use, requested, limit = (format_amount(short[0], getattr(x, short[0])) for x in (used, needed, quota))
        return f"{waiting} {KIND_NAMES[short[0]]}: {in_use} in use, {requested} requested, and the limit is {limit}."

    def charge(self, members: Sequence[Task]) -> None:
        """Count a unit that starts, or for which room is being made."""
        if (project := members[0].project) in self._accounts:
            self._used[project] += _measure(members)

    def allow_request(self, members: Sequence[Task]) -> bool:
        """Count a unit for which owners are to be asked to preempt. Return False if the quota has no room for it."""
        if (project := members[0].project) not in self._accounts:
            return True
        if self._list_short(project, self._used[project] + self._asked[project], needed := _measure(members)):
            return False
        self._asked[project] += needed
        return True

    def _list_short(self, project: str, used: QuotaAmounts, needed: QuotaAmounts) -> list[AmountKind]:
        exceeded = self._accounts[project].quota.list_exceeded(used + needed)
        return [kind for kind in AMOUNT_KINDS if kind in exceeded and getattr(needed, kind)]


def select_turn_takers(
    queued: Sequence[Task], active: Sequence[Task], accounts: Mapping[str, QuotaAccount], asked: Sequence[Task]
) -> list[Task]:
    """Return the tasks that compete for the turns of groups, with the priorities that they have there.

    A task that waits for its quota would block its group, and a project must not outrank the others there either.
    `asked` are the tasks for which a peer is being asked. They are part of `active`, and still compete.
    """
    if not any(task.spec.placement.group for task in (*asked, *queued)):
        return []
    gate, units = QuotaGate(active, accounts), group_units(sorted(queued, key=lambda task: -task.spec.priority))
    blocked = {task.id for members in units if gate.find_obstacle(members) for task in members}
    takers = [task for task in (*asked, *queued) if task.spec.placement.group and task.id not in blocked]
    if len({task.project for task in takers}) < 2:
        return takers
    capped = ((task, {"priority": cap_priority(task.spec.priority, task.project, accounts)}) for task in takers)
    return [task.model_copy(update={"spec": task.spec.model_copy(update=change)}) for task, change in capped]


def _sum_by_project(
    tasks: Iterable[Task], accounts: Mapping[str, QuotaAccount], projects: Iterable[str]
) -> dict[str, QuotaAmounts]:
    """Return the use of each of the projects by its applications and by these tasks."""
    own: dict[str, list[Task]] = {project: [] for project in projects}
    for task in (each for each in (tasks if own else ()) if each.project in own):
        own[task.project].append(task)
    return {project: accounts.get(project, _NO_ACCOUNT).app_use + _measure(each) for project, each in own.items()}


def _measure(tasks: Iterable[Task]) -> QuotaAmounts:
    return sum_use(map(estimate_task_lease, tasks))
