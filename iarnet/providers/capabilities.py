"""Access to a provider's optional protocols, according to the capabilities that it declares.

A `get_` function serves callers that can do without the protocol. A `require_` function raises `ProviderRefused`.
"""

from typing import cast

from iarnet.errors import ProviderRefused
from iarnet.models.image_pin import ImagePin, select_image_reference
from iarnet.models.instance import InstanceSpec
from iarnet.models.provider import ProviderHealth, ProviderInfo
from iarnet.providers.base import (
    AccessCheck,
    AppNetworks,
    BuildEngines,
    DiskMeasurement,
    EgressControl,
    Exec,
    Freezing,
    HostPorts,
    ImageCatalog,
    ImageRemoval,
    ImageSource,
    ImageStore,
    NativeServices,
    NetworkLookup,
    PinnedImageStore,
    PortForwarding,
    PortInspection,
    Provider,
    RegistryImages,
    TaskFiles,
    WrittenFiles,
)
from iarnet.providers.pod_files import PodFiles


async def can_supply_image(source: ImageSource | None, image: str, architecture: str) -> bool:
    """Return whether a provider with this architecture ("" if unknown) should take an image from `source`."""
    if architecture and isinstance(source, ImageCatalog):
        return await source.has_image_for(image, architecture)
    return source is not None and await source.has_image(image)


async def check_provider_access(provider: Provider) -> ProviderHealth:
    """Check a provider's health, and its permissions if its platform has any. Never raises."""
    return await (provider.check_access() if isinstance(provider, AccessCheck) else provider.check_health())


def select_image_source(source: ImageSource, provider: Provider) -> ImageSource:
    """Return the source of the images for a provider's architecture."""
    return source.for_architecture(provider.info.architecture) if isinstance(source, BuildEngines) else source


async def deliver_image(
    provider: Provider, source: ImageSource, image: str, pin: ImagePin | None, project: str
) -> None:
    """Make an image available on a provider that has an image store. Raises as `ImageStore.ensure_image`."""
    if store := get_image_store(provider):
        source = select_image_source(source, provider)
        if pin and isinstance(store, PinnedImageStore):
            await store.ensure_pinned_image(image, pin, source, project)
        else:
            await store.ensure_image(select_image_reference(image, pin), source, project)


async def list_spec_volume_paths(store: ImageStore, spec: InstanceSpec) -> list[str] | None:
    """Return the `VOLUME` paths of the image that a spec runs, or None if it is not present."""
    if spec.image_pin and isinstance(store, PinnedImageStore):
        return await store.list_pinned_volume_paths(spec.image, spec.image_pin)
    return await store.list_image_volume_paths(spec.image_reference)


def get_registry_images(provider: Provider) -> RegistryImages | None:
    """Return the provider's registry images, or None if images are transferred to it."""
    return None if provider.info.capabilities.image_delivery == "transfer" else cast(RegistryImages, provider)


def get_image_store(provider: Provider) -> ImageStore | None:
    """Return the provider's image store, or None if its platform fetches images when it starts an instance."""
    return cast(ImageStore, provider) if provider.info.capabilities.image_store else None


def get_port_inspection(provider: Provider) -> PortInspection | None:
    """Return the provider's port inspection, or None if it has none."""
    return cast(PortInspection, provider) if provider.info.capabilities.port_inspection else None


def get_disk_measurement(provider: Provider) -> DiskMeasurement | None:
    """Return the provider's disk measurement, or None if it has none or needs none."""
    return cast(DiskMeasurement, provider) if provider.info.capabilities.disk_limit == "measured" else None


def require_disk_measurement(provider: Provider) -> DiskMeasurement:
    """Return the provider's disk measurement. Raises `ProviderRefused`."""
    if not (found := get_disk_measurement(provider)):
        raise _unsupported_error(provider, "measuring disk usage")
    return found


def require_task_files(provider: Provider) -> TaskFiles:
    """Return the provider's input and output files of tasks. Raises `ProviderRefused`."""
    if not provider.info.capabilities.task_files:
        raise _unsupported_error(provider, "input and output files")
    return cast(TaskFiles, provider)


def get_written_files(provider: Provider) -> WrittenFiles | None:
    """Return the provider's access to files outside volumes, or None if it has none."""
    return cast(WrittenFiles, provider) if provider.info.capabilities.written_files else None


def get_file_reader(provider: Provider) -> WrittenFiles | PodFiles | None:
    """Return a way to read the files that a running instance has written outside volumes, or None."""
    return PodFiles(require_exec(provider)) if reads_pod_files(provider.info) else get_written_files(provider)


def reads_pod_files(info: ProviderInfo) -> bool:
    """Return whether a provider's written files can be read only while their instance runs."""
    return info.type == "kubernetes" and info.capabilities.exec


def require_written_files(provider: Provider) -> WrittenFiles:
    """Return the provider's access to files outside volumes. Raises `ProviderRefused`."""
    if not (files := get_written_files(provider)):
        raise _unsupported_error(provider, "reading files outside volumes")
    return files


def require_image_store(provider: Provider) -> ImageStore:
    """Return the provider's image store. Raises `ProviderRefused`."""
    if not (store := get_image_store(provider)):
        raise _unsupported_error(provider, "storing images")
    return store


def require_image_removal(provider: Provider) -> ImageRemoval:
    """Return the provider's removal of images. Raises `ProviderRefused`."""
    if not isinstance(provider, ImageRemoval):
        raise _unsupported_error(provider, "removing images")
    return provider


def require_host_ports(provider: Provider) -> HostPorts:
    """Return the provider's host ports. Raises `ProviderRefused`."""
    if not provider.info.capabilities.publish_ports:
        raise _unsupported_error(provider, "publishing ports")
    return cast(HostPorts, provider)


def require_app_networks(provider: Provider) -> AppNetworks:
    """Return the provider's application networks. Raises `ProviderRefused`."""
    if not provider.info.capabilities.app_networks:
        raise _unsupported_error(provider, "application networks")
    return cast(AppNetworks, provider)


def require_network_lookup(provider: Provider) -> NetworkLookup:
    """Return the provider's view of application networks. Raises `ProviderRefused`."""
    if not isinstance(provider, NetworkLookup):
        raise _unsupported_error(provider, "connecting applications")
    return provider


def require_egress_control(provider: Provider) -> EgressControl:
    """Return the provider's egress filter. Raises `ProviderRefused`."""
    if not isinstance(provider, EgressControl):
        raise _unsupported_error(provider, "filtering egress")
    return provider


def require_native_services(provider: Provider) -> NativeServices:
    """Return the provider's native services. Raises `ProviderRefused`."""
    if not provider.info.capabilities.native_services:
        raise _unsupported_error(provider, "native services")
    return cast(NativeServices, provider)


def require_exec(provider: Provider) -> Exec:
    """Return the provider's command execution. Raises `ProviderRefused`."""
    if not provider.info.capabilities.exec:
        raise _unsupported_error(provider, "running commands in instances")
    return cast(Exec, provider)


def require_freezing(provider: Provider) -> Freezing:
    """Return the provider's freezing of instances. Raises `ProviderRefused`."""
    if not provider.info.capabilities.freezing:
        raise _unsupported_error(provider, "freezing instances")
    return cast(Freezing, provider)


def require_port_forwarding(provider: Provider) -> PortForwarding:
    """Return the provider's connections to instances. Raises `ProviderRefused`."""
    if not provider.info.capabilities.port_forwarding:
        raise _unsupported_error(provider, "forwarding ports")
    return cast(PortForwarding, provider)


def _unsupported_error(provider: Provider, feature: str) -> ProviderRefused:
    return ProviderRefused(
        f"Provider {provider.info.id} does not support {feature}.",
        where=provider.info.id,
        hint="Run the component on another provider. See `iarnet providers ls`.",
    )
