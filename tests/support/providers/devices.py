"""Devices for tests: copies of `/dev/null`, which a node is configured to treat as GPUs or other devices."""

import json
import os
import stat
from pathlib import Path
from typing import Any

from tests.conftest import skip_missing
from tests.support.tiers import require


def create_device(
    directory: Path, id: str, kind: str = "gpu", model: str = "A100", memory: str = "40Gi"
) -> dict[str, Any]:
    """Create the character device `directory / id`, and return its entry in the `devices` setting.

    A container that is granted the device has it at the same path. Deleting the file makes the device unhealthy.
    """
    require("root")
    directory.mkdir(parents=True, exist_ok=True)
    try:
        os.mknod(directory / id, stat.S_IFCHR | 0o666, Path(os.devnull).stat().st_rdev)
    except PermissionError:
        skip_missing("permission to create a character device (root)")
    return {"id": id, "kind": kind, "model": model, "memory": memory, "paths": [str(directory / id)]}


def configure_devices(*devices: dict[str, Any]) -> dict[str, str]:
    """Return the environment variables of a node that has these devices, and lends all its GPUs to peers."""
    gpus = sum(device["kind"] == "gpu" for device in devices)
    return {"IARNET_DEVICES": json.dumps(devices), "IARNET_SHARING__GPU": str(gpus)}


def configure_gpus(directory: Path, count: int, model: str = "A100", memory: str = "40Gi") -> dict[str, str]:
    """Create the GPUs `gpu0`, `gpu1` and so on in a directory, and return the environment variables of their node."""
    return configure_devices(*(create_device(directory, f"gpu{n}", "gpu", model, memory) for n in range(count)))
