"""The inventory, the container settings and the doctor's check, with a test double in place of NVIDIA's driver."""

import asyncio
import os
import threading
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pynvml
import pytest

from iarnet.cli.doctor.devices import check_devices
from iarnet.cli.doctor.result import DoctorCheckContext
from iarnet.config.devices import DeviceSettings
from iarnet.config.settings import Settings, get_config_value, load_settings
from iarnet.errors import InsufficientCapacity, InvalidConfig, ProviderRefused
from iarnet.models.component import EnvVar
from iarnet.models.devices import DeviceGrant
from iarnet.models.provider import ProviderCapabilities
from iarnet.models.resources import GIB, Capacity, Resources
from iarnet.providers.devices.inventory import DeviceInventory
from iarnet.providers.docker.devices import EngineDevices
from tests.contract.store.builders import instance, spec

BOARD = DeviceSettings(id="fpga0", kind="fpga", paths=(os.devnull,))
WITH_TOOLKIT = {"Runtimes": {"nvidia": {}}}


@dataclass
class FakeGpu:
    """A device handle. `instances` is None unless MIG is enabled, and has None for an empty slot."""

    uuid: str
    gib: int = 40
    busy_percent: int = 0
    ecc_errors: int | None = None
    has_remap_failure: bool = False
    is_lost: bool = False
    instances: "list[FakeGpu | None] | None" = None


@dataclass
class FakeDriver:
    """Replaces the functions of `pynvml` that call the library. Its constants and errors are the real ones."""

    gpus: list[FakeGpu] = field(default_factory=list)
    is_installed: bool = True
    responds: threading.Event = field(default_factory=threading.Event)
    now_s: float = 0.0

    def install(self, monkeypatch: pytest.MonkeyPatch) -> None:
        unsupported, absent = pynvml.NVML_ERROR_NOT_SUPPORTED, pynvml.NVML_ERROR_NOT_FOUND
        functions = {
            "nvmlInit": lambda: _require(self.is_installed or None, pynvml.NVML_ERROR_LIBRARY_NOT_FOUND),
            "nvmlDeviceGetCount": lambda: self.responds.wait() and len(self.gpus),
            "nvmlDeviceGetHandleByIndex": lambda n: self.gpus[n],
            "nvmlDeviceGetUUID": lambda gpu: gpu.uuid,
            "nvmlDeviceGetName": lambda gpu: "NVIDIA A100",
            "nvmlDeviceGetMemoryInfo": lambda gpu: _require(
                None if gpu.is_lost else pynvml.c_nvmlMemory_t(total=gpu.gib * GIB), pynvml.NVML_ERROR_GPU_IS_LOST
            ),
            "nvmlDeviceGetUtilizationRates": lambda gpu: pynvml.c_nvmlUtilization_t(gpu=gpu.busy_percent),
            "nvmlDeviceGetTotalEccErrors": lambda gpu, kind, counter: _require(gpu.ecc_errors, unsupported),
            "nvmlDeviceGetRemappedRows": lambda gpu: (0, 0, 0, int(gpu.has_remap_failure)),
            "nvmlDeviceGetMigMode": lambda gpu: _require(gpu.instances and [1, 1], unsupported),
            "nvmlDeviceGetMaxMigDeviceCount": lambda gpu: len(gpu.instances),
            "nvmlDeviceGetMigDeviceHandleByIndex": lambda gpu, n: _require(gpu.instances[n], absent),
        }
        for name, function in functions.items():
            monkeypatch.setattr(pynvml, name, function)
        self.responds.set()


def _require(value: Any, error: int) -> Any:
    if value is None:
        raise pynvml.NVMLError(error)
    return value


@pytest.fixture
def driver(monkeypatch: pytest.MonkeyPatch) -> FakeDriver:
    made = FakeDriver([FakeGpu("GPU-a", busy_percent=35), FakeGpu("GPU-b", ecc_errors=0)])
    made.install(monkeypatch)
    return made


def connect_engine(driver: FakeDriver, *, has_toolkit: bool = True) -> EngineDevices:
    engine: Any = SimpleNamespace()
    devices = EngineDevices(engine, DeviceInventory([BOARD], lambda: driver.now_s), "box")
    devices.adjust_capabilities(ProviderCapabilities(gpu=has_toolkit))
    return devices


async def list_problems(devices: EngineDevices) -> dict[str, str]:
    return {device.id: device.problem for device in await devices.list_devices() if not device.is_healthy}


async def test_lists_gpus_with_mig_instances_in_place_of_their_parent(driver: FakeDriver) -> None:
    driver.gpus[1].instances = [FakeGpu("MIG-1", gib=5), None, FakeGpu("MIG-2", gib=10)]
    nothing, devices = Resources(), connect_engine(driver)
    capacity = await devices.add_to_capacity(Capacity(total=nothing, used=nothing, available=nothing))
    assert [(d.id, d.model, d.memory_bytes // GIB, d.utilization, d.parent_id) for d in capacity.devices] == [
        ("fpga0", "", 0, None, None),
        ("GPU-a", "NVIDIA A100", 40, 0.35, None),
        ("MIG-1", "NVIDIA A100", 5, None, "GPU-b"),
        ("MIG-2", "NVIDIA A100", 10, None, "GPU-b"),
    ]
    assert capacity.total.gpu_millis == 3000
    assert devices.adjust_capabilities(ProviderCapabilities(gpu=True)).gpu


@pytest.mark.parametrize(("has_driver", "has_toolkit"), [(False, True), (True, False)])
async def test_no_gpu_is_offered_without_driver_or_toolkit(
    driver: FakeDriver, has_driver: bool, has_toolkit: bool
) -> None:
    driver.is_installed = has_driver
    devices = connect_engine(driver, has_toolkit=has_toolkit)
    assert [device.id for device in await devices.list_devices()] == ["fpga0"]
    assert not devices.adjust_capabilities(ProviderCapabilities(gpu=has_toolkit)).gpu


@pytest.mark.parametrize(
    ("fault", "text"),
    [("is_lost", "no longer reports"), ("ecc_errors", "uncorrectable"), ("has_remap_failure", "remap")],
)
async def test_failed_gpu_is_reported_to_its_holder_until_it_recovers(
    driver: FakeDriver, fault: str, text: str
) -> None:
    devices, grants = connect_engine(driver), (DeviceGrant(device_id="GPU-b"),)
    assert await list_problems(devices) == {}
    setattr(driver.gpus[1], fault, 1)
    driver.now_s += 10
    assert list(await list_problems(devices)) == ["GPU-b"]
    assert text in (await devices.add_problem(instance(devices=grants))).device_problem
    with pytest.raises(InsufficientCapacity, match="GPU-b is unhealthy"):
        await devices.build_access(spec(devices=grants))
    setattr(driver.gpus[1], fault, 0)
    driver.now_s += 10
    assert await list_problems(devices) == {}


async def test_driver_that_hangs_blocks_nobody_and_makes_its_gpus_unhealthy(driver: FakeDriver) -> None:
    devices = connect_engine(driver)
    await devices.list_devices()
    driver.responds.clear()
    try:
        driver.now_s += 10
        assert await list_problems(devices) == {}
        driver.now_s += 60
        assert await list_problems(devices) == dict.fromkeys(["GPU-a", "GPU-b"], "The driver does not respond.")
    finally:
        driver.responds.set()
    async with asyncio.timeout(60):
        while await list_problems(devices):  # noqa: ASYNC110
            await asyncio.sleep(0.01)


async def test_container_gets_only_the_granted_gpu_whatever_its_environment_asks_for(driver: FakeDriver) -> None:
    devices, env = connect_engine(driver), (EnvVar(name="NVIDIA_VISIBLE_DEVICES", value="all"),)
    grants = DeviceGrant(device_id="GPU-b", millis=500), DeviceGrant(device_id="fpga0", kind="fpga")
    access = await devices.build_access(spec(devices=grants, env=env))
    assert access.env == {
        "IARNET_DEVICES": "GPU-b,fpga0",
        "IARNET_DEVICE_PATHS": os.devnull,
        "NVIDIA_VISIBLE_DEVICES": "GPU-b",
    }
    assert access.host_config == {
        "DeviceRequests": [{"Driver": "nvidia", "DeviceIDs": ["GPU-b"], "Capabilities": [["gpu"]]}],
        "Devices": [{"PathOnHost": os.devnull, "PathInContainer": os.devnull, "CgroupPermissions": "rw"}],
    }
    without = await devices.build_access(spec(env=env))
    assert without == ({"NVIDIA_VISIBLE_DEVICES": "void"}, {"DeviceRequests": [], "Devices": []})
    with pytest.raises(ProviderRefused, match="requires a GPU"):
        await devices.build_access(spec(resources=Resources(gpu_millis=1000)))


def test_doctor_names_what_is_missing(driver: FakeDriver, tmp_path: Path) -> None:
    def check(info: dict[str, Any], *devices: DeviceSettings, is_local: bool = True) -> list[str]:
        machine = DoctorCheckContext(Settings(data_dir=tmp_path, devices=devices), {}, running=False)
        results = check_devices(machine, info, is_local=is_local, pci_devices=tmp_path)
        return [f"{each.state}: {each.message} {each.fix}".strip() for each in results]

    assert check(WITH_TOOLKIT, BOARD) == ["ok: 1 x fpga", "ok: 2 x NVIDIA A100"]
    assert "nvidia-ctk runtime configure" in check({})[0]
    assert "the engine is remote" in check(WITH_TOOLKIT, BOARD, is_local=False)[0]
    assert "is not a device file" in check({}, BOARD.model_copy(update={"paths": (__file__,)}))[0]
    driver.is_installed = False
    assert check({}) == []
    (card := tmp_path / "0000:01:00.0").mkdir()
    (card / "vendor").write_text("0x10de\n")
    (card / "class").write_text("0x030200\n")
    assert "Install the NVIDIA driver" in check({})[0]


def test_devices_setting_is_validated_and_shown_as_written(tmp_path: Path) -> None:
    def load(text: str) -> Settings:
        (tmp_path / "config.yaml").write_text(text)
        return load_settings(tmp_path / "config.yaml", {"HOME": str(tmp_path)}, {}).settings

    entry = "{id: gpu0, kind: gpu, model: A100, memory: 40Gi, paths: [/dev/a]}"
    shown = {"id": "gpu0", "kind": "gpu", "model": "A100", "memory": "40Gi", "paths": ["/dev/a"]}
    assert get_config_value(load(f"devices: [{entry}]"), "devices") == [shown]
    for text, problem in (
        (f"devices: [{entry}, {entry}]", "gpu0 only once"),
        ("devices: [{id: a, kind: fpga, paths: [relative]}]", "devices.0.paths.0"),
        ("sharing: {devices: {gpu: 1}}", "sharing.gpu"),
    ):
        with pytest.raises(InvalidConfig, match=problem):
            load(text)
