"""The instances that hold a provider's devices: their part of the GPU usage, and whose device has failed."""

from collections.abc import Iterable, Mapping, Sequence

from iarnet.models.devices import WHOLE_DEVICE_MILLIS, Device, DeviceGrant
from iarnet.models.instance import Instance
from iarnet.models.provider import UsageSample
from iarnet.models.usage import Usage, sum_usage
from iarnet.models.workload import is_task_instance
from iarnet.providers.base import Provider


class DeviceHolders:
    """Follows the running instances that have devices. It asks the provider only if something has changed.

    Attributes:
        grants: The devices of each instance, by name. Empty while no device is measured or unhealthy.
        stranded: The instances of applications that hold an unhealthy device. A task watches its own.
    """

    def __init__(self, provider: Provider, owner: str) -> None:
        self.grants: Mapping[str, Sequence[DeviceGrant]] = {}
        self.stranded: Sequence[Instance] = ()
        self._provider = provider
        self._owner = owner
        self._listed_for: frozenset[str] | None = None

    async def refresh(self, devices: Sequence[Device], samples: Iterable[UsageSample]) -> None:
        """Update both attributes from a measurement of the provider. Raises `ProviderUnavailable`."""
        failed, running = {d.id for d in devices if not d.is_healthy}, frozenset(each.instance for each in samples)
        if not failed and running == self._listed_for:
            return
        is_needed = running and (failed or any(device.is_measured for device in devices))
        listed = await self._provider.list_instances(self._owner) if is_needed else []
        holders = [each for each in listed if each.devices and each.state == "running"]
        self.grants = {each.name: each.devices for each in holders}
        self.stranded = [
            each
            for each in holders
            if not is_task_instance(each.app, each.name) and any(grant.device_id in failed for grant in each.devices)
        ]
        self._listed_for = running if is_needed and not failed else None


def sum_gpu_usage(devices: Iterable[Device], grants: Iterable[DeviceGrant] | None = None) -> Usage:
    """Return the usage of all GPUs or, with `grants`, of those shares. A GPU's usage is split by its shares."""
    shares = None if grants is None else {grant.device_id: grant.millis for grant in grants}
    return sum_usage(
        Usage(
            gpu_millis=None if device.utilization is None else device.utilization * millis,
            gpu_memory_bytes=None if used is None else used * millis / WHOLE_DEVICE_MILLIS,
        )
        for device in devices
        for used in [device.used_memory_bytes]
        if (millis := WHOLE_DEVICE_MILLIS if shares is None else shares.get(device.id, 0))
    )
