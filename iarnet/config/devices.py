"""The `devices` setting: devices that NVML does not report."""

from collections import Counter
from typing import Annotated

from pydantic import AfterValidator, Field, StringConstraints

from iarnet.config.quantities import SizeBytes
from iarnet.models.base import Value
from iarnet.models.devices import MAX_DEVICES, DeviceId, DeviceKind, DeviceModel

# The environment variable that lists the paths separates them with commas.
_DevicePath = Annotated[str, StringConstraints(pattern=r"^/[^\x00-\x1f,]+$", max_length=255)]


class DeviceSettings(Value):
    """A device of this machine. A container that is granted it gets the device files in `paths`."""

    id: DeviceId
    kind: DeviceKind
    model: DeviceModel = ""
    memory_bytes: SizeBytes = Field(default=0, le=2**53, alias="memory")
    paths: tuple[_DevicePath, ...] = Field(min_length=1, max_length=16)


def _require_unique_ids(devices: tuple[DeviceSettings, ...]) -> tuple[DeviceSettings, ...]:
    if repeated := [id for id, count in Counter(device.id for device in devices).items() if count > 1]:
        raise ValueError(f"must list the ID {repeated[0]} only once")
    return devices


DeviceList = Annotated[tuple[DeviceSettings, ...], Field(max_length=MAX_DEVICES), AfterValidator(_require_unique_ids)]
