"""The devices of a machine: the configured ones, and on this machine also the GPUs that NVML reports."""

import asyncio
import os
import stat
import time
from collections.abc import Callable, Sequence

import structlog

from iarnet.config.devices import DeviceSettings
from iarnet.errors import PrerequisiteMissing
from iarnet.models.devices import GPU, MAX_DEVICES, MAX_PROBLEM_LENGTH, Device
from iarnet.providers.devices.nvml import NvmlReader

_MAX_AGE_S = 2.0
_HUNG_AFTER_S = 30.0
_WAIT_S = 2.0
_MISSING = "The driver no longer reports it."
_HUNG = "The driver does not respond."

log = structlog.get_logger()


class DeviceInventory:
    """Lists the devices with their health. A GPU that disappears stays listed as unhealthy until the node restarts.

    Args:
        configured: The `devices` setting.
        clock: Returns monotonic seconds.
        is_remote: The devices are on another machine. Neither their files nor NVML can be read, so they are healthy.
    """

    def __init__(
        self,
        configured: Sequence[DeviceSettings] = (),
        clock: Callable[[], float] = time.monotonic,
        *,
        is_remote: bool = False,
    ) -> None:
        self._is_remote = is_remote
        self._configured = {device.id: device for device in configured}
        self._clock = clock
        self._nvml = NvmlReader()
        self._gpus: dict[str, Device] | None = None
        self._reading: asyncio.Task[None] | None = None
        self._read_at = 0.0
        self._driver_problem = ""

    async def list_devices(self, *, with_nvml: bool) -> tuple[Device, ...]:
        """Return at most `MAX_DEVICES` devices, the configured ones first. NVML is read at most every two seconds."""
        if self._is_remote:
            return tuple(map(_describe, self._configured.values()))
        devices = await asyncio.to_thread(inspect_devices, [*self._configured.values()]) if self._configured else []
        if with_nvml:
            devices += [gpu for gpu in await self._list_gpus() if gpu.id not in self._configured]
        return tuple(devices[:MAX_DEVICES])

    def has_gpus(self, *, with_nvml: bool) -> bool:
        """Return whether a GPU is configured, or was among the last results of NVML."""
        return bool(with_nvml and self._gpus) or any(device.kind == GPU for device in self._configured.values())

    def get_paths(self, device_id: str) -> tuple[str, ...]:
        """Return the files of a configured device. A GPU from NVML has none: the container toolkit provides them."""
        return self._configured[device_id].paths if device_id in self._configured else ()

    async def _list_gpus(self) -> list[Device]:
        # A call to a failing driver can block forever, so there is only one, and callers do not wait for it long.
        if self._reading is None or (self._reading.done() and self._clock() - self._read_at >= _MAX_AGE_S):
            self._reading, self._read_at = asyncio.create_task(self._read_gpus()), self._clock()
        patience_s = (_HUNG_AFTER_S if self._gpus is None else _WAIT_S) - (self._clock() - self._read_at)
        await asyncio.wait([self._reading], timeout=max(0.0, patience_s))
        is_hung = not self._reading.done() and self._clock() - self._read_at >= _HUNG_AFTER_S
        return [_mark_unhealthy(gpu, _HUNG) if is_hung else gpu for gpu in (self._gpus or {}).values()]

    async def _read_gpus(self) -> None:
        found, problem = list[Device](), ""
        try:
            found = await asyncio.to_thread(self._nvml.list_gpus)
        except PrerequisiteMissing as error:
            problem = error.message
            if problem != self._driver_problem:
                log.warning("no NVIDIA GPU is offered", problem=problem, hint=error.hint)
        self._driver_problem = problem
        missing = {id: _mark_unhealthy(gpu, problem or _MISSING) for id, gpu in (self._gpus or {}).items()}
        self._gpus = missing | {gpu.id: gpu for gpu in found}


def inspect_devices(configured: Sequence[DeviceSettings]) -> list[Device]:
    """Describe configured devices. One is healthy while all its paths are device files. Blocks."""
    devices = []
    for each in configured:
        device = _describe(each)
        problem = next(filter(None, map(_check_path, each.paths)), "")
        devices.append(_mark_unhealthy(device, problem) if problem else device)
    return devices


def _describe(device: DeviceSettings) -> Device:
    return Device(id=device.id, kind=device.kind, model=device.model, memory_bytes=device.memory_bytes)


def _check_path(path: str) -> str:
    # Peers read the result, so it names only the file.
    name = os.path.basename(path)
    try:
        mode = os.stat(path).st_mode
    except OSError as error:
        return f"Its device file {name} is unavailable: {error.strerror}."
    return "" if stat.S_ISCHR(mode) or stat.S_ISBLK(mode) else f"Its file {name} is not a device file."


def _mark_unhealthy(device: Device, problem: str) -> Device:
    printable = "".join(filter(str.isprintable, problem))[:MAX_PROBLEM_LENGTH]
    return device.without_measurements().model_copy(update={"health": "unhealthy", "problem": printable})
