"""Finding QEMU on this machine, and the accelerator that really works."""

import os
import platform
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from iarnet.errors import PrerequisiteMissing
from iarnet.providers.qemu.command_line import Accelerator, build_probe_arguments

KVM_HINT = "Enable virtualization and give the node's user access to /dev/kvm, or set tasks.vm.accelerator to tcg."

_KVM_DEVICE = Path("/dev/kvm")
# No account has these IDs. They follow those of process tasks.
_GUEST_UIDS = range(0x7800_0000, 0x7FFE_0000)
_VERSION_TIMEOUT_S = 60.0
_PROBE_TIMEOUT_S = 10.0
_INSTALL_HINT = "Install QEMU (on Debian: apt-get install qemu-system-x86 qemu-utils), or set tasks.vm.binary."


@dataclass(frozen=True)
class QemuInstallation:
    """A usable QEMU. `kvm_problem` says why KVM is not used, and `groups` give access to it."""

    binary: str
    image_tool: str
    version: str
    accelerator: Accelerator
    kvm_problem: str = ""
    groups: tuple[int, ...] = ()

    @property
    def description(self) -> str:
        """The version and the accelerator, such as `QEMU 7.2.0 (KVM)`."""
        return f"QEMU {self.version} ({'KVM' if self.accelerator == 'kvm' else 'emulation'})"


def find_programs(binary: str) -> tuple[str, str]:
    """Return the paths of the system emulator and of `qemu-img`. Raises `PrerequisiteMissing`."""
    if (platform.system(), platform.machine()) != ("Linux", "x86_64"):
        hint = "Run the task on another machine."
        raise PrerequisiteMissing("Virtual machines need Linux on x86-64.", where="tasks.vm.enabled", hint=hint)
    if not (emulator := shutil.which(binary)):
        raise PrerequisiteMissing(f"{binary} was not found.", where="tasks.vm.binary", hint=_INSTALL_HINT)
    if not (image_tool := shutil.which("qemu-img", path=os.path.dirname(emulator)) or shutil.which("qemu-img")):
        raise PrerequisiteMissing("qemu-img was not found.", where="tasks.vm.binary", hint=_INSTALL_HINT)
    return os.path.abspath(emulator), image_tool


def inspect_installation(binary: str, wanted: Accelerator | Literal["auto"]) -> QemuInstallation:
    """Run QEMU with the privileges that guests will have, and select the accelerator. Blocks.

    Raises:
        PrerequisiteMissing: QEMU is missing or does not run, or KVM is required and does not work.
    """
    (emulator, image_tool), uid = find_programs(binary), select_user("0")
    works, output = run_qemu([emulator, "--version"], uid, (), _VERSION_TIMEOUT_S)
    if not works:
        raise PrerequisiteMissing(f"{emulator} does not run: {output}", where="tasks.vm.binary", hint=_INSTALL_HINT)
    version = output.partition("version ")[2].partition("\n")[0].partition(" ")[0]
    problem, groups = ("tasks.vm.accelerator is tcg", ()) if wanted == "tcg" else _probe_kvm(emulator, uid)
    if not problem:
        return QemuInstallation(emulator, image_tool, version, "kvm", groups=groups)
    if wanted == "kvm":
        raise PrerequisiteMissing(f"KVM is not usable: {problem}.", where="tasks.vm.accelerator", hint=KVM_HINT)
    return QemuInstallation(emulator, image_tool, version, "tcg", problem)


def select_user(instance_id: str) -> int | None:
    """Return the user that runs QEMU for a hexadecimal instance ID, or None if only the node's own user can."""
    return _GUEST_UIDS[int(instance_id, 16) % len(_GUEST_UIDS)] if os.geteuid() == 0 else None


def run_qemu(argv: list[str], uid: int | None, groups: tuple[int, ...], timeout_s: float) -> tuple[bool, str]:
    """Run a program to its end. Return whether it succeeded, and its output or its last error. Blocks."""
    try:
        result = subprocess.run(
            argv,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            env={},
            cwd="/",
            user=uid,
            group=uid,
            extra_groups=None if uid is None else groups,
            timeout=timeout_s,
            check=False,
        )
    except subprocess.TimeoutExpired:
        return False, f"it did not finish within {timeout_s:g} s"
    except OSError as error:
        return False, str(error)
    if result.returncode:
        return False, result.stderr.strip().rpartition("\n")[2] or f"it exited with code {result.returncode}"
    return True, result.stdout


def _probe_kvm(emulator: str, uid: int | None) -> tuple[str, tuple[int, ...]]:
    """Run firmware under KVM, because the device can exist, and even open, where no guest code runs."""
    if not _KVM_DEVICE.exists():
        return f"{_KVM_DEVICE} does not exist", ()
    groups = tuple({_KVM_DEVICE.stat().st_gid} - {0})
    works, output = run_qemu([emulator, *build_probe_arguments("kvm")], uid, groups, _PROBE_TIMEOUT_S)
    return "" if works else output, groups
