"""Project quotas, and what counts against them (decision 0171)."""

import math
import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from typing import Annotated, Literal, get_args

from pydantic import Field

from iarnet.models.allocation import build_allocation_name, is_allocation_name
from iarnet.models.base import STRICT_NUMBER, Timestamp, Value
from iarnet.models.devices import WHOLE_DEVICE_MILLIS
from iarnet.models.lease import Lease
from iarnet.models.preemption import Priority
from iarnet.models.project import ProjectName
from iarnet.models.quantity import format_bandwidth, format_milli_units, format_size
from iarnet.models.task import Task
from iarnet.models.workload import TASK_APP, is_job_instance, is_task_app

AmountKind = Literal["cpu_millis", "memory_bytes", "gpu_millis", "storage_bytes", "bandwidth_bps", "workloads"]
QuotaKind = AmountKind | Literal["monthly_spend"]
AMOUNT_KINDS: tuple[AmountKind, ...] = get_args(AmountKind)

KIND_NAMES: dict[QuotaKind, str] = {
    "cpu_millis": "CPU",
    "memory_bytes": "memory",
    "gpu_millis": "GPUs",
    "storage_bytes": "storage",
    "bandwidth_bps": "bandwidth",
    "workloads": "workloads",
    "monthly_spend": "monthly spend",
}

# A workload that requests none of these is not limited in it.
_OPTIONAL_KINDS: tuple[AmountKind, ...] = ("memory_bytes", "storage_bytes", "bandwidth_bps")
_REPLICA_NAME = re.compile(r"iarnet-.+-r\d+-(\d+)")

_Limit = Annotated[int, Field(ge=0, le=2**53), STRICT_NUMBER]
_RateLimit = Annotated[int, Field(ge=1, le=2**53), STRICT_NUMBER]


class Quota(Value):
    """The most that all workloads of a project may use together. Null means no limit.

    Attributes:
        cpu_millis: Thousandths of a core. A replica of an application counts at least the one core that it can use.
        gpu_millis: Thousandths of a GPU. A share counts as a whole GPU, because nothing holds a workload to it.
        bandwidth_bps: Bits per second in each direction.
        workloads: Replicas of applications, and active tasks, claims and allocations.
        monthly_spend: The cost per calendar month (UTC), in the currency of the providers' prices.
        requests_per_minute: Requests to models. Beyond it, they are refused with 429; no work is stopped.
        tokens_per_minute: The prompt and completion tokens of those requests.
        max_priority: The highest priority that its work has against that of other projects.
        grace_period_s: How long it may exceed a limit before work is stopped.
    """

    cpu_millis: _Limit | None = Field(default=None, examples=[8000])
    memory_bytes: _Limit | None = Field(default=None, examples=[17179869184])
    gpu_millis: _Limit | None = None
    storage_bytes: _Limit | None = None
    bandwidth_bps: _Limit | None = None
    workloads: _Limit | None = None
    monthly_spend: Annotated[float, Field(ge=0, le=1e15), STRICT_NUMBER] | None = None
    requests_per_minute: _RateLimit | None = None
    tokens_per_minute: _RateLimit | None = None
    max_priority: Priority = 0
    grace_period_s: Annotated[float, Field(ge=0, le=31 * 86400), STRICT_NUMBER] = 60.0

    @property
    def has_limits(self) -> bool:
        """Whether it limits any amount or the spend."""
        return any(getattr(self, kind) is not None for kind in KIND_NAMES)

    def is_spent(self, spend: float) -> bool:
        """Return whether a project that has spent this much this month may spend no more."""
        return self.monthly_spend is not None and spend >= self.monthly_spend

    def list_exceeded(self, amounts: "QuotaAmounts") -> list[AmountKind]:
        """Return the kinds of which the amounts are above the limit."""
        limits = ((kind, getattr(self, kind)) for kind in AMOUNT_KINDS)
        return [kind for kind, limit in limits if limit is not None and getattr(amounts, kind) > limit]

    def list_undeclared(self, lease: Lease) -> list[AmountKind]:
        """Return the limited kinds that a lease's instance could use freely, because it requests no amount."""
        if is_allocation_name(lease.instance):  # only its members run
            return []
        amounts = measure_lease(lease)
        return [kind for kind in _OPTIONAL_KINDS if getattr(self, kind) is not None and not getattr(amounts, kind)]


class QuotaAmounts(Value):
    """The amounts that count against the limits of a `Quota`, in the same units."""

    cpu_millis: int = 0
    memory_bytes: int = 0
    gpu_millis: int = 0
    storage_bytes: int = 0
    bandwidth_bps: int = 0
    workloads: int = 0

    def __add__(self, other: "QuotaAmounts") -> "QuotaAmounts":
        return QuotaAmounts(**{kind: getattr(self, kind) + getattr(other, kind) for kind in AMOUNT_KINDS})


class QuotaAccount(Value):
    """A project's quota and its use outside the queue: that of its applications, and its spend.

    `spend` is 0 if the quota does not limit it.
    """

    quota: Quota = Quota()
    app_use: QuotaAmounts = QuotaAmounts()
    spend: float = 0.0


class QuotaStatus(Value):
    """A project's quota and its use.

    Attributes:
        spend: The cost of the current calendar month (UTC) so far.
        exceeded: The limits that the use is above, and `monthly_spend` once that is used up.
        exceeded_since: When work to stop was first found. It is stopped after the grace period.
        undeclared: Applications and tasks that started before a limit was set, and request no amount for it.
    """

    project: ProjectName
    quota: Quota
    used: QuotaAmounts
    spend: float
    exceeded: tuple[QuotaKind, ...] = ()
    exceeded_since: Timestamp | None = None
    undeclared: tuple[str, ...] = ()


def measure_lease(lease: Lease) -> QuotaAmounts:
    """Return the use of a single lease: the most that its instance can use, which may exceed its reservation."""
    resources = lease.resources
    can_burst = not is_task_app(lease.app) or is_job_instance(lease.instance)
    return QuotaAmounts(
        cpu_millis=resources.get_cpu_limit(lease.cpu_limit_millis) if can_burst else resources.cpu_millis,
        memory_bytes=resources.memory_bytes,
        gpu_millis=math.ceil(resources.gpu_millis / WHOLE_DEVICE_MILLIS) * WHOLE_DEVICE_MILLIS,
        storage_bytes=resources.storage_bytes,
        bandwidth_bps=lease.bandwidth_bps,
        workloads=1,
    )


def sum_use(leases: Iterable[Lease], unreachable: Collection[str] = ()) -> QuotaAmounts:
    """Return the use of a project's quota by its unexpired leases.

    An allocation stands for its members, and a replica may have one more instance while it is replaced.

    Args:
        leases: The leases of one project.
        unreachable: The IDs of the providers whose instances may have been replaced without being removed.
    """
    groups: defaultdict[str, list[Lease]] = defaultdict(list)
    for lease in leases:
        groups[get_use_key(lease)].append(lease)
    return sum((_measure_group(key, group, unreachable) for key, group in groups.items()), QuotaAmounts())


def get_use_key(lease: Lease) -> str:
    """Return the key that the instances of one replica share, and an allocation shares with its members."""
    if not is_task_app(lease.app) and (match := _REPLICA_NAME.fullmatch(lease.instance)):
        return f"{lease.app}/{lease.component}/{match[1]}"
    return lease.parent or lease.id


def estimate_task_lease(task: Task) -> Lease:
    """Return a lease that counts as that of a task, claim or allocation does, whether or not it has been assigned."""
    name, spec = build_allocation_name(task.id) if task.kind == "allocation" else task.id, task.spec
    return Lease(
        id=name,
        provider_id="",
        app=TASK_APP,
        component=task.id,
        instance=task.next_instance if task.job else name,
        resources=spec.resources.to_resources(),
        bandwidth_bps=spec.resources.bandwidth_bps,
        state="active",
        parent=build_allocation_name(spec.allocation) if spec.allocation else None,
        project=task.project,
    )


def format_amount(kind: QuotaKind, amount: float) -> str:
    """Format an amount in the notation of `iarnet admin quotas set`."""
    if kind == "monthly_spend":
        return f"{amount:.6f}".rstrip("0").rstrip(".")
    if kind == "workloads":
        return str(amount)
    if kind == "bandwidth_bps":
        return format_bandwidth(int(amount))
    return (format_milli_units if kind.endswith("millis") else format_size)(int(amount))


def _measure_group(key: str, leases: Sequence[Lease], unreachable: Collection[str]) -> QuotaAmounts:
    if len(leases) == 1:
        return measure_lease(leases[0])
    if not is_task_app(leases[0].app):
        return _measure_replica(leases, unreachable)
    members = sum((measure_lease(lease) for lease in leases if lease.id != key), QuotaAmounts())
    if not (allocation := next((measure_lease(lease) for lease in leases if lease.id == key), None)):
        return members
    # An allocation holds neither of these for its members.
    bandwidth_bps = max(allocation.bandwidth_bps, members.bandwidth_bps)
    return allocation.model_copy(update={"bandwidth_bps": bandwidth_bps, "workloads": members.workloads})


def _measure_replica(leases: Sequence[Lease], unreachable: Collection[str]) -> QuotaAmounts:
    """Count all instances but the second largest, so that failed deployments cannot pile up instances for free."""
    live = [measure_lease(lease) for lease in leases if lease.provider_id not in unreachable]
    lost = [measure_lease(lease) for lease in leases if lease.provider_id in unreachable]
    amounts = {}
    for kind in AMOUNT_KINDS:
        values = sorted((getattr(each, kind) for each in live), reverse=True)
        amounts[kind] = max([sum(values) - sum(values[1:2]), *(getattr(each, kind) for each in lost)])
    return QuotaAmounts(**amounts)
