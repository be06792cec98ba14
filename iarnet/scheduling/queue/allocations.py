"""Checks for the members of an allocation: the tasks and claims that run in its capacity."""

from collections.abc import Mapping

from iarnet.errors import InsufficientCapacity
from iarnet.models.claim_state import ClaimState
from iarnet.models.devices import GPU, WHOLE_DEVICE_MILLIS, DeviceNeeds
from iarnet.models.provider import ProviderState
from iarnet.models.quantity import format_milli_units, format_size
from iarnet.models.resources import Resources
from iarnet.models.task import Task, TaskSpec
from iarnet.models.task_volumes import VolumeStatus
from iarnet.scheduling.placement.filters import find_provider_rejection, without_cordon
from iarnet.scheduling.queue.task_queue import build_task_demand


def find_member_obstacle(
    spec: TaskSpec, state: ProviderState, claim: ClaimState | None = None, volumes: Mapping[str, VolumeStatus] = {}
) -> str:
    """Return why a member cannot run on its allocation's provider, or "". The ledger checks the capacity."""
    demand = build_task_demand(spec, claim=claim, volumes=volumes)
    demand = demand.model_copy(update={"resources": Resources(), "devices": DeviceNeeds()})
    rejection = find_provider_rejection([demand], without_cordon(state))
    return rejection.reason if rejection else ""


def describe_lost_device(allocation: Task, state: ProviderState) -> str:
    """Return the problem with one of an assigned allocation's devices, or ""."""
    inventory = {device.id: device for device in state.capacity.devices}
    for id in (grant.device_id for grant in allocation.attempts[-1].devices):
        if id not in inventory:
            return f"Device {id} has disappeared from {state.info.id}."
        if not inventory[id].is_healthy:
            return f"Device {id} of {state.info.id} is unhealthy: {inventory[id].problem.removesuffix('.')}."
    return ""


def require_member_fit(
    spec: TaskSpec, allocation: Task, state: ProviderState | None, claim: ClaimState | None
) -> None:
    """Raise `InsufficientCapacity` if a member could not run even alone. `state` is the allocation's provider."""
    subject, held = "claim" if claim else "task", allocation.spec
    hint = f"Change the {subject}, or request another allocation."
    shortages = [
        f"{kind.partition('_')[0]} {_format(kind, needed)} requested, {_format(kind, total)} allocated"
        for kind, needed in spec.resources.to_resources()
        if needed > (total := getattr(held.resources, kind))
    ] + [
        f"{kind} {needed} requested, {held.devices.counts.get(kind, 0)} allocated"
        for kind, needed in spec.devices.counts.items()
        if needed > held.devices.counts.get(kind, 0)
    ]
    if state and allocation.active_attempt:
        granted = {grant.device_id for grant in allocation.active_attempt.devices if grant.kind == GPU}
        gpus = [device for device in state.capacity.devices if device.id in granted]
        if gpus and WHOLE_DEVICE_MILLIS * sum(map(spec.devices.accepts_gpu, gpus)) < spec.resources.gpu_millis:
            shortages.append("too few of its GPUs have the required model and memory")
    if shortages:
        message = f"The {subject} does not fit into allocation {allocation.id}: {'; '.join(shortages)}."
        raise InsufficientCapacity(message, where="resources", hint=hint)
    if state and (obstacle := find_member_obstacle(spec, state.model_copy(update={"status": "active"}), claim)):
        message = f"The {subject} cannot run on {state.info.id}, where allocation {allocation.id} is: {obstacle}."
        raise InsufficientCapacity(message, where="allocation", hint=hint)


def _format(kind: str, amount: int) -> str:
    return format_milli_units(amount) if kind.endswith("millis") else format_size(amount)
