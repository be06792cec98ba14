"""Checks for the members of an allocation: the tasks and claims that run in its capacity."""

from iarnet.errors import InsufficientCapacity
from iarnet.models.claim_state import ClaimState
from iarnet.models.devices import DeviceNeeds
from iarnet.models.provider import ProviderState
from iarnet.models.quantity import format_milli_units, format_size
from iarnet.models.resources import Resources
from iarnet.models.task import Task, TaskSpec
from iarnet.placement.filters import find_provider_rejection
from iarnet.placement.task_queue import build_task_demand


def find_member_obstacle(spec: TaskSpec, state: ProviderState, claim: ClaimState | None = None) -> str:
    """Return why a member cannot run on its allocation's provider, or "". The ledger checks the capacity."""
    demand = build_task_demand(spec, claim=claim)
    demand = demand.model_copy(update={"resources": Resources(), "devices": DeviceNeeds()})
    rejection = find_provider_rejection([demand], state)
    return rejection.reason if rejection else ""


def require_member_fit(spec: TaskSpec, allocation: Task, state: ProviderState | None) -> None:
    """Raise `InsufficientCapacity` if a member could not run even alone. `state` is the allocation's provider."""
    hint, held = "Change the task, or request another allocation.", allocation.spec
    shortages = [
        f"{kind.partition('_')[0]} {_format(kind, needed)} requested, {_format(kind, total)} allocated"
        for kind, needed in spec.resources
        if needed > (total := getattr(held.resources, kind))
    ] + [
        f"{kind} {needed} requested, {held.devices.counts.get(kind, 0)} allocated"
        for kind, needed in spec.devices.counts.items()
        if needed > held.devices.counts.get(kind, 0)
    ]
    if state and allocation.active_attempt:
        granted = {grant.device_id for grant in allocation.active_attempt.devices if grant.kind == "gpu"}
        gpus = [device for device in state.capacity.devices if device.id in granted]
        if gpus and 1000 * sum(map(spec.devices.accepts_gpu, gpus)) < spec.resources.gpu_millis:
            shortages.append("too few of its GPUs have the required model and memory")
    if shortages:
        message = f"The task does not fit into allocation {allocation.id}: {'; '.join(shortages)}."
        raise InsufficientCapacity(message, where="resources", hint=hint)
    if state and (obstacle := find_member_obstacle(spec, state.model_copy(update={"status": "active"}))):
        message = f"The task cannot run on {state.info.id}, where allocation {allocation.id} is: {obstacle}."
        raise InsufficientCapacity(message, where="allocation", hint=hint)


def _format(kind: str, amount: int) -> str:
    return format_milli_units(amount) if kind.endswith("millis") else format_size(amount)
