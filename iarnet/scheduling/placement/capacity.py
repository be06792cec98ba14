"""A provider's free capacity: `min(limit − reserved, total − system reserve − reserved − foreign)`.

Foreign usage is everything not used by managed instances. Those count by their reservation, not their current usage.
CPU is compressible: it can be overcommitted, and only a configured limit bounds the sum of its reservations.
A cluster counts requests instead of usage, also for CPU, and each instance must fit on one of its machines.
"""

from collections.abc import Sequence

from iarnet.models.devices import NO_DEVICE_NEEDS, DeviceNeeds
from iarnet.models.provider import ProviderState
from iarnet.models.resources import Capacity, MachineCapacity, ProviderLimits, Resources
from iarnet.scheduling.placement.devices import grant_devices, sum_free_gpu_millis

MACHINE_RESOURCES = ("memory_bytes", "gpu_millis", "cpu_millis")
"""The resources that an instance gets from a single machine of a cluster."""

_UNBOUNDED = 2**62


def limit_capacity(
    measured: Capacity, managed_usage: Resources, limits: ProviderLimits, system_reserve: Resources
) -> Capacity:
    """Return the share of a machine's `measured` capacity that applications may use.

    Foreign usage counts as used only to the extent that it does not fit into the rest of the machine.
    """
    limited: dict[str, int] = {kind: n for kind, n in limits if kind in measured.unknown and n is not None}
    usable = measured.total.minus(system_reserve).model_copy(update=limited)
    total = limits.cap(usable)
    foreign = measured.used.minus(measured.requested or managed_usage).minus(usable.minus(total))
    used = foreign + managed_usage
    unknown = tuple(kind for kind in measured.unknown if kind not in limited)
    return measured.model_copy(
        update={"total": total, "used": used, "available": total.minus(used), "unknown": unknown}
    )


def group_by_ledger(states: Sequence[ProviderState]) -> dict[str, list[str]]:
    """Return, by provider ID, the providers that draw on the same capacity, including that provider itself."""
    groups: dict[str, list[str]] = {}
    for state in states:
        groups.setdefault(state.info.ledger_key, []).append(state.info.id)
    return {id: group for group in groups.values() for id in group}


def select_distinct_machines(states: Sequence[ProviderState]) -> list[ProviderState]:
    """Return the active providers whose capacities add up: one of each machine, preferably its container engine."""
    active = sorted((state for state in states if state.status == "active"), key=lambda s: s.info.runs_containers)
    return list({(s.info.node_id, s.info.machine) if s.info.machine else s.info.id: s for s in active}.values())


def allocatable_resources(state: ProviderState) -> Resources:
    """Return the most that the leases on a provider may add up to. CPU is binding only if it has a limit."""
    allocatable = state.capacity.total.minus(state.capacity.used.minus(state.managed_usage))
    if state.capacity.unknown:
        allocatable = allocatable.model_copy(update=dict.fromkeys(state.capacity.unknown, _UNBOUNDED))
    cpu_limit = state.limits.cpu_millis
    if cpu_limit is None or state.capacity.requested is not None:
        return allocatable
    return allocatable.model_copy(update={"cpu_millis": cpu_limit})


def free_resources(state: ProviderState) -> Resources:
    """Return the resources that can still be reserved on a provider; zero for those that are unknown."""
    free, unknown = allocatable_resources(state).minus(state.reserved), state.capacity.unknown
    if not all(device.is_healthy for device in state.capacity.devices):
        free = free.model_copy(update={"gpu_millis": min(free.gpu_millis, sum_free_gpu_millis(state))})
    return free.model_copy(update=dict.fromkeys(unknown, 0)) if unknown else free


def enforced_resources(state: ProviderState) -> tuple[str, ...]:
    """Return the fields of `Resources` that must not be overcommitted on a provider."""
    kinds: tuple[str, ...] = ("memory_bytes", "storage_bytes", "gpu_millis")
    if state.limits.cpu_millis is not None or state.capacity.requested is not None:
        kinds += ("cpu_millis",)
    return tuple(kind for kind in kinds if kind not in state.capacity.unknown)


def list_free_per_machine(state: ProviderState) -> list[Resources]:
    """Return the free resources of each machine of a cluster.

    If the instances request more than is reserved, some were removed after the measurement. It is unknown which, so
    none of them count here; the provider's total still accounts for the others.
    """
    machines = state.capacity.machines
    requested = [sum(machine.requested.values(), Resources()) for machine in machines]
    if sum(each.memory_bytes for each in requested) > state.reserved.memory_bytes:
        return [machine.allocatable for machine in machines]
    return [machine.allocatable.minus(each) for machine, each in zip(machines, requested, strict=True)]


def count_fitting_instances(instance: Resources, machines: Sequence[Resources]) -> int:
    """Return how many instances of one size fit into the free resources of machines."""
    needs = [(kind, amount) for kind in MACHINE_RESOURCES if (amount := getattr(instance, kind))]
    return sum(min((getattr(free, k) // amount for k, amount in needs), default=_UNBOUNDED) for free in machines)


def add_reservation(
    state: ProviderState, instances: Sequence[Resources], needs: DeviceNeeds = NO_DEVICE_NEEDS
) -> ProviderState:
    """Return the state after reserving instances, each of which gets the devices that the ledger would pick.

    In a cluster, each takes the emptiest machine on which it fits.
    """
    for instance in sorted(instances, key=lambda each: -each.gpu_millis):
        state = grant_devices(state, instance.gpu_millis, needs)
        machines, free = list(state.capacity.machines), list_free_per_machine(state)
        if fitting := [n for n, each in enumerate(free) if count_fitting_instances(instance, [each])]:
            index = max(fitting, key=lambda n: free[n].memory_bytes)
            requested = machines[index].requested
            planned = {"": requested.get("", Resources()) + instance}
            machines[index] = machines[index].model_copy(update={"requested": requested | planned})
            state = _replace_machines(state, machines)
        state = state.model_copy(update={"reserved": state.reserved + instance})
    return state


def _replace_machines(state: ProviderState, machines: Sequence[MachineCapacity]) -> ProviderState:
    return state.model_copy(update={"capacity": state.capacity.model_copy(update={"machines": tuple(machines)})})
