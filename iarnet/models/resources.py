"""Compute resources and provider capacity."""

from pydantic import Field

from iarnet.models.base import Value

MIB = 1024**2
GIB = 1024**3


class Resources(Value):
    """CPU in thousandths of a core, memory and storage in bytes, GPU in thousandths of a device."""

    cpu_millis: int = Field(default=0, ge=0, examples=[1500])
    memory_bytes: int = Field(default=0, ge=0, examples=[536870912])
    storage_bytes: int = Field(default=0, ge=0)
    gpu_millis: int = Field(default=0, ge=0)

    def __add__(self, other: "Resources") -> "Resources":
        return Resources(**{k: getattr(self, k) + getattr(other, k) for k in Resources.model_fields})

    def minus(self, other: "Resources") -> "Resources":
        """Subtract `other`, clamping each resource at zero."""
        return Resources(**{k: max(0, getattr(self, k) - getattr(other, k)) for k in Resources.model_fields})

    def __mul__(self, n: int) -> "Resources":
        return Resources(**{k: getattr(self, k) * n for k in Resources.model_fields})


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


class Capacity(Value):
    """The measured capacity of a provider: `total` = `used` + `available`."""

    total: Resources
    used: Resources
    available: Resources
