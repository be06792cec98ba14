"""Settings for running other members' applications on this node's providers."""

from typing import Annotated

from pydantic import Field, field_validator

from iarnet.config.quantities import Millis, SizeBytes
from iarnet.models.base import Value
from iarnet.models.devices import GPU, MAX_DEVICE_KINDS, MAX_DEVICES, DeviceKind
from iarnet.models.domains import DomainSharing
from iarnet.models.preemption import DEFAULT_MAX_PEER_PRIORITY, MAX_PRIORITY
from iarnet.models.resources import GIB, Resources
from iarnet.models.workload import WorkloadType


class SharingSettings(Value):
    """Limits on each other member that uses this node."""

    cpu_millis: Millis = Field(
        default=4000, alias="cpu", description="CPU cores that each peer may reserve on this node's providers"
    )
    memory_bytes: SizeBytes = Field(default=4 * GIB, alias="memory", description="memory that each peer may reserve")
    gpu_millis: Millis = Field(default=0, alias="gpu", description="GPU devices that each peer may reserve")
    devices: dict[DeviceKind, Annotated[int, Field(ge=1, le=MAX_DEVICES)]] = Field(
        default={},
        max_length=MAX_DEVICE_KINDS,
        description="devices of other kinds that each peer may reserve, such as `fpga: 1`",
    )
    storage_bytes: SizeBytes = Field(
        default=20 * GIB, alias="storage", description="disk space that each peer may reserve"
    )
    instances: int = Field(default=32, ge=0, description="instances that each peer may have")
    applications: int = Field(default=8, ge=0, description="applications that each peer may run")
    images: tuple[str, ...] = Field(
        default=(), description="this node's images that peers may use, as names or patterns such as `postgres:*`"
    )
    image_storage_bytes: SizeBytes = Field(
        default=20 * GIB, alias="image_storage", description="total size of each peer's images on one provider"
    )
    registries: tuple[str, ...] = Field(
        default=("docker.io", "ghcr.io", "quay.io", "registry.k8s.io", "mcr.microsoft.com"),
        description="registries from which peers may pull, in addition to those in `builds.allowed_hosts`",
    )
    builds: bool = Field(
        default=False,
        description="build images for peers; their steps share the limits in `builds` with this node's own",
    )
    processes: bool = Field(
        default=False,
        description="run process tasks for peers, in a sandbox without a network; needs bubblewrap and cgroups",
    )
    vms: bool = Field(default=False, description="run virtual machine tasks for peers")
    domains: DomainSharing = Field(
        default="admins",
        description="whose domains the gateway serves for the applications that it takes part in: those of `admins` "
        "(admin nodes), of all `members`, or `none`",
    )
    concurrent_builds: int = Field(default=2, ge=1, description="builds that each peer may run at a time")
    build_context_bytes: SizeBytes = Field(
        default=GIB, gt=0, alias="build_context", description="maximum size of the context of a peer's build"
    )
    max_allocation_s: float = Field(
        default=3600.0,
        ge=1,
        le=365 * 86400,
        description="seconds for which a peer's allocation, or its renewal, may hold capacity without an instance",
    )
    max_priority: int = Field(
        default=DEFAULT_MAX_PEER_PRIORITY,
        ge=-MAX_PRIORITY,
        le=MAX_PRIORITY,
        description="highest priority that a peer's work has against this node's own and that of other peers",
    )
    requests_per_minute: int | None = Field(
        default=None, ge=1, le=2**53, description="requests that each peer may send to this node's models per minute"
    )
    tokens_per_minute: int | None = Field(
        default=None, ge=1, le=2**53, description="prompt and completion tokens that each peer may use per minute"
    )
    abandon_after_s: float | None = Field(
        default=None,
        ge=1,
        le=3650 * 86400,
        description="seconds without contact from a peer after which its instances are removed; volumes are kept. "
        "If unset, its applications keep running, and its running tasks are removed after 24 hours",
    )

    @property
    def workloads(self) -> tuple[WorkloadType, ...]:
        """The kinds of workload that peers may run."""
        switches: dict[WorkloadType, bool] = {"container": True, "process": self.processes, "vm": self.vms}
        return tuple(kind for kind, is_on in switches.items() if is_on)

    def to_resources(self) -> Resources:
        """Return the most that one peer may reserve."""
        return Resources(**{name: getattr(self, name) for name in Resources.model_fields})

    @field_validator("devices")
    @classmethod
    def _reject_gpus(cls, counts: dict[str, int]) -> dict[str, int]:
        if GPU in counts:
            raise ValueError("is for other kinds of device; set `sharing.gpu` for GPUs")
        return counts
