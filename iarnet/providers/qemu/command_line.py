"""The command line of QEMU. Pure.

It contains no text from a task and no path: QEMU inherits its files as descriptors, so nothing can inject an option.
"""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from ipaddress import IPv4Address
from typing import Literal, NamedTuple

from iarnet.providers.qemu.seed import GUEST_ADDRESS, MAC_ADDRESS

Accelerator = Literal["kvm", "tcg"]

# By default, the emulator's cache of translated code grows to 1 GiB.
_TRANSLATION_CACHE_MIB = 64
_SECCOMP = "on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny"


class GuestFiles(NamedTuple):
    """The open files of a guest. `monitor` is a listening Unix socket for QMP."""

    image: int
    overlay: int
    seed: int
    status: int
    monitor: int


class PortForward(NamedTuple):
    """A TCP port of the host that leads to a port of the guest."""

    host_ip: IPv4Address
    host_port: int
    guest_port: int


@dataclass(frozen=True)
class GuestHardware:
    """A virtual machine. Unless `may_reboot`, QEMU exits when the guest resets."""

    accelerator: Accelerator
    vcpus: int
    memory_mib: int
    image_format: Literal["qcow2", "raw"]
    forwards: Sequence[PortForward]
    has_outbound_network: bool
    may_reboot: bool


def build_guest_arguments(hardware: GuestHardware, files: GuestFiles) -> list[str]:
    """Return the arguments that run a guest.

    The command's stdout becomes that of QEMU. Its stderr and the serial console go to QEMU's stderr.
    """
    network = ["user", "id=net", "ipv6=off", f"restrict={'off' if hardware.has_outbound_network else 'on'}"]
    network += [f"hostfwd=tcp:{ip}:{host}-{GUEST_ADDRESS}:{guest}" for ip, host, guest in hardware.forwards]
    return [
        *_build_machine_arguments(hardware.accelerator, may_reboot=hardware.may_reboot),
        *("-smp", str(hardware.vcpus), "-m", f"{hardware.memory_mib}M"),
        # The boot loaders of some cloud images fail without a graphics card.
        *("-device", "VGA,vgamem_mb=1", "-device", "virtio-rng-pci"),
        *_build_disk_arguments(hardware.image_format, files),
        *("-netdev", ",".join(network), "-device", f"virtio-net-pci,netdev=net,mac={MAC_ADDRESS},romfile="),
        *("-chardev", "file,id=console,path=/dev/stderr,append=on", "-serial", "chardev:console"),
        *("-device", "virtio-serial-pci", *_build_output_arguments("stdout"), *_build_output_arguments("stderr")),
        *("-chardev", f"socket,id=qmp,fd={files.monitor},server=on,wait=off", "-mon", "chardev=qmp,mode=control"),
    ]


def build_probe_arguments(accelerator: Accelerator) -> list[str]:
    """Return arguments with which QEMU exits with code 0 once its firmware has run and found nothing to boot."""
    return [*_build_machine_arguments(accelerator, may_reboot=False), "-m", "32M"]


def _build_machine_arguments(accelerator: Accelerator, *, may_reboot: bool) -> list[str]:
    accel, cpu = ("kvm", "host") if accelerator == "kvm" else (f"tcg,tb-size={_TRANSLATION_CACHE_MIB}", "max")
    return [
        *("-nodefaults", "-no-user-config", "-display", "none", "-sandbox", _SECCOMP),
        *("-machine", "q35", "-accel", accel, "-cpu", cpu),
        *(() if may_reboot else ("-no-reboot", "-boot", "reboot-timeout=0")),
    ]


def _build_disk_arguments(image_format: str, files: GuestFiles) -> list[str]:
    def describe(name: str, driver: str, descriptor: int, *, is_read_only: bool, **options: object) -> list[str]:
        file = {"driver": "file", "filename": f"/dev/fdset/{descriptor}", "locking": "off"}
        node = {"node-name": name, "driver": driver, "read-only": is_read_only, "file": file, **options}
        return ["-add-fd", f"fd={descriptor},set={descriptor}", "-blockdev", json.dumps(node)]

    # Even if the image has changed since it was checked, QEMU must not follow it to a backing file.
    no_backing = {"backing": None} if image_format == "qcow2" else {}
    return [
        *describe("image", image_format, files.image, is_read_only=True, **no_backing),
        *describe("root", "qcow2", files.overlay, is_read_only=False, backing="image", discard="unmap"),
        *describe("seed", "raw", files.seed, is_read_only=True),
        *describe("status", "raw", files.status, is_read_only=False),
        *("-device", "virtio-blk-pci,drive=root,bootindex=0", "-device", "virtio-blk-pci,drive=seed"),
        *("-device", "virtio-blk-pci,drive=status,serial=iarnet-status"),
    ]


def _build_output_arguments(stream: str) -> list[str]:
    chardev = f"file,id={stream},path=/dev/{stream},append=on"
    return ["-chardev", chardev, "-device", f"virtserialport,chardev={stream},name=iarnet.{stream}"]
