"""Creates the QEMU provider from the node's settings."""

from iarnet.config.settings import Settings
from iarnet.models.provider import ProviderInfo
from iarnet.providers.base import SecretReader
from iarnet.providers.host.cgroups import find_cgroups
from iarnet.providers.qemu.images import DiskImages
from iarnet.providers.qemu.installation import inspect_installation
from iarnet.providers.qemu.ports import PortPool
from iarnet.providers.qemu.provider import QemuOptions, QemuProvider
from iarnet.sources.base import Downloader


def create_qemu_provider(
    info: ProviderInfo, settings: Settings, owner: str, secrets: SecretReader, downloader: Downloader
) -> QemuProvider:
    """Probe QEMU and return its provider. Blocks. Raises `PrerequisiteMissing`."""
    vm = settings.tasks.vm
    options = QemuOptions(
        installation=inspect_installation(vm.binary, vm.accelerator),
        images=DiskImages(
            settings.vm_image_dir,
            settings.data_dir / "vm-image-cache",
            downloader,
            max_cache_bytes=vm.max_cache_bytes,
            reserve_bytes=settings.system_reserve.storage_bytes,
        ),
        ports=PortPool(settings.docker.publish_address, settings.docker.port_range, settings.gateway.reserved_ports),
        cgroups=find_cgroups(),
        boot_timeout_s=vm.boot_timeout_s,
        has_outbound_network=vm.network,
        egress=settings.egress,
        log_bytes=settings.tasks.max_log_bytes,
    )
    return QemuProvider(info, settings.data_dir / "vms", owner, secrets, options)
