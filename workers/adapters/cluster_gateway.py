"""A Kubernetes provider's gateway. A node imports this module only once it uses a cluster."""

import asyncio
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.parse import urlsplit

import structlog

from iarnet.config.settings import Settings
from iarnet.errors import PrerequisiteMissing
from iarnet.models.gateway_pod import select_forwarded_ports
from iarnet.providers.base import ImageSource, Provider
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE, name_gateway_image
from iarnet.providers.docker.provider import DockerProvider
from iarnet.providers.kubernetes.gateway import KubernetesGateway
from iarnet.providers.kubernetes.gateway_pods import ClusterGatewayPods
from iarnet.providers.kubernetes.images import PodImage
from iarnet.providers.kubernetes.provider import KubernetesProvider
from iarnet.providers.kubernetes.pull_secrets import maintain_pull_secrets
from iarnet.providers.kubernetes.traffic_manifests import Backend
from iarnet.providers.registries.credentials import RegistryCredentials
from iarnet.secrets.base import SecretStore
from iarnet.store.base import Clock, Store
from iarnet.traffic.certificates.cluster_issued import store_cluster_certificate
from iarnet.traffic.gateway.base import Gateway
from iarnet.traffic.gateway.cluster import ClusterGateway
from iarnet.traffic.gateway.envoy.process.local import find_envoy_binary
from iarnet.traffic.gateway.mesh import GatewayMesh
from workers.adapters.kubernetes import detect_envoy_architecture

if TYPE_CHECKING:
    from iarnet.traffic.gateway.tunnels.pods import PodTunnels

log = structlog.get_logger()


@asynccontextmanager
async def open_cluster_gateway(
    provider: Provider,
    settings: Settings,
    store: Store,
    secrets: SecretStore,
    mesh: GatewayMesh | None,
    images: ImageSource,
    engines: Collection[DockerProvider],
    clock: Clock,
) -> AsyncIterator[Gateway]:
    """Manage a cluster's Services, gateway pods and pull secrets during the block. They keep working afterward.

    `engines` are the node's current Docker providers, one of which builds the pods' image for `images` to push.
    """
    assert isinstance(provider, KubernetesProvider)
    if (traces_requests := bool(settings.telemetry.request_sample_rate)) and _is_collector_local(settings):
        log.warning("requests not traced: pods cannot reach a local telemetry.endpoint", provider=provider.info.id)
        traces_requests = False
    native = KubernetesGateway(
        provider.cluster,
        store,
        secrets,
        has_proxy=lambda: mesh is not None and provider.info.capabilities.has_proxy,
        traces_requests=traces_requests,
        store_certificate=partial(store_cluster_certificate, store, secrets, clock),
    )
    gateway: KubernetesGateway | ClusterGateway = native
    if mesh:
        pods = ClusterGatewayPods(provider.cluster, partial(_ensure_image, provider, settings, images, engines))
        load_tunnels = partial(asyncio.to_thread, _create_tunnels, provider.info.id, pods, settings, mesh)
        gateway = ClusterGateway(
            native,
            store.traffic,
            provider.info.id,
            mesh,
            has_pod=pods.exists,
            find_pod_problem=pods.find_problem,
            load_tunnels=load_tunnels,
        )
        native.select_backends = partial(_select_backends, provider, native, gateway, pods)
    restoring = asyncio.create_task(native.run(), name=f"gateway {provider.info.id}")
    refreshing = asyncio.create_task(
        maintain_pull_secrets(provider.cluster, RegistryCredentials(secrets)), name=f"pull secrets {provider.info.id}"
    )
    try:
        yield gateway
    finally:
        restoring.cancel()
        refreshing.cancel()
        await asyncio.wait([restoring, refreshing])
        if isinstance(gateway, ClusterGateway):
            await gateway.aclose()


def _is_collector_local(settings: Settings) -> bool:
    """Return whether the collector has a loopback address, at which no pod can reach it."""
    host = urlsplit(settings.telemetry.endpoint).hostname or ""
    return host in ("localhost", "::1") or host.startswith("127.")


def _create_tunnels(
    provider_id: str, pods: ClusterGatewayPods, settings: Settings, mesh: GatewayMesh
) -> "PodTunnels":
    from iarnet.traffic.gateway.tunnels.pods import PodTunnels
    from workers.adapters.request_tracing import create_request_tracing

    tracing = None if _is_collector_local(settings) else create_request_tracing(settings.telemetry)
    access_log = settings.gateway.access_log
    return PodTunnels(provider_id, pods, access_log=access_log, tracing=tracing, is_revoked=mesh.is_revoked)


async def _select_backends(
    provider: KubernetesProvider,
    native: KubernetesGateway,
    gateway: ClusterGateway,
    pods: ClusterGatewayPods,
    app: str,
) -> dict[str, Backend]:
    traffic = await native.read_pod_traffic(app)
    # After a restart of the node, only the Services tell that the pods were ready.
    selected = {component for component in traffic.proxied if await pods.is_selected(app, component)}
    ports = select_forwarded_ports(traffic, selected | gateway.list_ready_components(app))
    backend = Backend(provider.cluster.names.gateway_selector(app), ports)
    return {service.component: backend for service in traffic.services if service.name in ports}


async def _ensure_image(
    provider: KubernetesProvider,
    settings: Settings,
    source: ImageSource,
    engines: Collection[DockerProvider],
    app: str,
) -> PodImage:
    """Return `gateway.image`, or else the image with this node's Envoy, which is built if the registry lacks it."""
    if image := settings.gateway.image:
        await provider.ensure_image(image, source)
        return await provider.images.resolve(app, image, provider.info.architecture)
    binary, architecture = Path(find_envoy_binary(settings.gateway.binary)), detect_envoy_architecture()
    image = await asyncio.to_thread(name_gateway_image, DEFAULT_BASE_IMAGE, binary)
    # The registry's copy is preferred, because a second build has another digest, which would replace the pods.
    is_pushed = await provider.images.is_pushed(image, architecture)
    if not is_pushed:
        await _select_engine(engines, architecture).build_gateway_image(binary)
    await provider.images.ensure(image, None if is_pushed else source, architecture)
    return await provider.images.resolve(app, image, architecture)


def _select_engine(engines: Collection[DockerProvider], architecture: str) -> DockerProvider:
    for engine in sorted(engines, key=lambda each: (each.info.is_remote_engine, each.info.id)):
        if engine.info.architecture == architecture:
            return engine
    raise PrerequisiteMissing(
        f"The image of the gateway pod must be built, but this node has no Docker engine for {architecture}.",
        where="gateway.image",
        hint="Set gateway.image to an image with Envoy and Perl, "
        "or connect an engine with `iarnet providers create`.",
    )
