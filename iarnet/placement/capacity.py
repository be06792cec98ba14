"""A provider's free capacity: `min(limit − reserved, total − system reserve − reserved − foreign)`.

Foreign usage is everything not used by managed instances. Those count by their reservation, not their current usage.
CPU is compressible: it can be overcommitted, and only a configured limit bounds the sum of its reservations.
"""

from iarnet.models.provider import ProviderState
from iarnet.models.resources import Capacity, ProviderLimits, Resources


def limit_capacity(
    measured: Capacity, managed_usage: Resources, limits: ProviderLimits, system_reserve: Resources
) -> Capacity:
    """Return the share of a machine's `measured` capacity that applications may use.

    Foreign usage counts as used only to the extent that it does not fit into the rest of the machine.
    """
    usable = measured.total.minus(system_reserve)
    total = limits.cap(usable)
    foreign = measured.used.minus(managed_usage).minus(usable.minus(total))
    used = foreign + managed_usage
    return Capacity(total=total, used=used, available=total.minus(used))


def allocatable_resources(state: ProviderState) -> Resources:
    """Return the most that the leases on a provider may add up to. CPU is binding only if it has a limit."""
    allocatable = state.capacity.total.minus(state.capacity.used.minus(state.managed_usage))
    cpu_limit = state.limits.cpu_millis
    return allocatable if cpu_limit is None else allocatable.model_copy(update={"cpu_millis": cpu_limit})


def free_resources(state: ProviderState) -> Resources:
    """Return the resources that can still be reserved on a provider."""
    return allocatable_resources(state).minus(state.reserved)


def enforced_resources(state: ProviderState) -> tuple[str, ...]:
    """Return the fields of `Resources` that must not be overcommitted on a provider."""
    incompressible = ("memory_bytes", "storage_bytes", "gpu_millis")
    return incompressible if state.limits.cpu_millis is None else (*incompressible, "cpu_millis")
