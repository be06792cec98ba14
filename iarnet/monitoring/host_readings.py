"""Readings of the host's hardware and counters, from psutil. Every function blocks, so call it in a thread."""

import ipaddress
import platform
import socket
from collections.abc import Collection, Iterable
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, NamedTuple

import psutil

from iarnet.config.host import HostMonitorSettings
from iarnet.models.host import HostCpu, HostDisk, HostInfo, HostInterface, HostMemory, MemoryUsage

# Docker, Podman, libvirt and the common CNI plugins create one of these for each container or network.
_CONTAINER_INTERFACE_PREFIXES = ("veth", "br-", "docker", "podman", "virbr", "vnet", "cni", "flannel", "cali", "lxc")
_LOOPBACK_NAMES = ("lo", "lo0")
_IMAGE_FILE_SYSTEMS = ("squashfs", "erofs", "iso9660")


class CpuCounters(NamedTuple):
    """Seconds since boot, summed over all cores."""

    busy_s: float
    total_s: float


class TrafficCounters(NamedTuple):
    """Bytes that an interface has transferred."""

    received: int
    sent: int


def read_host_info(settings: HostMonitorSettings, data_dir: Path) -> HostInfo:
    """Describe the operating system, and the hardware that `settings` enable."""
    return HostInfo(
        hostname=socket.gethostname(),
        os=_read_os_name(),
        kernel=platform.release(),
        architecture=platform.machine(),
        booted_at=datetime.fromtimestamp(psutil.boot_time(), UTC),
        cpu=_read_cpu() if settings.cpu else None,
        memory=HostMemory(total_bytes=psutil.virtual_memory().total, swap_bytes=psutil.swap_memory().total)
        if settings.memory
        else None,
        disks=_list_disks(data_dir) if settings.disk else None,
        network_interfaces=_list_interfaces() if settings.network else None,
    )


def read_cpu_counters() -> CpuCounters:
    """Read the CPU time. Waiting for I/O counts as idle, and guest time is already part of user time (proc(5))."""
    times = psutil.cpu_times()._asdict()
    total_s = sum(seconds for name, seconds in times.items() if not name.startswith("guest"))
    return CpuCounters(total_s - times["idle"] - times.get("iowait", 0.0), total_s)


def read_memory_usage() -> MemoryUsage:
    """Read the usage of memory and swap space."""
    memory = psutil.virtual_memory()
    return MemoryUsage(
        percent=memory.percent,
        total_bytes=memory.total,
        used_bytes=memory.total - memory.available,
        available_bytes=memory.available,
        swap_used_bytes=psutil.swap_memory().used,
    )


def read_disk(path: Path) -> HostDisk:
    """Read the space of the file system that holds a path. Raises `OSError`."""
    path = path.resolve()
    mounts = [each for each in psutil.disk_partitions(all=True) if path.is_relative_to(each.mountpoint)]
    # Of several mounts at one place, the last hides the others.
    mount = max(reversed(mounts), key=lambda each: len(each.mountpoint), default=None)
    return _measure_disk(mount.mountpoint, mount.device, mount.fstype) if mount else _measure_disk(str(path), "", "")


def read_traffic_counters() -> dict[str, TrafficCounters]:
    """Read the counters of each interface, except those that connect containers."""
    # With `nowrap`, psutil would remember every container's interface forever.
    counters = psutil.net_io_counters(pernic=True, nowrap=False)
    return {
        name: TrafficCounters(each.bytes_recv, each.bytes_sent)
        for name, each in sorted(counters.items())
        if not name.startswith(_CONTAINER_INTERFACE_PREFIXES)
    }


def select_uplinks(names: Collection[str], sysfs: Path = Path("/sys/class/net")) -> list[str]:
    """Return the interfaces whose sum is the host's traffic with other machines.

    The traffic of a bond, VLAN or tunnel also passes a device, so only devices count. A container has none.
    """
    devices = [name for name in names if (sysfs / name / "device").exists()]
    return devices or [name for name in names if name not in _LOOPBACK_NAMES]


def _read_os_name() -> str:
    try:
        return platform.freedesktop_os_release()["PRETTY_NAME"]
    except OSError:
        return platform.system()


def _read_cpu() -> HostCpu:
    model = ""
    with suppress(OSError), Path("/proc/cpuinfo").open() as lines:
        model = next((line.partition(":")[2].strip() for line in lines if line.startswith("model name")), "")
    return HostCpu(model=model, cores=psutil.cpu_count() or 1, physical_cores=psutil.cpu_count(logical=False))


def _list_disks(data_dir: Path) -> tuple[HostDisk, ...]:
    """List each local file system once, and that of the data directory. Other network mounts could block forever."""
    disks: dict[str, HostDisk] = {}
    with suppress(OSError):
        disk = read_disk(data_dir)
        disks[disk.device] = disk
    for each in sorted(psutil.disk_partitions(), key=lambda each: len(each.mountpoint)):
        with suppress(OSError):
            if each.device not in disks and each.fstype not in _IMAGE_FILE_SYSTEMS and Path(each.mountpoint).is_dir():
                disks[each.device] = _measure_disk(each.mountpoint, each.device, each.fstype)
    return tuple(sorted(disks.values(), key=lambda disk: disk.path))


def _measure_disk(path: str, device: str, file_system: str) -> HostDisk:
    space = psutil.disk_usage(path)
    return HostDisk(
        path=path,
        device=device,
        file_system=file_system,
        total_bytes=space.total,
        used_bytes=space.used,
        available_bytes=space.free,
        percent=space.percent,
    )


def _list_interfaces() -> tuple[HostInterface, ...]:
    addresses = psutil.net_if_addrs()
    return tuple(
        HostInterface(
            name=name,
            is_up=state.isup,
            mac_address=next((each.address for each in addresses.get(name, ()) if each.family == psutil.AF_LINK), ""),
            addresses=_format_addresses(addresses.get(name, ())),
            mtu=state.mtu,
            speed_mbps=state.speed if state.speed > 0 else None,
        )
        for name, state in sorted(psutil.net_if_stats().items())
        if not name.startswith(_CONTAINER_INTERFACE_PREFIXES)
    )


def _format_addresses(entries: Iterable[Any]) -> tuple[str, ...]:
    return tuple(
        each.address.partition("%")[0]
        + (f"/{int(ipaddress.ip_address(each.netmask)).bit_count()}" if each.netmask else "")
        for each in entries
        if each.family in (socket.AF_INET, socket.AF_INET6)
    )
