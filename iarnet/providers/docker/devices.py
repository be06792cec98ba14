"""The devices that an engine's containers can get, and the container settings that provide the granted ones."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from iarnet.errors import InsufficientCapacity, ProviderRefused
from iarnet.models.devices import GPU, WHOLE_DEVICE_MILLIS, Device, DeviceGrant
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.provider import ProviderCapabilities
from iarnet.models.resources import Capacity
from iarnet.providers.devices.inventory import DeviceInventory
from iarnet.providers.docker_engine.client import DockerEngineClient

_NVIDIA_RUNTIME = "nvidia"


class DeviceAccess(NamedTuple):
    """Environment variables and fields of `HostConfig`. Both override those of the instance."""

    env: dict[str, str]
    host_config: dict[str, Any]


class EngineDevices:
    """Connects an engine with the devices of its machine. `inventory` is None if none are known."""

    def __init__(self, engine: DockerEngineClient, inventory: DeviceInventory | None, provider_id: str) -> None:
        self._engine = engine
        self._inventory = inventory
        self._provider_id = provider_id
        self._has_toolkit: bool | None = None

    def adjust_capabilities(self, detected: ProviderCapabilities) -> ProviderCapabilities:
        """Take `gpu` as whether the engine has the NVIDIA Container Toolkit, and set it to whether GPUs are offered.

        A health check must be quick, so it does not wait for the driver, and uses the GPUs that were last seen.
        """
        self._has_toolkit = detected.gpu
        has_gpus = self._inventory is not None and self._inventory.has_gpus(with_nvml=detected.gpu)
        return detected.model_copy(update={"gpu": has_gpus})

    async def list_devices(self) -> tuple[Device, ...]:
        """Return the devices that containers can get."""
        return await self._inventory.list_devices(with_nvml=await self._check_toolkit()) if self._inventory else ()

    async def add_to_capacity(self, capacity: Capacity) -> Capacity:
        """Return the capacity with the devices. The total includes unhealthy GPUs, which leases may still hold."""
        devices = await self.list_devices()
        gpus = {"gpu_millis": WHOLE_DEVICE_MILLIS * sum(device.kind == GPU for device in devices)}
        amounts = {name: getattr(capacity, name).model_copy(update=gpus) for name in ("total", "available")}
        return capacity.model_copy(update={**amounts, "devices": devices})

    async def add_problem(self, instance: Instance) -> Instance:
        """Return the instance with `device_problem` set if one of its devices is unhealthy or gone."""
        problem = await self._find_problem(instance.devices)
        return instance.model_copy(update={"device_problem": problem}) if problem else instance

    async def build_access(self, spec: InstanceSpec) -> DeviceAccess:
        """Return the settings that give a container exactly its granted devices.

        Raises:
            ProviderRefused: The instance needs devices, but was granted none.
            InsufficientCapacity: A granted device is unhealthy or gone.
        """
        await self._require_usable_grants(spec)
        files = {
            each.device_id: self._inventory.get_paths(each.device_id) for each in spec.devices if self._inventory
        }
        paths = list(dict.fromkeys(path for each in files.values() for path in each))
        nvidia_ids = [id for id, each in files.items() if not each]
        env = {"IARNET_DEVICES": ",".join(files), "IARNET_DEVICE_PATHS": ",".join(paths)} if files else {}
        # CUDA images set this variable to `all`, which the NVIDIA runtime obeys if it is the engine's default.
        if await self._check_toolkit() and (files or spec.container.runtime != _NVIDIA_RUNTIME):
            env["NVIDIA_VISIBLE_DEVICES"] = ",".join(nvidia_ids) or "void"
        request = {"Driver": "nvidia", "DeviceIDs": nvidia_ids, "Capabilities": [["gpu"]]}
        mappings = [{"PathOnHost": path, "PathInContainer": path, "CgroupPermissions": "rw"} for path in paths]
        return DeviceAccess(env, {"DeviceRequests": [request] if nvidia_ids else [], "Devices": mappings})

    async def _require_usable_grants(self, spec: InstanceSpec) -> None:
        if (spec.resources.gpu_millis or spec.device_needs) and not spec.devices:
            raise ProviderRefused(
                f"{spec.component} requires a GPU or another device, but has none on provider {self._provider_id}.",
                where=self._provider_id,
                component=spec.component,
                hint="Deploy it to a provider with such a device. See `iarnet providers gpus`.",
            )
        if problem := await self._find_problem(spec.devices):
            raise InsufficientCapacity(
                problem,
                where=self._provider_id,
                component=spec.component,
                hint="See `iarnet providers gpus`.",
            )

    async def _find_problem(self, grants: Sequence[DeviceGrant]) -> str:
        devices = {device.id: device for device in await self.list_devices()} if grants else {}
        for grant in grants:
            if (device := devices.get(grant.device_id)) is None:
                return f"Device {grant.device_id} no longer exists."
            if not device.is_healthy:
                return f"Device {device.id} is unhealthy. {device.problem}"
        return ""

    async def _check_toolkit(self) -> bool:
        if self._has_toolkit is None:
            self._has_toolkit = has_nvidia_runtime(await self._engine.query(lambda c: c.info()))
        return self._has_toolkit


def has_nvidia_runtime(info: dict[str, Any]) -> bool:
    """Return whether `docker info` data lists the runtime of the NVIDIA Container Toolkit."""
    return _NVIDIA_RUNTIME in (info.get("Runtimes") or {})
