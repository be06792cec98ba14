"""Whether a project's quota admits a reservation or a submission (decision 0171)."""

from collections.abc import Collection, Iterable, Sequence

from iarnet.errors import QuotaExceeded
from iarnet.models.lease import Lease
from iarnet.models.quota import (
    AMOUNT_KINDS,
    KIND_NAMES,
    AmountKind,
    Quota,
    estimate_task_lease,
    format_amount,
    get_use_key,
    measure_lease,
    sum_use,
)
from iarnet.models.task import Task
from iarnet.models.workload import is_task_app

_COUNTING_NOTES: dict[AmountKind, str] = {
    "cpu_millis": " A replica of an application counts as at least one core.",
    "gpu_millis": " A share of a GPU counts as a whole one.",
}


def require_quota_room(
    quota: Quota,
    requested: Sequence[Lease],
    *,
    held: Sequence[Lease],
    spend: float,
    unreachable: Collection[str] = (),
) -> None:
    """Check leases against their project's quota. What does not increase the use passes, even above a limit.

    Args:
        quota: The project's quota.
        requested: The leases to write, all of one project. Each replaces the held one with its ID.
        held: The project's unexpired leases.
        spend: What the project has spent this month.
        unreachable: The IDs of the unreachable providers.

    Raises:
        QuotaExceeded: A limit would be exceeded, the spend is used up, or a lease omits a limited resource.
    """
    project, ids = requested[0].project, {lease.id for lease in requested}
    for lease in requested:
        _require_declared(quota, lease, held)
    before = sum_use(held, unreachable)
    after = sum_use([*(lease for lease in held if lease.id not in ids), *requested], unreachable)
    grown = [kind for kind in AMOUNT_KINDS if getattr(after, kind) > getattr(before, kind)]
    if grown and quota.is_spent(spend):
        spent, limit = (format_amount("monthly_spend", each) for each in (spend, quota.monthly_spend or 0))
        raise QuotaExceeded(
            f"Project {project} has used up its quota on monthly spend: {spent} spent, and the limit is {limit}.",
            where="quota.monthly_spend",
            hint=f"Wait for the next month (UTC), {_suggest_raising(project)}",
        )
    for kind in (each for each in quota.list_exceeded(after) if each in grown):
        amounts = getattr(before, kind), getattr(after, kind) - getattr(before, kind), getattr(quota, kind)
        used, needed, limit = (format_amount(kind, amount) for amount in amounts)
        raise QuotaExceeded(
            f"Project {project} would exceed its quota on {KIND_NAMES[kind]}: {used} in use, "
            f"{needed} more requested, and the limit is {limit}.",
            where=f"quota.{kind}",
            hint=f"Request less, stop other work, {_suggest_raising(project)}{_COUNTING_NOTES.get(kind, '')}",
        )


def require_possible_quota_fit(quota: Quota, tasks: Iterable[Task]) -> None:
    """Raise `QuotaExceeded` if a task, or its gang, would not fit even if its project ran nothing else."""
    for task in (each for each in tasks if not each.index):  # the elements of an array are alike
        _require_declared(quota, lease := estimate_task_lease(task), ())
        size, amounts = len(task.gang) or 1, measure_lease(lease)
        total = amounts.model_copy(update={kind: amount * size for kind, amount in amounts})
        for kind in quota.list_exceeded(total):
            needed, limit = (format_amount(kind, getattr(each, kind)) for each in (total, quota))
            note = _COUNTING_NOTES[kind] if kind == "gpu_millis" else ""
            raise QuotaExceeded(
                f"The {'gang' if task.gang else task.kind} can never fit the quota of project {task.project} on "
                f"{KIND_NAMES[kind]}: {needed} requested, and the limit is {limit}.",
                where=f"quota.{kind}",
                hint=f"Request less, {_suggest_raising(task.project)}{note}",
            )


def _require_declared(quota: Quota, lease: Lease, held: Sequence[Lease]) -> None:
    """Reject a lease that omits a limited resource, unless it replaces an instance from before that limit."""
    if not (missing := quota.list_undeclared(lease)):
        return
    is_task, key = is_task_app(lease.app), get_use_key(lease)
    replaced = [] if is_task else [each for each in held if get_use_key(each) == key]
    for kind in (k for k in missing if not any(k in quota.list_undeclared(each) for each in replaced)):
        name = KIND_NAMES[kind]
        option = f"--{name} AMOUNT" if is_task else f"--set {lease.component}.{name}=AMOUNT"
        raise QuotaExceeded(
            f"Project {lease.project} has a quota on {name}, but {'the workload' if is_task else lease.component} "
            f"requests no amount of it, and so would not be limited.",
            where=f"quota.{kind}",
            component="" if is_task else lease.component,
            hint=f"Request an amount, for example with `{option}`.",
        )


def _suggest_raising(project: str) -> str:
    return f"or ask an administrator to raise the quota. See `iarnet admin quotas show {project}`."
