"""The provider that runs a task in a virtual machine on the node's machine (decision 0143)."""

import asyncio
import math
import os
from dataclasses import dataclass
from ipaddress import IPv4Address
from pathlib import Path
from secrets import token_hex

from iarnet.errors import PrerequisiteMissing, ProviderRefused
from iarnet.models.container import DEFAULT_STOP_GRACE_PERIOD_S
from iarnet.models.egress import DEFAULT_EGRESS, EgressSettings
from iarnet.models.instance import InstanceSpec
from iarnet.models.listen_address import ALL_INTERFACES
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.provider import ProviderInfo
from iarnet.models.resources import MIB
from iarnet.providers.base import ImageSource, SecretReader
from iarnet.providers.host.cgroups import Cgroups, remove_cgroup
from iarnet.providers.host.provider import HOST_CAPABILITIES, HostProvider, HostRecord
from iarnet.providers.host.supervision import Launch
from iarnet.providers.qemu.command_line import GuestHardware, PortForward, build_guest_arguments
from iarnet.providers.qemu.guest import SupervisedGuest
from iarnet.providers.qemu.images import DiskImage, DiskImages
from iarnet.providers.qemu.installation import QemuInstallation, run_qemu, select_user
from iarnet.providers.qemu.ports import LOOPBACK, PortPool, is_published
from iarnet.providers.qemu.seed import build_seed_image, build_user_data

QEMU_CAPABILITIES = HOST_CAPABILITIES.model_copy(
    update={"workloads": ("vm",), "disk_limit": "measured", "publish_ports": True, "image_store": True}
)
QEMU_OVERHEAD_BYTES = 256 * MIB
"""The memory that QEMU may use in addition to the guest's."""

_MAX_THREADS = 1024
_OVERLAY_TIMEOUT_S = 120.0


@dataclass(frozen=True)
class QemuOptions:
    """The configuration of the provider. See `VmTaskSettings`. Without `cgroups`, only whole vCPUs limit the CPU."""

    installation: QemuInstallation
    images: DiskImages
    ports: PortPool
    cgroups: Cgroups | None
    boot_timeout_s: float
    has_outbound_network: bool = False
    egress: EgressSettings = DEFAULT_EGRESS
    log_bytes: int = 10 * MIB


class QemuProvider(HostProvider):
    """Implements `Provider`, `ImageStore`, `HostPorts` and `DiskMeasurement`."""

    def __init__(
        self, info: ProviderInfo, directory: Path, owner: str, secrets: SecretReader, options: QemuOptions
    ) -> None:
        super().__init__(info.model_copy(update={"capabilities": QEMU_CAPABILITIES}), directory, owner, secrets)
        self._options = options
        # QEMU binds its ports only after `deploy` has returned, so a free port may already be allocated.
        self._allocated: dict[int, str] = {}
        self._allocation_lock = asyncio.Lock()

    async def check_platform(self) -> str:
        """Return QEMU's version and the accelerator in use."""
        if not os.access(binary := self._options.installation.binary, os.X_OK):
            raise PrerequisiteMissing(f"{binary} no longer exists.", hint="Install QEMU again.")
        return self._options.installation.description

    async def ensure_image(
        self, image: str, source: ImageSource | None = None, project: str = DEFAULT_PROJECT
    ) -> None:
        """Download and check a disk image. `source` has only container images."""
        await self.run_blocking(self._create_directory)
        self._refuse_for_member("download images", "image", applies="/" in image)
        await self._options.images.ensure(image)

    async def list_image_volume_paths(self, image: str) -> list[str] | None:
        """Report that a disk image declares no volumes."""
        return []

    async def is_host_port_free(self, port: int, protocol: str = "tcp", *, published: bool = True) -> bool:
        """Return whether a port is neither allocated to a guest nor bound."""
        holders = await self._list_port_holders()
        return (protocol != "tcp" or port not in holders) and self._options.ports.is_free(port, protocol)

    async def measure_disk(self, name: str) -> int:
        """Return the size of the copy-on-write overlay, which includes what the guest's operating system writes."""
        overlay = self.get_program(await self.require_record(name)).overlay
        return await self.run_blocking(lambda: overlay.stat().st_blocks * 512 if overlay.exists() else 0)

    async def create_record(self, spec: InstanceSpec) -> HostRecord:
        """Check the image, and choose the instance's host ports and cgroup."""
        if spec.entrypoint or spec.user or spec.working_dir:
            message = "A virtual machine has no entrypoint, user or working directory."
            raise ProviderRefused(message, where=spec.name, hint="Configure the guest with cloud-init.")
        self._refuse_for_member("download images", "image", applies="/" in spec.image)
        self._refuse_for_member("publish ports", "ports", applies=bool(spec.ports))
        await self.run_blocking(self._options.images.find, spec.image)
        async with self._allocation_lock:
            forwards = self._options.ports.allocate(spec, await self._list_port_holders())
            self._allocated |= {each.host_port or 0: spec.name for each in forwards}
        record, cgroups = await super().create_record(spec), self._options.cgroups
        pairs = list(zip(spec.ports, forwards, strict=True))
        boot_timeout_s = self._options.boot_timeout_s if spec.vm.boot_timeout_s is None else spec.vm.boot_timeout_s
        details = {
            "boot_timeout_s": str(boot_timeout_s),
            "cgroups": os.pathsep.join(map(str, cgroups.list_directories(record.id) if cgroups else [])),
            "forwards": " ".join(f"{f.host_ip or ALL_INTERFACES}:{f.host_port}:{f.port}" for f in forwards),
        }
        ports = tuple(forward if is_published(spec, port) else port for port, forward in pairs)
        return record.model_copy(update={"ports": ports, "details": details})

    async def build_launch(self, record: HostRecord) -> Launch:
        """Create the overlay, the seed and the cgroup, and open QEMU's files."""
        spec, guest, installation = record.spec, self.get_program(record), self._options.installation
        image = await self.run_blocking(self._options.images.find, spec.image)
        seed = await self._build_seed(spec)
        await self.run_blocking(self._create_overlay, spec, image, guest.overlay)
        launch = Launch(
            argv=(),
            uid=select_user(record.id),
            groups=installation.groups,
            rlimits={"RLIMIT_CORE": 0},
            startup_file=str(guest.status_disk),
            startup_timeout_s=float(record.details["boot_timeout_s"]),
            log_bytes=self._options.log_bytes,
        )
        launch = await self.run_blocking(self._confine, record, launch)
        hardware = GuestHardware(
            accelerator=installation.accelerator,
            vcpus=max(1, math.ceil(spec.resources.cpu_millis / 1000)),
            memory_mib=spec.resources.memory_bytes // MIB,
            image_format=image.format,
            forwards=_list_forwards(record),
            has_outbound_network=self._has_outbound_network,
            may_reboot=not spec.command,
        )
        # Last, and without a chance of cancellation, because only starting the program closes them.
        files = guest.open_files(image.path, seed)
        argv = (installation.binary, *build_guest_arguments(hardware, files))
        return launch.model_copy(update={"argv": argv, "descriptors": tuple(files)})

    async def clean_up(self, record: HostRecord) -> None:
        """Remove the cgroup, and free the ports."""
        directories = [Path(each) for each in record.details["cgroups"].split(os.pathsep) if each]
        await self.run_blocking(remove_cgroup, directories)
        for port in [port for port, holder in self._allocated.items() if holder == record.name]:
            del self._allocated[port]

    def get_program(self, record: HostRecord) -> SupervisedGuest:
        """Return the instance's QEMU process."""
        grace_period_s = record.spec.container.stop_grace_period_s
        return SupervisedGuest(
            super().get_program(record).directory,
            has_command=bool(record.spec.command),
            boot_timeout_s=float(record.details["boot_timeout_s"]),
            grace_period_s=DEFAULT_STOP_GRACE_PERIOD_S if grace_period_s is None else grace_period_s,
        )

    def get_host_port(self, record: HostRecord, port: int) -> int:
        """Return the port on the loopback interface that is forwarded to a port of the guest, or 0."""
        reachable = (each for each in _list_forwards(record) if str(each.host_ip) in (LOOPBACK, ALL_INTERFACES))
        return next((each.host_port for each in reachable if each.guest_port == port), 0)

    @property
    def _has_outbound_network(self) -> bool:
        # It includes the machine's loopback interface, whose servers expect only local users.
        return self._options.has_outbound_network and not self._is_borrowed

    def _refuse_for_member(self, action: str, where: str, *, applies: bool) -> None:
        """Refuse what the owner's quotas and port range for other members do not cover."""
        if applies and self._is_borrowed:
            message = f"{self.info.id} does not {action} for the virtual machines of other members."
            hint = "Use an image from that node's image directory, and no ports, or run the task on your own node."
            raise ProviderRefused(message, where=where, hint=hint)

    async def _list_port_holders(self) -> dict[int, str]:
        """Return the name of the guest that runs, or is about to, by each of its host ports."""

        def read_records() -> tuple[dict[int, str], set[str]]:
            self._create_directory()
            records = self._list_records(self._owner)
            ended = {each.name for each in records if self.describe(each).state in ("exited", "lost")}
            return {f.host_port: each.name for each in records for f in _list_forwards(each)}, ended

        stored, ended = await self.run_blocking(read_records)
        return {port: name for port, name in (*stored.items(), *self._allocated.items()) if name not in ended}

    async def _build_seed(self, spec: InstanceSpec) -> bytes:
        env = {each.name: await self._secrets.resolve(each) or "" for each in spec.env}
        if invalid := next((name for name, value in env.items() if "\0" in value), None):
            message = f"The environment variable {invalid} contains a null character."
            raise ProviderRefused(message, where="env", hint="Encode binary values, for example with Base64.")
        user_data = build_user_data(spec.vm.cloud_init, spec.command or (), env)
        has_network = self._has_outbound_network
        return await self.run_blocking(
            lambda: build_seed_image(token_hex(8), spec.name[:63], user_data, has_name_server=has_network)
        )

    def _create_overlay(self, spec: InstanceSpec, image: DiskImage, overlay: Path) -> None:
        """Create an empty disk that is larger than the image by the disk limit. QEMU links the two when it starts."""
        if overlay.exists():
            return
        draft = overlay.with_suffix(".new")
        size = f"{math.ceil((image.size_bytes + spec.resources.storage_bytes) / MIB)}M"
        argv = [self._options.installation.image_tool, "create", "-f", "qcow2", str(draft), size]
        works, output = run_qemu(argv, None, (), _OVERLAY_TIMEOUT_S)
        if not works:
            hint = "Check the image, and the free disk space of the node."
            raise ProviderRefused(f"The guest's disk could not be created: {output}", where="image", hint=hint)
        draft.rename(overlay)

    def _confine(self, record: HostRecord, launch: Launch) -> Launch:
        if not (cgroups := self._options.cgroups):
            return launch
        memory_bytes, cpu_millis = record.spec.resources.memory_bytes, record.spec.cpu_limit_millis
        launch = cgroups.confine(
            launch,
            record.id,
            # Page tables, the host's and those of KVM, grow with the guest.
            memory_bytes=memory_bytes + memory_bytes // 100 + QEMU_OVERHEAD_BYTES,
            cpu_millis=cpu_millis,
            processes=_MAX_THREADS,
        )
        cgroups.block_metadata(record.id, self._options.egress)
        return launch


def _list_forwards(record: HostRecord) -> list[PortForward]:
    fields = (each.split(":") for each in record.details["forwards"].split())
    return [PortForward(IPv4Address(address), int(host), int(guest)) for address, host, guest in fields]
