"""Checks of GPUs and configured devices. A machine with neither gets no result."""

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from iarnet.cli.doctor.result import DoctorCheckContext, DoctorCheckResult
from iarnet.errors import PrerequisiteMissing
from iarnet.models.devices import Device
from iarnet.providers.devices.inventory import inspect_devices
from iarnet.providers.devices.nvml import NvmlReader

_PCI_DEVICES = Path("/sys/bus/pci/devices")
_NVIDIA_VENDOR = "0x10de"
_DISPLAY_CLASS = "0x03"
_TOOLKIT_FIX = (
    "Install the NVIDIA Container Toolkit, run `sudo nvidia-ctk runtime configure --runtime=docker`, and restart "
    "Docker."
)


def check_devices(
    machine: DoctorCheckContext, info: dict[str, Any], *, is_local: bool, pci_devices: Path = _PCI_DEVICES
) -> Iterator[DoctorCheckResult]:
    """Check the devices that an engine with this `docker info` can use. Only one on this machine can use any."""
    from iarnet.providers.docker.devices import has_nvidia_runtime

    configured = machine.settings.devices
    if configured and not is_local:
        fix = "Run a node on the engine's machine, and configure the devices there."
        yield DoctorCheckResult(name="devices", state="warn", message="not offered: the engine is remote", fix=fix)
    if not is_local:
        return
    if configured:
        yield _report_health("devices", inspect_devices(configured), "Load its driver, or correct `devices`.")
    yield from _check_nvidia(pci_devices, has_toolkit=has_nvidia_runtime(info))


def _check_nvidia(pci_devices: Path, *, has_toolkit: bool) -> Iterator[DoctorCheckResult]:
    try:
        gpus = NvmlReader().list_gpus()
    except PrerequisiteMissing as error:
        if has_toolkit or _has_nvidia_card(pci_devices):
            yield DoctorCheckResult(
                name="gpus", state="warn", message=f"none offered. {error.message}", fix=error.hint
            )
        return
    if not gpus:
        fix = "Check the GPUs with `nvidia-smi`. One in MIG mode needs instances."
        yield DoctorCheckResult(name="gpus", state="warn", message="the NVIDIA driver reports none", fix=fix)
    elif not has_toolkit:
        message = f"{len(gpus)} found, but none offered: Docker has no `nvidia` runtime"
        yield DoctorCheckResult(name="gpus", state="warn", message=message, fix=_TOOLKIT_FIX)
    else:
        yield _report_health("gpus", gpus, "Reset it with `sudo nvidia-smi --gpu-reset`, or replace it.")


def _report_health(name: str, devices: Sequence[Device], fix: str) -> DoctorCheckResult:
    if broken := next((device for device in devices if not device.is_healthy), None):
        return DoctorCheckResult(
            name=name, state="warn", message=f"{broken.id} is unhealthy. {broken.problem}", fix=fix
        )
    models = Counter(device.model or device.kind for device in devices)
    return DoctorCheckResult(
        name=name, state="ok", message=", ".join(f"{n} x {model}" for model, n in models.items())
    )


def _has_nvidia_card(pci_devices: Path) -> bool:
    for device in pci_devices.glob("*"):
        with suppress(OSError):
            vendor, kind = ((device / name).read_text().strip() for name in ("vendor", "class"))
            if vendor == _NVIDIA_VENDOR and kind.startswith(_DISPLAY_CLASS):
                return True
    return False
