"""GPUs and other devices: a provider's inventory, what a workload needs, and what the ledger grants."""

import re
from typing import Annotated, Literal, Self

from pydantic import Field, StringConstraints, model_validator

from iarnet.models.base import STRICT_NUMBER, Value

GPU = "gpu"
WHOLE_DEVICE_MILLIS = 1000
MAX_DEVICES = 64
"""The most devices of one provider. Eight GPUs have up to 56 MIG instances."""
MAX_DEVICE_KINDS = 16
MAX_MODEL_LENGTH = 100
MAX_PROBLEM_LENGTH = 200
MAX_SUPPORTED_MODELS = 64

_OCCUPIED_SHARE = 0.1
# Peers supply these values, and terminals show them.
_PRINTABLE = r"^[^\x00-\x1f\x7f-\x9f]*$"

DeviceId = Annotated[str, StringConstraints(pattern=r"^[A-Za-z0-9][A-Za-z0-9._/-]{0,63}$"), Field(examples=["gpu0"])]
DeviceKind = Annotated[str, StringConstraints(pattern=r"^[a-z][a-z0-9-]{0,31}$"), Field(examples=["gpu"])]
DeviceModel = Annotated[str, StringConstraints(pattern=_PRINTABLE, max_length=MAX_MODEL_LENGTH)]
ModelName = Annotated[str, StringConstraints(pattern=_PRINTABLE, min_length=1, max_length=MAX_MODEL_LENGTH)]
DeviceCounts = Annotated[
    dict[DeviceKind, Annotated[int, Field(ge=1, le=1024), STRICT_NUMBER]], Field(max_length=MAX_DEVICE_KINDS)
]
"""Numbers of whole devices by kind."""


class Device(Value):
    """A device that the ledger can grant.

    Attributes:
        id: Unique on its provider. For an NVIDIA GPU or MIG instance, its UUID.
        memory_bytes: Zero if unknown.
        problem: Why it is unhealthy.
        utilization: The fraction of recent time in which it was busy, or null if that is not measured.
        used_memory_bytes: The memory that programs have allocated, or null if that is not measured.
        parent_id: For a MIG instance, the GPU that it is part of. That GPU is not listed itself.
        used_millis: For a peer's device, the thousandths that are granted, except to the tasks of this node.
    """

    id: DeviceId
    kind: DeviceKind = GPU
    model: DeviceModel = Field(default="", examples=["NVIDIA A100-SXM4-40GB"])
    memory_bytes: int = Field(default=0, ge=0, le=2**53)
    health: Literal["healthy", "unhealthy"] = "healthy"
    problem: str = Field(default="", pattern=_PRINTABLE, max_length=MAX_PROBLEM_LENGTH)
    utilization: float | None = Field(default=None, ge=0, le=1)
    used_memory_bytes: int | None = Field(default=None, ge=0, le=2**53)
    parent_id: DeviceId | None = None
    used_millis: int = Field(default=0, ge=0, le=WHOLE_DEVICE_MILLIS)

    @property
    def is_healthy(self) -> bool:
        """Whether it may be granted."""
        return self.health == "healthy"

    @property
    def is_measured(self) -> bool:
        """Whether its utilization or its used memory is known."""
        return self.utilization is not None or self.used_memory_bytes is not None

    @property
    def is_occupied(self) -> bool:
        """Whether some program computes on it, or holds more memory than the driver or a desktop would."""
        return (self.utilization or 0) >= _OCCUPIED_SHARE or (
            (self.used_memory_bytes or 0) > _OCCUPIED_SHARE * self.memory_bytes > 0
        )

    def without_measurements(self) -> "Device":
        """Return the device without the values that change from one reading to the next."""
        return self.model_copy(update={"utilization": None, "used_memory_bytes": None})


class DeviceNeeds(Value):
    """The devices that an instance needs. The amount of GPU is `gpu_millis` of its resources.

    Attributes:
        gpu_models: Each GPU must be of one of these models. Whole words are compared, ignoring case: `a100` matches
            `NVIDIA A100-SXM4-40GB`, and `A10` does not.
        gpu_memory_bytes: The least memory of each GPU, including the part that other shares of it use.
        counts: The number of whole devices of each other kind.
    """

    gpu_models: tuple[ModelName, ...] = Field(default=(), max_length=16, examples=[["A100", "H100"]])
    gpu_memory_bytes: Annotated[int, Field(ge=0, le=2**53), STRICT_NUMBER] = 0
    counts: DeviceCounts = Field(default={}, examples=[{"fpga": 1}])

    def __bool__(self) -> bool:
        return bool(self.gpu_models or self.gpu_memory_bytes or self.counts)

    def accepts_gpu(self, device: Device) -> bool:
        """Return whether a GPU has the required model and memory."""
        if device.memory_bytes < self.gpu_memory_bytes:
            return False
        return not self.gpu_models or any(_join_words(each) in _join_words(device.model) for each in self.gpu_models)

    @model_validator(mode="after")
    def _reject_gpu_count(self) -> Self:
        if GPU in self.counts:
            raise ValueError("counts is for other kinds of device; request GPUs in resources.gpu_millis")
        return self


class DeviceGrant(Value):
    """A device, or a share of it in thousandths, that a lease holds. Shares are accounted, but not enforced."""

    device_id: DeviceId
    kind: DeviceKind = GPU
    millis: int = Field(default=WHOLE_DEVICE_MILLIS, ge=1, le=WHOLE_DEVICE_MILLIS)


Devices = Annotated[tuple[Device, ...], Field(max_length=MAX_DEVICES)]
DeviceGrants = Annotated[tuple[DeviceGrant, ...], Field(max_length=MAX_DEVICES)]
SupportedModels = Annotated[tuple[ModelName, ...], Field(max_length=MAX_SUPPORTED_MODELS)]
"""The names of the AI models that a node offers to its network."""

NO_DEVICE_NEEDS = DeviceNeeds()


def is_grantable_amount(gpu_millis: int) -> bool:
    """Return whether an amount of GPU is a share of one device or a number of whole ones."""
    return gpu_millis <= WHOLE_DEVICE_MILLIS or gpu_millis % WHOLE_DEVICE_MILLIS == 0


def _join_words(text: str) -> str:
    words = " ".join(re.findall(r"[^\W_]+", text.casefold()))
    return f" {words} "
