"""The choice of the work that is stopped because its project exceeds its quota (decision 0171). Pure."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from iarnet.models.app import App
from iarnet.models.lease import Lease
from iarnet.models.provider import ProviderState
from iarnet.models.quota import KIND_NAMES, AmountKind, QuotaAmounts, QuotaKind, QuotaStatus, format_amount, sum_use
from iarnet.models.task import Task
from iarnet.models.workload import is_task_app

_ENDING_STATUSES = ("idle", "importing", "stopping", "stopped", "deleting")


class QuotaVictim(NamedTuple):
    """An application, or else the tasks that stop together, and the limit for which that happens."""

    app: str
    task_ids: tuple[str, ...]
    kind: QuotaKind


class _Candidate(NamedTuple):
    app: str
    task_ids: tuple[str, ...]
    leases: Sequence[Lease]


def select_quota_victims(
    status: QuotaStatus,
    leases: Sequence[Lease],
    *,
    tasks: Iterable[Task],
    apps: Iterable[App],
    providers: Mapping[str, ProviderState],
) -> list[QuotaVictim]:
    """Return the work to stop so that a project is within its quota, least important first.

    Queued work comes before applications: the preemptible first, then the lowest priority, then the youngest. Among
    applications, the youngest is first. Work that is ending counts as gone, and none is chosen that is not needed.
    Once the monthly spend is used up, all work that costs money is chosen.

    Args:
        status: The project's quota and use.
        leases: The project's leases, read before `tasks` and `apps`.
        tasks: The active tasks, claims and allocations of all projects.
        apps: The applications of all projects.
        providers: The providers by ID.
    """
    unreachable = {id for id, state in providers.items() if state.status == "unreachable"}
    candidates = [*_list_task_candidates(leases, tasks), *_list_app_candidates(leases, apps)]
    is_spent, chosen = status.quota.is_spent(status.spend), dict[int, QuotaKind]()
    kept = QuotaAmounts()
    # Keeping the most important work that still fits spares whatever is not needed to get below the limits.
    for position, candidate in reversed([*enumerate(candidates)]):
        total = kept + sum_use(candidate.leases, unreachable)
        exceeded: list[AmountKind] = status.quota.list_exceeded(total)
        if is_spent and any(_costs_money(lease, providers) for lease in candidate.leases):
            chosen[position] = "monthly_spend"
        elif exceeded:
            chosen[position] = exceeded[0]
        else:
            kept = total
    return [QuotaVictim(candidates[n].app, candidates[n].task_ids, chosen[n]) for n in sorted(chosen)]


def describe_overuse(status: QuotaStatus, kind: QuotaKind) -> str:
    """Return the sentence that tells a victim's user why it is stopped."""
    used = status.spend if kind == "monthly_spend" else getattr(status.used, kind)
    used_text, limit = (format_amount(kind, amount) for amount in (used, getattr(status.quota, kind)))
    return (
        f"Stopped to enforce the quota of project {status.project} on {KIND_NAMES[kind]}: "
        f"{used_text} {'spent' if kind == 'monthly_spend' else 'in use'}, and the limit is {limit}."
    )


def _list_task_candidates(leases: Sequence[Lease], tasks: Iterable[Task]) -> list[_Candidate]:
    by_task = {lease.component: lease for lease in leases if is_task_app(lease.app)}
    running = {task.id: task for task in tasks if task.id in by_task and not task.is_ending}
    groups: defaultdict[str, list[Task]] = defaultdict(list)
    # An allocation comes before its members, and its priority is theirs.
    for task in sorted(running.values(), key=lambda task: task.kind != "allocation"):
        parent = task.spec.allocation if task.spec.allocation in running else None
        groups[parent or (task.gang[0] if task.gang else task.id)].append(task)
    return [
        _Candidate("", tuple(task.id for task in group), [by_task[task.id] for task in group])
        for group in sorted(groups.values(), key=lambda group: _rank_task(group[0]))
    ]


def _rank_task(task: Task) -> tuple[bool, int, float, str]:
    return not task.spec.preemptible, task.spec.priority, -task.attempts[-1].assigned_at.timestamp(), task.id


def _list_app_candidates(leases: Sequence[Lease], apps: Iterable[App]) -> list[_Candidate]:
    by_app: defaultdict[str, list[Lease]] = defaultdict(list)
    for lease in leases:
        by_app[lease.app].append(lease)
    running = (app for app in apps if app.name in by_app and app.status not in _ENDING_STATUSES)
    youngest_first = sorted(running, key=lambda app: (app.created_at, app.name), reverse=True)
    return [_Candidate(app.name, (), by_app[app.name]) for app in youngest_first]


def _costs_money(lease: Lease, providers: Mapping[str, ProviderState]) -> bool:
    state = providers.get(lease.provider_id)
    return state is not None and state.info.attributes.quote(lease.resources) > 0
