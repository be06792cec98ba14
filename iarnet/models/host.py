"""The hardware of a node's host, and its usage. A resource that the `resources` settings disable is null."""

from pydantic import Field

from iarnet.models.base import Timestamp, Value


class HostCpu(Value):
    """The processors. `cores` counts logical ones; `model` is empty and `physical_cores` null if unknown."""

    model: str
    cores: int
    physical_cores: int | None


class HostMemory(Value):
    """The size of the memory and of the swap space."""

    total_bytes: int
    swap_bytes: int


class HostDisk(Value):
    """The space of a file system. As in `df`, `percent` leaves out the blocks that are reserved for root."""

    path: str = Field(examples=["/"])
    device: str
    file_system: str = Field(examples=["ext4"])
    total_bytes: int
    used_bytes: int
    available_bytes: int
    percent: float


class HostInterface(Value):
    """A network interface. `addresses` are in CIDR notation; `speed_mbps` is null if the driver reports none."""

    name: str = Field(examples=["eth0"])
    is_up: bool
    mac_address: str
    addresses: tuple[str, ...]
    mtu: int
    speed_mbps: int | None


class HostInfo(Value):
    """The operating system and hardware of a host. The interfaces that connect its containers are left out."""

    hostname: str
    os: str = Field(examples=["Debian GNU/Linux 12 (bookworm)"])
    kernel: str
    architecture: str = Field(examples=["x86_64"])
    booted_at: Timestamp
    cpu: HostCpu | None
    memory: HostMemory | None
    disks: tuple[HostDisk, ...] | None
    network_interfaces: tuple[HostInterface, ...] | None


class CpuUsage(Value):
    """CPU usage since the previous measurement. At 100 `percent`, all cores are busy.

    `load_average` is over 1, 5 and 15 minutes.
    """

    percent: float
    cores: int
    load_average: tuple[float, ...]


class MemoryUsage(Value):
    """Memory usage. Caches that the kernel can reclaim count as available."""

    percent: float
    total_bytes: int
    used_bytes: int
    available_bytes: int
    swap_used_bytes: int


class Throughput(Value):
    """Network traffic: rates since the previous measurement, and totals since the counters were last reset."""

    received_bytes_per_s: float
    sent_bytes_per_s: float
    received_bytes: int
    sent_bytes: int


class NetworkUsage(Throughput):
    """The traffic between the host and other machines, and that of each interface by name."""

    interfaces: dict[str, Throughput]


class HostMetrics(Value):
    """The values of a measurement that have a history."""

    cpu_percent: float | None = None
    memory_bytes: float | None = None
    disk_bytes: float | None = None
    received_bytes_per_s: float | None = None
    sent_bytes_per_s: float | None = None


HOST_METRICS = tuple(HostMetrics.model_fields)


class HostUsage(Value):
    """A measurement of the `over_s` seconds before `measured_at`. `disk` is the file system of the data directory."""

    measured_at: Timestamp
    over_s: float
    cpu: CpuUsage | None = None
    memory: MemoryUsage | None = None
    disk: HostDisk | None = None
    network: NetworkUsage | None = None

    def to_metrics(self) -> HostMetrics:
        """Return the values that are added to the history."""
        return HostMetrics(
            cpu_percent=self.cpu.percent if self.cpu else None,
            memory_bytes=self.memory.used_bytes if self.memory else None,
            disk_bytes=self.disk.used_bytes if self.disk else None,
            received_bytes_per_s=self.network.received_bytes_per_s if self.network else None,
            sent_bytes_per_s=self.network.sent_bytes_per_s if self.network else None,
        )
