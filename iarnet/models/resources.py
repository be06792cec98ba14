"""Compute resources and provider capacity."""

from collections.abc import Collection
from typing import Literal, get_args

from pydantic import Field

from iarnet.models.base import Value
from iarnet.models.devices import Devices

MIB = 1024**2
GIB = 1024**3
_CPU_BURST_MILLIS = 1000

ResourceKind = Literal["cpu_millis", "memory_bytes", "storage_bytes", "gpu_millis"]
_KINDS: tuple[ResourceKind, ...] = get_args(ResourceKind)


class Resources(Value):
    """CPU in thousandths of a core, memory and storage in bytes, GPU in thousandths of a device."""

    cpu_millis: int = Field(default=0, ge=0, examples=[1500])
    memory_bytes: int = Field(default=0, ge=0, examples=[536870912])
    storage_bytes: int = Field(default=0, ge=0)
    gpu_millis: int = Field(default=0, ge=0)

    def get_cpu_limit(self, declared_millis: int = 0) -> int:
        """Return the CPU limit in millicores: the declared one or else a core, but at least the request."""
        return max(declared_millis or _CPU_BURST_MILLIS, self.cpu_millis)

    def __add__(self, other: "Resources") -> "Resources":
        return Resources(**{k: getattr(self, k) + getattr(other, k) for k in _KINDS})

    def minus(self, other: "Resources") -> "Resources":
        """Subtract `other`, clamping each resource at zero."""
        return Resources(**{k: max(0, getattr(self, k) - getattr(other, k)) for k in _KINDS})

    def __mul__(self, n: int) -> "Resources":
        return Resources(**{k: getattr(self, k) * n for k in _KINDS})


class ProviderLimits(Value):
    """The most that all applications together may reserve on a provider, in the units of `Resources`.

    Null means no limit.
    """

    cpu_millis: int | None = Field(default=None, ge=0, examples=[4000])
    memory_bytes: int | None = Field(default=None, ge=0, examples=[8589934592])
    storage_bytes: int | None = Field(default=None, ge=0)
    gpu_millis: int | None = Field(default=None, ge=0)

    def cap(self, resources: Resources) -> Resources:
        """Return `resources` with each one capped at its limit."""
        limits = dict(self)
        return Resources(**{k: v if limits[k] is None else min(v, limits[k]) for k, v in resources})


class MachineCapacity(Value):
    """One machine of a cluster. An instance must fit on a single machine.

    Attributes:
        allocatable: What remains after the requests of other workloads. Storage is not tracked per machine.
        requested: The requests of this node's instances, by `{app}/{component}`.
    """

    allocatable: Resources
    requested: dict[str, Resources] = {}


class Capacity(Value):
    """The measured capacity of a provider: `total` = `used` + `available`.

    Attributes:
        requested: Set if the platform schedules by requests, so that `used` is their sum and CPU cannot be
            overcommitted. It is the part of `used` that this node's instances request.
        machines: The machines of a cluster, if the provider can see them.
        unknown: The fields of `Resources` that the provider cannot measure. They are zero, and placement leaves them
            to the platform unless a limit is configured.
        devices: The devices that the ledger grants one by one. A cluster only counts its GPUs.
        counts_memory_limits: The platform counts memory limits against a quota, so a limit must equal its request.
    """

    total: Resources
    used: Resources
    available: Resources
    requested: Resources | None = None
    machines: tuple[MachineCapacity, ...] = ()
    unknown: tuple[ResourceKind, ...] = ()
    devices: Devices = ()
    counts_memory_limits: bool = False

    def release_machines(self, components: Collection[str]) -> "Capacity":
        """Return the capacity with the requests of components, given as `{app}/{component}`, taken off `machines`."""
        machines = tuple(
            each.model_copy(update={"requested": {k: v for k, v in each.requested.items() if k not in components}})
            for each in self.machines
        )
        return self.model_copy(update={"machines": machines}) if machines else self
